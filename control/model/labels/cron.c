/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/labels/cron.h"

#include <stdio.h>

#include "base/core/mem.h"
#include "control/model/objects/service.h"

#define LABEL_ZONE MD_LABEL_CRON ".zone"
#define LABEL_OVERLAP MD_LABEL_CRON ".overlap"
#define LABEL_NOW MD_LABEL_CRON ".now"

/* Takes "CRON_TZ=Europe/Berlin " or "TZ=..." from the beginning. */
static const char *take_zone(const char *text, struct md_cron *out)
{
	const char *p = text + strspn(text, " \t");
	size_t skip = starts_with(p, "CRON_TZ=") ? 8 : starts_with(p, "TZ=") ? 3 : 0;
	if (!skip)
		return p;
	size_t n = strcspn(p + skip, " \t");
	snprintf(out->zone, sizeof(out->zone), "%.*s", (int)n, p + skip);
	p += skip + n;
	return p + strspn(p, " \t");
}

static int parse_overlap(const char *value, int *out, struct mesh_err *err)
{
	static const char *const names[] = { "skip", "queue", "replace" };
	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		if (streq(value, names[i])) {
			*out = (int)i;
			return 0;
		}
	return mesh_fail(err, MESH_E_INVALID, "label " LABEL_OVERLAP ": '%s' is none of skip, queue, replace", value);
}

int md_cron_parse(const struct str_map *labels, struct md_cron *out, struct mesh_err *err)
{
	const char *text = smap_get(labels, MD_LABEL_CRON), *zone = smap_get(labels, LABEL_ZONE);
	const char *overlap = smap_get(labels, LABEL_OVERLAP), *now = smap_get(labels, LABEL_NOW);
	*out = (struct md_cron){ 0 };
	if (!text) {
		const char *alone = zone ? LABEL_ZONE : overlap ? LABEL_OVERLAP : now ? LABEL_NOW : NULL;
		return alone ? mesh_fail(err, MESH_E_INVALID, "label %s: means nothing without " MD_LABEL_CRON, alone)
		             : 0;
	}
	out->manual = streq(text, "@manual");
	int rc = out->manual ? 0 : cron_parse(take_zone(text, out), &out->at, err);
	if (rc)
		return mesh_wrap(err, rc, "label " MD_LABEL_CRON);
	if (zone && *out->zone && !streq(zone, out->zone))
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " LABEL_ZONE ": " MD_LABEL_CRON " names another zone, '%s'", out->zone);
	if (zone || !*out->zone)
		snprintf(out->zone, sizeof(out->zone), "%s", zone ? zone : "UTC");
	if (now && !streq(now, "true") && !streq(now, "false"))
		return mesh_fail(err, MESH_E_INVALID, "label " LABEL_NOW ": '%s' is none of true, false", now);
	out->now = streq(now, "true");
	out->timed = true;
	return overlap ? parse_overlap(overlap, &out->overlap, err) : 0;
}

void md_job_renew(struct md_service *s, uint64_t iteration, int64_t now, bool asked)
{
	struct md_cron c;
	if (!s->job_status)
		s->job_status = XNEW(struct md_job_status);
	struct md_job_status *j = s->job_status;
	if (md_cron_parse(&s->spec.labels, &c, NULL))
		c.timed = false;
	j->iteration.index = iteration;
	j->clock = !c.timed ? MD_JOB_UNTIMED : asked || c.now ? MD_JOB_RUNS : MD_JOB_RESTS;
	if (j->clock != MD_JOB_RESTS)
		j->last_execution = now;
	if (!c.timed) {
		free(TAKE(j->schedule));
		free(TAKE(j->missed_reason));
		free(TAKE(j->error));
		j->next_execution = j->counted = j->last_missed = 0;
		j->missed = 0;
	}
}
