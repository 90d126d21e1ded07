/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Jobs that run by the clock. A run and the time of the next one are stored together. So each time counts once,
 * whoever leads, and times that passed without a leader make one run.
 */
#include "control/manager/orchestrator/slots.h"

#include "base/mem.h"

#define NO_ZONE_RETRY (60 * NS_PER_SEC)
/* If the clock is set back by more than this, it was wrong before, and the time counted with it is too. */
#define CLOCK_WRONG (3 * 3600 * NS_PER_SEC)
/* The same for a job of every hour, which would miss its runs until the clock has caught up. */
#define CLOCK_WRONG_HOURLY (300 * NS_PER_SEC)
#define EVERY_HOUR 0xffffff

/* NEVER: the time zone cannot be read. */
static int64_t next_time(const struct look *l, const struct md_cron *c)
{
	struct zone *z = NULL;
	if (streq(c->zone, "UTC"))
		z = zone_of_rule("UTC0");
	else if (l->b->load_zone && l->b->load_zone(c->zone, &z, NULL))
		return NEVER;
	if (!z)
		return NEVER;
	int64_t at = cron_next(&c->at, z, l->b->now / NS_PER_SEC);
	zone_free(z);
	return at < NEVER / NS_PER_SEC ? at * NS_PER_SEC : NEVER;
}

static char *schedule_text(const struct look *l, const struct md_cron *c)
{
	return xasprintf("%s %s", c->zone, smap_get(&l->svc->spec.labels, MD_LABEL_CRON));
}

static void start_run(struct look *l, struct md_job_status *j)
{
	j->iteration.index++;
	j->last_execution = l->b->now;
	j->clock = MD_JOB_RUNS;
	brain_dirty(l->b, l->m->id); /* the next step creates its tasks */
}

void timed_decide(struct look *l, const struct md_cron *c, bool busy)
{
	const struct md_job_status *j = l->svc->job_status;
	CLEAN_FREE char *schedule = schedule_text(l, c);
	int64_t now = l->b->now;
	int64_t wrong = c->at.hours == EVERY_HOUR ? CLOCK_WRONG_HOURLY : CLOCK_WRONG;
	bool fresh = !streq(j->schedule, schedule) || j->counted - wrong > now;
	bool due = !fresh && now >= j->next_execution;
	bool ended = !busy && j->clock == MD_JOB_RUNS; /* nodes that come later wait for the next run */
	if (due && busy && c->overlap == MD_OVERLAP_QUEUE)
		return; /* the end of the last run leads here again */
	int64_t next = fresh || due ? next_time(l, c) : j->next_execution;
	if (next == NEVER) {
		wake_at(l, now + NO_ZONE_RETRY);
		return;
	}
	wake_at(l, next);
	if (!fresh && !due && !ended)
		return;
	struct md_service *e = brain_edit_service(l->b, l->svc->meta.id);
	l->svc = e;
	if (ended)
		e->job_status->clock = MD_JOB_RESTS;
	if (fresh || due) {
		str_set(&e->job_status->schedule, schedule);
		e->job_status->next_execution = next;
		e->job_status->counted = now;
	}
	if (due && (!busy || c->overlap == MD_OVERLAP_REPLACE))
		start_run(l, e->job_status);
}
