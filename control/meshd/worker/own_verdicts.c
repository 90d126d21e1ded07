/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/worker/own_verdicts.h"

#include "base/core/mem.h"
#include "control/model/labels/ready.h"

struct checked {
	bool failed;
	struct map endpoints; /* This maps a network's id to the struct dp_endpoint that the leader has sent. */
};

static void checked_free(struct checked *c)
{
	if (!c)
		return;
	MAP_FOREACH(&c->endpoints, e)
		sch_free(&dp_endpoint_schema, e->value);
	map_fini(&c->endpoints);
	free(c);
}

static bool has_failed(const struct md_task_status *status)
{
	return status && status->readiness && !status->readiness->ready;
}

static void follow_endpoint(struct own_verdicts *v, struct dp_change *change)
{
	struct dp_endpoint *e = change->endpoint;
	struct checked *c = map_get(&v->tasks, e->task.s);
	if (!c)
		return;

	sch_free(&dp_endpoint_schema, map_del(&c->endpoints, e->network.s));
	if (change->del)
		return;

	map_put(&c->endpoints, e->network.s, sch_dup(&dp_endpoint_schema, e));
	if (c->failed)
		dp_endpoint_set_unready(e);
}

void own_verdicts_follow(struct own_verdicts *v, const struct map *statuses, struct wire_assign *a)
{
	if (a->snapshot)
		own_verdicts_fini(v);

	LIST_EACH(&a->tasks, const struct wire_task, w) {
		if (!md_ready_command(&w->task.service_labels))
			continue;
		struct checked *c = MAP_ENSURE(&v->tasks, w->task.meta.id, struct checked);
		c->failed = has_failed(map_get(statuses, w->task.meta.id));
	}
	for (size_t i = 0; i < a->removed.n; i++)
		checked_free(map_del(&v->tasks, a->removed.v[i]));

	for (size_t i = 0; v->tasks.count && i < a->net.changes.n; i++)
		if (a->net.changes.v[i].kind == DP_ENDPOINT)
			follow_endpoint(v, &a->net.changes.v[i]);
}

void own_verdicts_take(struct own_verdicts *v, const char *task, const struct md_task_status *status,
                       struct dp_delta *out)
{
	struct checked *c = map_get(&v->tasks, task);
	if (!c || c->failed == has_failed(status))
		return;

	c->failed = has_failed(status);
	MAP_FOREACH(&c->endpoints, entry) {
		const struct dp_endpoint *sent = entry->value;
		if (sent->unready)
			continue;

		struct dp_endpoint *e = sch_dup(&dp_endpoint_schema, sent);
		if (c->failed)
			dp_endpoint_set_unready(e);
		*LIST_ADD(&out->changes) = (struct dp_change){ .kind = DP_ENDPOINT, .endpoint = e };
	}
}

void own_verdicts_fini(struct own_verdicts *v)
{
	map_fini_with(&v->tasks, checked_free);
}
