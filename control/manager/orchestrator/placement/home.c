/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/placement/home.h"

#include "control/manager/orchestrator/placement/place.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/orchestrator/tasks/leaving.h"
#include "control/manager/orchestrator/tasks/pods.h"
#include "control/model/labels/pod.h"
#include "control/model/nodes/reboot.h"
#include "control/model/nodes/replace.h"

static bool is_away(const struct md_task *t)
{
	return !ID_EMPTY(t->home) && !ID_EQ(t->home, t->node);
}

void home_inherit(struct reconcile *rec, const struct slot *s, struct md_task *t)
{
	const struct view *v = s->stranded ?: s->last;
	for (size_t i = 0; i < s->n; i++)
		if (!s->v[i].deleted && s->v[i].t->stays && !md_task_ended(s->v[i].t))
			v = &s->v[i];
	if (!v || v->deleted || rec->mode != MD_MODE_REPLICATED)
		return;
	const struct md_task *old = v->t;
	const struct md_node *n = store_get(rec->orch->s, STORE_NODE, old->node.s);
	bool returns = is_away(old) && old->homing >= MD_HOME_RETURNS;
	if (old->stays || (n && md_node_expected(n))) {
		/* When machines go one after the other, a slot passes through several of them. */
		bool passes = returns || (is_away(old) && rec->orch->now - old->meta.created_at < MD_REBOOT_NS);
		t->home = passes ? old->home : old->node;
		if (old->stays)
			t->homing = MD_HOME_AWAITED;
		else if (returns || md_reboot_under_way(n))
			t->homing = MD_HOME_RETURNS;
	} else if (returns) {
		t->home = old->home;
		t->homing = old->replacement ? MD_HOME_PREFERRED : MD_HOME_RETURNS;
	}
}

/* ---- placement ---- */

static bool waits(struct orch *orch, const struct md_task *t, const struct md_node *home)
{
	if (t->homing != MD_HOME_AWAITED || home->spec.availability != MD_AVAIL_ACTIVE ||
	    (home->status.state == MD_NODE_READY && !home->description.leaving) || !sched_node_matches(&t->spec, home))
		return false;
	if (md_replace_after(&t->service_labels) == MD_REPLACE_NEVER)
		return true;
	/* The wait begins when another node could take the task. */
	bool others = false;
	for (size_t i = 0; i < sched_node_slots(orch->sched) && !others; i++) {
		const struct md_node *n = sched_node_at(orch->sched, i);
		others = node_usable(n) && sched_node_matches(&t->spec, n);
	}
	return !others || orch->homes_at != NEVER;
}

bool home_place(struct orch *orch, const struct md_task *t)
{
	const struct md_node *home = ID_EMPTY(t->home) ? NULL : sched_node(orch->sched, t->home.s);
	bool pod = md_pod_name(&t->service_labels);
	if (!home || (pod && pod_has_node(orch, t)))
		return false;
	if (waits(orch, t, home)) {
		CLEAN_FREE char *why = xasprintf("waiting for node %s, which %s", md_node_name(home),
		                                 md_node_shutdown(home) ?: "is not back yet");
		place_wait(orch, t, MD_TASK_PENDING, "pending task scheduling", CAUSE_AWAITS_NODE, why);
		return true;
	}
	if (pod || !node_usable(home))
		return false;

	struct md_task *e = orch_edit_task(orch, t->meta.id);
	e->node = e->home;
	if (sched_confirm(orch->sched, e) != SCHED_OK) {
		e->node = (node_id){ 0 };
		e->homing = MD_HOME_PREFERRED;
		return false;
	}
	place_assigned(orch, e, "scheduler assigned task to the node that its slot had");
	return true;
}

void home_await(const struct orch *orch, struct md_task *t)
{
	const struct md_node *home = ID_EMPTY(t->home) ? NULL : sched_node(orch->sched, t->home.s);
	if (home && home->description.leaving)
		t->homing = MD_HOME_AWAITED;
}

/* ---- the way back ---- */

bool home_calls(struct orch *orch, const struct md_service *svc, const struct md_task *t)
{
	if (!is_away(t) || t->homing < MD_HOME_RETURNS || !md_task_wanted(t) || md_pod_name(&svc->spec.labels) ||
	    !leaving_may_overlap(svc) || !node_usable(sched_node(orch->sched, t->home.s)))
		return false;

	struct md_task *trial = sch_dup(&md_task_schema, t);
	trial->meta.id[0] = '-'; /* no task has such an id */
	trial->node = t->home;
	sch_list_clear(&md_generic_schema, &trial->generic);
	bool fits = sched_confirm(orch->sched, trial) == SCHED_OK;
	sched_task_del(orch->sched, trial->meta.id);
	sch_free(&md_task_schema, trial);
	return fits;
}
