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

struct md_task *view_edit(struct reconcile *rec, struct view *v)
{
	struct md_task *t = orch_edit_task(rec->orch, v->t->meta.id);
	v->t = t;
	return t;
}

void slot_enter(struct reconcile *rec, struct slot *s, enum slot_phase phase)
{
	if (s->phase != SLOT_STEADY)
		rec->pace.slots[s->phase]--;
	if (phase != SLOT_STEADY)
		rec->pace.slots[phase]++;
	s->phase = phase;
}

bool node_takes(const struct reconcile *rec, const struct md_node *n)
{
	return node_usable(n) &&
	       (rec->match ? sched_matcher_ok(rec->match, n) : sched_node_matches(&rec->svc->spec.task, n));
}
