/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The question that meshctl asks before a restore. A worker knows no services, so it passes the question to the leader. */
#include "base/os/clock.h"
#include "control/features/volumes/api/handlers.h"
#include "control/manager/store/successor.h"
#include "control/model/json.h"

static void reply(struct req *r, const struct wire_successor *found)
{
	struct jw w = { 0 };
	md_json_write(&w, &wire_successor_schema, found);
	req_reply_json(r, 200, &w);
}

static void on_found(void *arg, const struct wire_found *found)
{
	CLEAN_REQ struct req *r = arg;
	if (req_live(r))
		reply(r, &found->successor);
}

/* A node that reaches no manager can still restore its volumes. */
static void ask_leader(struct req *r, const char *saved)
{
	const struct api *a = r->api;
	struct req *waiting = req_ref(r);

	if (!a->ops->find_successor || !a->ops->find_successor(a->arg, saved, on_found, waiting))
		on_found(waiting, &(struct wire_found){ 0 });
}

void api_volume_successor(struct req *r)
{
	const struct store *s = r->api->ops->store(r->api->arg);
	const char *path = req_query(r, "path");
	const char *saved = path && *path ? path : r->arg[0];
	if (!s || !store_cluster(s)) {
		ask_leader(r, saved);
		return;
	}

	int64_t saved_s;
	if (req_number(r, "savedAt", 0, &saved_s, NULL) || saved_s < 0 || saved_s > INT64_MAX / NS_PER_SEC) {
		req_error(r, 400, "savedAt must be a number of seconds since 1970");
		return;
	}

	SCH_LOCAL(wire_successor, found);
	struct successor_question q = { .saved = saved,
		                        .saved_at = saved_s * NS_PER_SEC,
		                        .stack = req_query(r, "stack") };
	req_query_all(r, "mount", &q.mounts);
	successor_find(s, &q, &found);
	strs_clear(&q.mounts);
	reply(r, &found);
}
