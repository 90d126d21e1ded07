/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/tasks/lost.h"

#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/orchestrator/step/view.h"
#include "control/manager/orchestrator/tasks/restart.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/model/labels/pod.h"
#include "control/manager/orchestrator/gate/stop.h"

/* ---- absent nodes ---- */

struct absence {
	int64_t since;
	struct md_absence last;
};

/* A node of which the dispatcher has said nothing is silent from now on. */
static struct absence *absence_of(struct orch *orch, const char *node, int64_t now)
{
	struct absence *a = map_get(&orch->absent, node);
	if (!a) {
		a = XNEW(struct absence);
		a->since = now;
		map_put(&orch->absent, node, a);
	}
	return a;
}

void orch_absent(struct orch *orch, const char *node, const struct md_absence *is, int64_t now)
{
	struct absence *a = absence_of(orch, node, now);
	bool news = a->last.unreached != is->unreached || a->last.excused != is->excused || a->last.left != is->left;
	orch->verdicts += !a->last.gone_ns != !is->gone_ns;
	*a = (struct absence){ now - is->silent_ns, *is };
	if (news)
		orch_dirty_node(orch, node);
}

const struct md_absence *orch_absence(const struct orch *orch, const char *node)
{
	static const struct md_absence unknown;
	const struct absence *a = map_get(&orch->absent, node);
	return a ? &a->last : &unknown;
}

/* ---- when a service gives a node up ---- */

/* A task on an absent node serves as long as other nodes may reach it. */
static bool any_serves(struct orch *orch, const struct md_service *svc)
{
	struct store_list l = store_tasks_of_service(orch->s, svc->meta.id);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		const struct md_node *n = task_ready(t) ? sched_node(orch->sched, t->node.s) : NULL;
		if (n &&
		    (n->status.state == MD_NODE_READY || (n->status.state == MD_NODE_DISCONNECTED &&
		                                          !absence_of(orch, n->meta.id, orch->now)->last.unreached)))
			return true;
	}
	return false;
}

/* Does waiting cost the service all its clients, and a second task beside the first nothing? */
static bool is_urgent(struct orch *orch, const struct md_service *svc)
{
	return md_service_mode_of(&svc->spec) == MD_MODE_REPLICATED && !md_keeps_data(&svc->spec) &&
	       !service_is(svc, SERVICE_BOUND) && !any_serves(orch, svc);
}

static bool service_gives_up(struct reconcile *rec, const struct md_service *svc, const struct md_node *n)
{
	const struct absence *a = absence_of(rec->orch, n->meta.id, rec->orch->now);
	int64_t after = md_replace_after(&svc->spec.labels);
	bool down = n->status.state == MD_NODE_DOWN;
	int available = after == MD_REPLACE_NEVER ? n->spec.availability : md_node_available(n);
	if (down && (!after || a->last.left || available == MD_AVAIL_DRAIN))
		return true;
	if (a->last.excused || after == MD_REPLACE_NEVER)
		return false;
	if (!after)
		return a->last.unreached && is_urgent(rec->orch, svc);
	if (rec->orch->now - a->since >= after)
		return true;
	wake_at(rec, a->since + after);
	return false;
}

static bool is_mate(const struct reconcile *rec, const struct md_service *other)
{
	return !streq(other->meta.id, rec->svc->meta.id) && md_pod_same(&other->spec.labels, &rec->svc->spec.labels);
}

/* The tasks of a pod leave together, so its most patient service decides. */
static bool gives_up(struct reconcile *rec, const struct md_node *n)
{
	if (!service_gives_up(rec, rec->svc, n))
		return false;
	if (md_pod_name(&rec->svc->spec.labels))
		STORE_EACH(rec->orch->s, STORE_SERVICE, struct md_service, other)
			if (is_mate(rec, other) && !service_gives_up(rec, other, n))
				return false;
	return true;
}

/* The reason may lie in this service alone, such as the end of its last serving task. */
void lost_tell_pod(struct reconcile *rec)
{
	if (md_pod_name(&rec->svc->spec.labels))
		STORE_EACH(rec->orch->s, STORE_SERVICE, struct md_service, other)
			if (is_mate(rec, other))
				orch_dirty(rec->orch, other->meta.id);
}

void lost_mark(struct reconcile *rec)
{
	static char yes, no;
	CLEAN_MAP struct map decided = { 0 }; /* node id -> yes or no */
	for (size_t i = 0; i < rec->views.len; i++) {
		struct view *v = &rec->views.data[i];
		v->lost = !v->node && !ID_EMPTY(v->t->node);
		if (!v->node || !md_node_absent(v->node) || md_task_ended(v->t))
			continue;
		if (!map_has(&decided, v->t->node.s))
			map_put(&decided, v->t->node.s, gives_up(rec, v->node) ? &yes : &no);
		v->lost = map_get(&decided, v->t->node.s) == &yes;
	}
}

bool lost_awaited(const struct view *v)
{
	return v && v->node && md_node_absent(v->node) && !v->lost;
}

/* ---- the restart policy ---- */

static bool is_job(const struct reconcile *rec)
{
	return rec->mode >= MD_MODE_REPLICATED_JOB;
}

/* May the task have run, and does its restart policy allow none after it? */
static bool is_final(struct reconcile *rec, const struct slot *s, const struct md_task *t)
{
	return t->desired_state >= MD_TASK_RUNNING && t->desired_state < MD_TASK_REMOVE &&
	       t->status.state >= MD_TASK_ASSIGNED && orch_task_current(rec->orch, rec->svc, t) &&
	       !restart_follows(rec, s, t);
}

bool lost_keep_history(struct reconcile *rec, struct slot *s, struct view *v)
{
	bool stopped = v->t->desired_state > MD_TASK_RUNNING;
	if (!s->num || v != &s->v[s->n - 1] || (stopped && !is_job(rec)) || !is_final(rec, s, v->t))
		return false;
	struct md_task *e = orch_edit_task(rec->orch, v->t->meta.id);
	e->status.state = MD_TASK_ORPHANED;
	e->status.timestamp = e->meta.updated_at = rec->orch->now;
	str_set(&e->status.message, "node removed");
	e->status.cause = CAUSE_NODE_REMOVED;
	str_set(&e->status.err, "outcome unknown: its node was removed, and its restart policy allows no other task");
	v->t = e;
	view_force(rec, v, MD_STOP_LOST, MD_TASK_SHUTDOWN);
	return true;
}

bool lost_with_node(const struct md_task *t)
{
	return t->status.state == MD_TASK_ORPHANED && t->status.cause == CAUSE_NODE_REMOVED;
}

bool lost_ends_slot(struct reconcile *rec, const struct slot *s)
{
	const struct md_task *t = s->last ? s->last->t : NULL;
	return t && (lost_with_node(t) || (is_job(rec) && !md_task_has_result(t))) && is_final(rec, s, t);
}

enum lost_task lost_decide(struct reconcile *rec, const struct slot *s)
{
	const struct view *v = s->stranded;
	if (!v || !v->node)
		return LOST_REPLACE;
	bool drains = md_node_available(v->node) == MD_AVAIL_DRAIN;
	if (!(is_job(rec) || (v->lost && !drains)) || !is_final(rec, s, v->t))
		return LOST_REPLACE;
	if (!is_job(rec))
		return LOST_KEEP;
	/* A job's next run waits for this task, unless the job says for how long, or the task has a node of its own. */
	return v->lost && !drains && s->num && !md_replace_after(&rec->svc->spec.labels) ? LOST_KEEP : LOST_STOP;
}
