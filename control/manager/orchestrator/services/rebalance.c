/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/services/rebalance.h"

#include "control/manager/orchestrator/placement/home.h"
#include "control/manager/orchestrator/services/modes.h"
#include "control/manager/orchestrator/services/slots.h"
#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/model/labels/pod.h"
#include "control/model/objects/node.h"

struct place {
	const struct md_node *node;
	uint32_t here; /* tasks of the service */
	size_t all;    /* all wanted tasks */
};

static size_t wanted_on(const struct reconcile *rec, const char *node)
{
	struct store_list t = store_tasks_of_node(rec->orch->s, node);
	size_t n = 0;
	for (size_t i = 0; i < t.n; i++)
		n += md_task_wanted(t.v[i]);
	return n;
}

/* Is there exactly one task in each slot, and has it come up? */
static bool settled(const struct reconcile *rec)
{
	VEC_EACH(&rec->slots, const struct slot, s) {
		if (!s->live)
			continue;
		if (s->moving || s->outdated || s->stranded || !s->good || s->good->deleted ||
		    !task_serving(s->good->t))
			return false;
		for (size_t k = 0; k < s->n; k++)
			if (!s->v[k].deleted && s->v[k].node && !md_task_ended(s->v[k].t) && &s->v[k] != s->good)
				return false;
	}
	return true;
}

/* Did the successor of a moving task find no other node? Then the moving task stays. */
static bool in_vain(const struct slot *s)
{
	if (!s->moving || !s->good || !s->stranded)
		return false;
	const struct md_task *t = s->good->t;
	bool unplaced = ID_EMPTY(t->node) && t->status.err && *t->status.err;
	return unplaced || ID_EQ(t->node, s->stranded->t->node);
}

static void stop(struct reconcile *rec)
{
	struct md_service *e = orch_edit_service(rec->orch, rec->svc->meta.id);
	e->rebalance = 0;
	rec->svc = e;
	for (size_t i = 0; i < rec->slots.len; i++)
		for (size_t k = 0; k < rec->slots.data[i].n; k++) {
			struct view *v = &rec->slots.data[i].v[k];
			if (!v->deleted && v->t->replacement == MD_REPLACEMENT_MOVE)
				view_edit(rec, v)->replacement = MD_REPLACEMENT_NONE;
		}
	orch_dirty(rec->orch, rec->m->id);
}

/* The nodes with the most and the fewest tasks; false if moving one would not improve the balance. */
static bool find_move(const struct reconcile *rec, struct place *from, struct place *to)
{
	bool first = true;
	for (size_t i = 0; i < sched_node_slots(rec->orch->sched); i++) {
		const struct md_node *n = sched_node_at(rec->orch->sched, i);
		if (!n || !node_takes(rec, n))
			continue;
		struct place p = { n, sched_count(rec->orch->sched, rec->m->id, n->meta.id),
			           wanted_on(rec, n->meta.id) };
		if (first || p.here > from->here || (p.here == from->here && p.all > from->all))
			*from = p;
		if (first || p.here < to->here || (p.here == to->here && p.all < to->all))
			*to = p;
		first = false;
	}
	if (first || from->here <= to->here)
		return false;
	return from->here - to->here >= 2 || from->all >= to->all + 2;
}

/* The node's task that serves worst; of equals, that of the highest slot. */
static struct view *worst_on(const struct reconcile *rec, const struct md_node *n)
{
	struct view *worst = NULL;
	VEC_EACH(&rec->slots, const struct slot, s)
		if (s->live && streq(s->good->t->node.s, n->meta.id) &&
		    (!worst || task_serving(s->good->t) <= task_serving(worst->t)))
			worst = s->good;
	return worst;
}

static void set_moving(struct reconcile *rec, struct view *v)
{
	view_edit(rec, v)->replacement = MD_REPLACEMENT_MOVE;
	orch_dirty(rec->orch, rec->m->id);
}

/* The first task that can return to its home moves, when the service is at rest. */
static void send_home(struct reconcile *rec)
{
	VEC_EACH(&rec->slots, const struct slot, s)
		if (s->live && s->good && !s->good->deleted && home_calls(rec->orch, rec->svc, s->good->t)) {
			if (!rec->updating && !rec->paused && settled(rec))
				set_moving(rec, s->good);
			return;
		}
}

void rebalance_decide(struct reconcile *rec)
{
	struct place from = { 0 }, to = { 0 };
	if (!rec->svc->rebalance) {
		send_home(rec);
		return;
	}
	for (size_t i = 0; i < rec->slots.len; i++)
		if (in_vain(&rec->slots.data[i])) {
			stop(rec);
			return;
		}
	if (rec->updating || !settled(rec))
		return;
	if (service_is(rec->svc, SERVICE_BOUND) || !find_move(rec, &from, &to)) {
		stop(rec);
		return;
	}
	struct view *v = worst_on(rec, from.node);
	if (!v || task_is(rec->orch, rec->svc, v->t, TASK_BOUND)) {
		stop(rec);
		return;
	}
	struct md_service *e = orch_edit_service(rec->orch, rec->svc->meta.id);
	e->rebalance--;
	rec->svc = e;
	set_moving(rec, v);
}

int orch_rebalance(struct md_service *s, struct mesh_err *err)
{
	const char *strategy = smap_get(&s->spec.labels, "mesh.strategy");
	if (md_service_mode_of(&s->spec) != MD_MODE_REPLICATED)
		return mesh_fail(err, MESH_E_INVALID, "service %s: only replicated services can be rebalanced",
		                 s->spec.name);
	if (md_pod_name(&s->spec.labels))
		return mesh_fail_as(err, CAUSE_TASKS_STAY, MESH_E_INVALID,
		                    "service %s: the tasks of a pod stay together", s->spec.name);
	if (service_is(s, SERVICE_BOUND))
		return mesh_fail_as(
			err, CAUSE_TASKS_STAY, MESH_E_INVALID,
			"service %s: its tasks stay with their volumes; meshctl volume move takes them along",
			s->spec.name);
	if (strategy && strcmp(strategy, "spread"))
		return mesh_fail(err, MESH_E_INVALID, "service %s: its strategy is %s, which evens nothing out",
		                 s->spec.name, strategy);
	if (s->update_status && s->update_status->state == MD_UPDATE_PAUSED)
		return mesh_fail(err, MESH_E_CONFLICT, "service %s: its update is paused; end that first",
		                 s->spec.name);
	s->rebalance = md_service_wanted(s);
	return 0;
}
