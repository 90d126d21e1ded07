/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/services/retire.h"

#include "control/manager/orchestrator/gate/group.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/model/nodes/reboot.h"

/* ---- who goes first ---- */

static bool awaits_update(const struct reconcile *rec, const struct slot *s)
{
	if (!s->outdated || s->good || s->failed || s->surplus)
		return false;
	return s->num || node_takes(rec, s->outdated->node);
}

static bool leaves_its_node(struct orch *orch, const struct md_service *svc, const struct md_task *t)
{
	bool drained = !node_keeps_tasks(sched_node(orch->sched, t->node.s));
	return drained && !t->stays && !task_is(orch, svc, t, TASK_OUTLASTS_DRAIN);
}

static void find_in_sibling(struct reconcile *rec, const struct md_service *svc)
{
	struct store_list tasks = store_tasks_of_service(rec->orch->s, svc->meta.id);
	int state = update_state_of(svc);
	bool paused = state == MD_UPDATE_PAUSED || state == MD_UPDATE_ROLLBACK_PAUSED;

	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (!gate_goes_first(rec->orch->s, t))
			continue;

		if (!rec->first_outdated && !paused && !orch_task_current(rec->orch, svc, t))
			rec->first_outdated = t;
		if (!rec->first_leaving && leaves_its_node(rec->orch, svc, t))
			rec->first_leaving = t;
	}
}

void retire_find_first(struct reconcile *rec)
{
	const struct store *store = rec->orch->s;

	VEC_EACH(&rec->slots, const struct slot, s) {
		if (!rec->first_outdated && awaits_update(rec, s) && gate_goes_first(store, s->outdated->t))
			rec->first_outdated = s->outdated->t;

		bool leaves = s->stranded && !s->good && !s->down && !s->surplus && !s->stranded->t->stays;
		if (!rec->first_leaving && leaves && gate_goes_first(store, s->stranded->t))
			rec->first_leaving = s->stranded->t;
	}

	SIBLINGS_EACH(store, rec->svc, other)
		find_in_sibling(rec, other);
}

bool retire_awaits_own_task(const struct reconcile *rec, const struct verdict *verdict)
{
	if (!verdict->awaited || !task_up(verdict->awaited))
		return false;

	VEC_EACH(&rec->slots, const struct slot, s)
		if (awaits_update(rec, s) && streq(s->outdated->t->meta.id, verdict->awaited->meta.id))
			return true;
	return false;
}

/* ---- causes ---- */

static enum md_stop_cause cause_of(struct reconcile *rec, const struct slot *s, const struct view *v)
{
	if (rec->mode >= MD_MODE_REPLICATED_JOB)
		return MD_STOP_JOB;
	if (!v->node || v->lost || (v == s->stranded && s->down))
		return MD_STOP_LOST;
	if (v != s->good && v != s->outdated && v != s->stranded)
		return MD_STOP_SPARE;
	if (v == s->outdated && (s->num || node_takes(rec, v->node)))
		return MD_STOP_UPDATE;

	if (task_is(rec->orch, rec->svc, v->t, TASK_MISPLACED))
		return MD_STOP_MISPLACED;
	if (v->node->description.leaving)
		return md_reboot_under_way(v->node) ? MD_STOP_REBOOT : MD_STOP_SHUTDOWN;
	if (!node_keeps_tasks(v->node) || !v->t->replacement)
		return MD_STOP_DRAIN;
	return v->t->replacement == MD_REPLACEMENT_RESTART ? MD_STOP_RESTART : MD_STOP_REBALANCE;
}

struct stop retire_question(struct reconcile *rec, const struct slot *s, const struct view *v)
{
	struct stop stop = { cause_of(rec, s, v) };

	if (s->good && s->good != v && task_up(s->good->t)) {
		stop.successor = s->good->t;
		stop.overlaps = true;
	} else {
		stop.first = stop.cause == MD_STOP_UPDATE ? rec->first_outdated : rec->first_leaving;
	}
	return stop;
}

/* ---- stopping ---- */

/* Is it an old task that serves at least as well as v? */
static bool stands_in(const struct slot *s, const struct view *kept, const struct view *v)
{
	return kept && kept != s->good && task_serving(kept->t) >= task_serving(v->t);
}

bool retire_others(struct reconcile *rec, struct slot *s, const struct view *keep, const struct view *keep2)
{
	bool all = true;

	for (struct view *v = s->v; v < s->v + s->n; v++) {
		if (v == keep || v == keep2 || v->deleted || !md_task_wanted(v->t))
			continue;

		struct stop stop = retire_question(rec, s, v);
		if (stands_in(s, keep, v) || stands_in(s, keep2, v))
			stop.cause = MD_STOP_SPARE;
		if (view_stop(rec, v, stop, MD_TASK_SHUTDOWN).reason)
			all = false;
	}
	return all;
}
