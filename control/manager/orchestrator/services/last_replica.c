/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/services/last_replica.h"

#include "control/manager/allocator/lan.h"
#include "control/manager/orchestrator/gate/stop.h"
#include "control/manager/orchestrator/placement/overlap.h"
#include "control/manager/orchestrator/tasks/leaving.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/model/labels/pod.h"
#include "control/model/nodes/replace.h"
#include "control/model/volumes/volumes.h"

static bool is_drained(const struct slot *s)
{
	const struct view *v = s->stranded;
	return v && !s->down && v->node && !v->node->description.leaving &&
	       v->node->spec.availability == MD_AVAIL_DRAIN;
}

static bool is_forced(const struct slot *s)
{
	return is_drained(s) && streq(smap_get(&s->stranded->node->spec.labels, MD_LABEL_DRAIN), MD_DRAIN_STOP);
}

/* Can a successor be prepared on another node while the task runs? */
static bool can_hand_over(const struct md_service *svc)
{
	return md_service_mode_of(&svc->spec) == MD_MODE_REPLICATED && !service_is(svc, SERVICE_ONE_WRITER) &&
	       !service_is(svc, SERVICE_BOUND);
}

static bool is_up(const struct view *v)
{
	return v && !v->deleted && task_up(v->t) && v->node && !md_node_absent(v->node);
}

static bool another_is_up(const struct reconcile *rec, const struct slot *own)
{
	VEC_EACH(&rec->slots, const struct slot, s)
		if (s != own && !s->surplus && (is_up(s->good) || is_up(s->outdated) || is_up(s->stranded)))
			return true;
	return false;
}

/* A task on a macvlan or ipvlan network may have to leave its address to the successor. */
static bool may_overlap(const struct reconcile *rec, const struct slot *s)
{
	return leaving_overlaps(rec, s) && !alloc_lan_wanted(rec->orch->alloc, s->stranded->t);
}

bool last_replica_is_given_up(const struct reconcile *rec, const struct slot *s)
{
	return is_forced(s) && leaving_in_vain(rec, s);
}

bool last_replica_stays(const struct reconcile *rec, const struct slot *s)
{
	if (!is_drained(s) && !s->moving)
		return false;
	if (s->down || !is_up(s->stranded) || another_is_up(rec, s) || last_replica_is_given_up(rec, s))
		return false;

	const struct md_task *t = s->stranded->t;
	if (!can_hand_over(rec->svc) || task_is(rec->orch, rec->svc, t, TASK_BOUND))
		return false;
	if (s->good && overlap_lacks_address(rec->orch, s->good->t, t))
		return false;
	return !md_pod_name(&t->service_labels) || may_overlap(rec, s);
}

bool last_replica_overlaps(const struct reconcile *rec, const struct slot *s)
{
	return last_replica_stays(rec, s) && may_overlap(rec, s);
}

const struct md_task *last_replica_awaited(const struct reconcile *rec, const struct slot *own)
{
	if (is_forced(own))
		return NULL;

	VEC_EACH(&rec->slots, const struct slot, s)
		if (s != own && !s->surplus && s->good && s->good->node)
			return s->good->t;
	return NULL;
}

void last_replica_explain_wait(struct reconcile *rec, struct slot *s)
{
	if (!is_drained(s) || s->stranded->waits || !last_replica_stays(rec, s))
		return;

	const struct view *next = s->good ?: s->stranded;
	const struct md_task *other = last_replica_awaited(rec, s);
	struct verdict verdict = { MD_WAIT_SUCCESSOR, next->t };
	if (other)
		verdict = (struct verdict){ MD_WAIT_START, other };
	view_note_wait(rec, s->stranded, MD_STOP_DRAIN, &verdict);
}

/* ---- before the drain ---- */

static bool has_other_node(const struct store *s, const struct md_service *svc, const struct md_node *drained)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (n != drained && node_usable(n) && sched_node_matches(&svc->spec.task, n))
			return true;
	return false;
}

static bool is_up_elsewhere(const struct store *s, const struct md_task *t)
{
	struct store_list tasks = store_tasks_of_service(s, t->service.s);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *other = tasks.v[i];
		if (!ID_EQ(other->node, t->node) && task_availability(s, other).up)
			return true;
	}
	return false;
}

void last_replica_forecast(const struct store *s, const struct md_node *drained, struct str_list *out)
{
	struct store_list here = store_tasks_of_node(s, drained->meta.id);
	for (size_t i = 0; i < here.n; i++) {
		const struct md_task *t = here.v[i];
		const struct md_service *svc = store_get(s, STORE_SERVICE, t->service.s);
		if (!svc || !task_availability(s, t).up || !can_hand_over(svc) || strs_has(out, svc->spec.name))
			continue;
		if (!md_pod_name(&t->service_labels) && !has_other_node(s, svc, drained) && !is_up_elsewhere(s, t))
			strs_add(out, svc->spec.name);
	}
}
