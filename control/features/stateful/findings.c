/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What why says about members that share a node, or wait for their turn to leave one. */
#include "control/manager/orchestrator/tasks/apart.h"
#include "control/manager/orchestrator/tasks/turns.h"
#include "control/model/labels/stateful.h"
#include "control/model/objects/node.h"
#include "control/why/inquiry.h"

static void assess_crowd(struct inquiry *q)
{
	struct crowd c = apart_crowd(q->s, q->service);
	if (!c.node || store_count(q->s, STORE_NODE) < 2)
		return;

	struct finding *f = why_add(q, FINDING_INFO, FOUND_PLACEMENT,
	                            "node %s has most of the members, %zu of %zu, so its loss leaves no majority",
	                            md_node_name(c.node), c.here, c.all);
	finding_mend(f, "move a member's volume to another node, or restart a member that has none");
}

static void assess_turns(struct inquiry *q)
{
	struct store_list tasks = store_tasks_of_service(q->s, q->service->meta.id);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		const struct md_node *n = store_get(q->s, STORE_NODE, t->node.s);
		if (!n || (!t->moving && n->spec.availability != MD_AVAIL_DRAIN))
			continue;

		CLEAN_FREE char *what = turn_awaited_in_store(q->s, t);
		if (what) {
			why_add(q, FINDING_INFO, FOUND_UPDATING, "a member on %s is to stop, and waits for %s",
			        md_node_name(n), what);
			return;
		}
	}
}

static void of_service(struct inquiry *q)
{
	if (!md_is_stateful(&q->service->spec.labels))
		return;

	assess_crowd(q);
	assess_turns(q);
}

const struct feature_findings stateful_findings = { .of_service = of_service };
