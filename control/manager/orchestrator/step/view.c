/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/step/view.h"

#include <stdio.h>

#include "control/manager/orchestrator/step/edit.h"

const char *slot_key(uint64_t num, const char *node, char out[SLOT_KEY_MAX])
{
	if (num)
		snprintf(out, SLOT_KEY_MAX, "%llu", (unsigned long long)num);
	else
		snprintf(out, SLOT_KEY_MAX, "%s", node);
	return out;
}

void wake_at(struct reconcile *rec, int64_t when)
{
	if (when < rec->wake)
		rec->wake = when;
}

void view_set_desired(struct reconcile *rec, struct view *v, int desired)
{
	if (v->deleted || v->t->desired_state >= desired)
		return;
	struct md_task *t = orch_edit_task(rec->orch, v->t->meta.id);
	v->t = t;
	t->desired_state = desired;
	t->meta.updated_at = rec->orch->now; /* release_time reads it in this step already */
	sched_task_put(rec->orch->sched, t);
	if (desired > MD_TASK_RUNNING) {
		map_del(&rec->orch->fresh, t->meta.id);
		map_del(&rec->orch->waiting, t->meta.id);
	}
}

bool node_takes(const struct reconcile *rec, const struct md_node *n)
{
	return node_usable(n) &&
	       (rec->match ? sched_matcher_ok(rec->match, n) : sched_node_matches(&rec->svc->spec.task, n));
}
