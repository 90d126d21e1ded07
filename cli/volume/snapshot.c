/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/volume/snapshot.h"

#include "base/os/clock.h"

#define ATTEMPTS_MAX 3

static int begin(struct cli *c, struct part *p, const struct snapshot_options *how, bool steps, struct mesh_err *err)
{
	CLEAN_FREE char *query =
		xasprintf("steps=%d&noSnapshot=%d&settled=%lld&maxFreeze=%lld", steps, how->none,
	                  (long long)how->settled_s, (long long)((how->max_freeze_ns + NS_PER_SEC - 1) / NS_PER_SEC));
	CLEAN_FREE char *url = part_url(p, "backup", query);
	int rc = api_stream(c, &(struct http_request){ .method = "GET", .path = url, .answer = &p->headers }, err);

	p->http = TAKE(c->http);
	return rc;
}

int snapshot_one(struct cli *c, struct part *p, const struct snapshot_options *how, struct mesh_err *err)
{
	return begin(c, p, how, false, err);
}

/* These two return the part whose request has failed, or NULL. */
static struct part *begin_all(struct cli *c, struct parts *parts, const struct snapshot_options *how,
                              struct mesh_err *err)
{
	LIST_EACH(parts, struct part, p)
		if (!p->failed && begin(c, p, how, true, err))
			return p;
	return NULL;
}

static struct part *step_all(struct cli *c, struct parts *parts, int64_t *frozen_ms, struct mesh_err *err)
{
	LIST_EACH(parts, struct part, p) {
		CLEAN_FREE char *id = url_dup(header_get(&p->headers, "X-Mesh-Backup"));
		CLEAN_FREE char *url = part_url(p, "backup", "id=");
		JSON_CLEAN answer = NULL;
		if (!p->failed && api_post(c, NULL, &answer, err, "%s%s", url, id))
			return p;
		str_set(&p->digest, json_string_value(jo(answer, "Digest")));
		if (ji(answer, "FrozenTasks") && ji(answer, "FrozenMs") > *frozen_ms)
			*frozen_ms = ji(answer, "FrozenMs");
	}
	return NULL;
}

/* No task is thawed before all are frozen. A task that starts or stops meanwhile spoils the attempt. */
int snapshot_together(struct cli *c, struct parts *parts, const struct snapshot_options *how, int64_t *frozen_ms,
                      struct mesh_err *err)
{
	for (int attempt = 1;; attempt++) {
		struct part *refused = begin_all(c, parts, how, err), *culprit = refused;
		if (!culprit)
			culprit = step_all(c, parts, frozen_ms, err); /* freezes */
		if (!culprit)
			culprit = step_all(c, parts, frozen_ms, err); /* thaws */
		if (!culprit)
			return 0;

		parts_hang_up(parts);
		culprit->failed = refused || err->code != MESH_E_CONFLICT || attempt == ATTEMPTS_MAX;
		if (culprit->failed)
			return err->code;
	}
}
