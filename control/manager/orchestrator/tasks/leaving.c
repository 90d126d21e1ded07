/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/tasks/leaving.h"

#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/ready.h"
#include "control/model/nodes/reboot.h"
#include "control/model/nodes/replace.h"
#include "control/manager/orchestrator/gate/stop.h"

const struct md_task *leaving_task(const struct slot *s)
{
	const struct view *v = s->stranded;
	return v && !s->down && v->node && v->node->description.leaving ? v->t : NULL;
}

/* A directory that a task writes may be the same on the other node. */
bool leaving_may_overlap(const struct md_service *svc)
{
	return !md_keeps_data(&svc->spec) && !service_is(svc, SERVICE_ONE_WRITER) && !service_is(svc, SERVICE_BOUND) &&
	       md_replace_after(&svc->spec.labels) != MD_REPLACE_NEVER;
}

static bool takes_clients(const struct md_task *t)
{
	return t->endpoint.ports.n || md_task_on_ingress(t) || t->status.listens.n ||
	       md_ready_command(&t->service_labels);
}

bool leaving_runs_alone(const struct reconcile *rec, const struct md_task *t)
{
	if (md_service_wanted(rec->svc) > 1 || takes_clients(t))
		return false;
	if (!md_pod_name(&t->service_labels))
		return true;

	struct store_list here = store_tasks_of_node(rec->orch->s, t->node.s);
	for (size_t i = 0; i < here.n; i++)
		if (md_pod_mates(t, here.v[i]) && !md_task_ended(here.v[i]) && takes_clients(here.v[i]))
			return false;
	return true;
}

bool leaving_overlaps(const struct reconcile *rec, const struct slot *s)
{
	const struct md_task *t = s->stranded->t;
	if (rec->mode != MD_MODE_REPLICATED || !task_started(t))
		return false;
	if (!leaving_may_overlap(rec->svc) || leaving_runs_alone(rec, t))
		return false;
	/* Two versions run together only if the order of updates allows it. */
	if (s->outdated || !orch_task_current(rec->orch, rec->svc, t))
		return false;

	if (md_pod_name(&rec->svc->spec.labels))
		STORE_EACH(rec->orch->s, STORE_SERVICE, struct md_service, mate)
			if (md_pod_same(&mate->spec.labels, &rec->svc->spec.labels) && !leaving_may_overlap(mate))
				return false;
	return true;
}

/* ---- tasks that stay ---- */

bool leaving_in_vain(const struct reconcile *rec, const struct slot *s)
{
	for (const struct view *v = s->stranded + 1; v < s->v + s->n; v++) {
		if (v->deleted || !orch_task_current(rec->orch, rec->svc, v->t))
			continue;
		const struct md_task_status *is = &v->t->status;
		if (md_task_has_result(v->t) || (is->state < MD_TASK_ASSIGNED && is->err && *is->err))
			return true;
	}
	return false;
}

/* The tasks of a pod stay together. */
static bool is_bound(struct reconcile *rec, const struct md_task *t)
{
	struct store_list here = store_tasks_of_node(rec->orch->s, t->node.s);
	for (size_t i = 0; i < here.n; i++) {
		const struct md_task *o = here.v[i];
		bool mate = o->slot == t->slot && md_task_wanted(o) && md_pod_name(&t->service_labels) &&
		            md_pod_same(&o->service_labels, &t->service_labels);
		if (!mate && !streq(o->meta.id, t->meta.id))
			continue;
		const struct md_service *svc = store_get(rec->orch->s, STORE_SERVICE, o->service.s);
		if (svc &&
		    (md_replace_after(&svc->spec.labels) == MD_REPLACE_NEVER || task_is(rec->orch, svc, o, TASK_BOUND)))
			return true;
	}
	return false;
}

static bool has_other_node(const struct reconcile *rec)
{
	for (size_t i = 0; i < sched_node_slots(rec->orch->sched); i++)
		if (node_takes(rec, sched_node_at(rec->orch->sched, i)))
			return true;
	return false;
}

/* A job's task runs on until its machine stops it, and has failed then. */
static bool goes_first(const struct md_task *t)
{
	return t && !ID_EMPTY(t->service) && !t->stays && !t->job_iteration && t->status.state >= MD_TASK_STARTING &&
	       !md_task_ended(t);
}

static bool others_go_first(const struct reconcile *rec, const struct md_task *t)
{
	struct store_list here = store_tasks_of_node(rec->orch->s, t->node.s);
	for (size_t i = 0; i < here.n; i++)
		if (goes_first(here.v[i]))
			return true;
	return false;
}

/* Marks the slot's task if it is to stay. */
static bool stays(struct reconcile *rec, struct slot *s)
{
	struct view *v = s->stranded;
	if (v->t->stays)
		return true;
	if (s->num && !is_bound(rec, v->t) && !leaving_in_vain(rec, s) && (s->good || has_other_node(rec)))
		return false;
	struct md_task *e = orch_edit_task(rec->orch, v->t->meta.id);
	e->stays = true;
	v->t = e;
	return true;
}

bool leaving_holds(struct reconcile *rec, struct slot *s)
{
	const struct md_task *t = leaving_task(s);
	if (!t || (s->good && task_up(s->good->t)))
		return false;
	const struct md_node *n = s->stranded->node;
	bool may_stay = md_node_expected(n) && task_started(t);
	if (may_stay && t->job_iteration)
		return true;
	if (!(may_stay ? stays(rec, s) : leaving_in_vain(rec, s)))
		return false;

	if (!may_stay || !others_go_first(rec, t)) {
		view_force(rec, TAKE(s->stranded), MD_STOP_POWER_OFF, MD_TASK_SHUTDOWN);
		return false;
	}
	/* A successor on another machine that shuts down would hold that one up. */
	for (struct view *v = s->v; v < s->v + s->n; v++)
		if (v != s->stranded && !v->deleted && v->node && v->node->description.leaving && md_task_wanted(v->t))
			view_force(rec, v, MD_STOP_POWER_OFF, MD_TASK_SHUTDOWN);
	return true;
}

void leaving_on_task(struct orch *orch, const struct md_task *old, const struct md_task *t)
{
	const struct md_node *n = goes_first(old) && !goes_first(t) ? sched_node(orch->sched, old->node.s) : NULL;
	if (n && n->description.leaving)
		orch_dirty_node(orch, n->meta.id);
}
