/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Tasks on absent nodes: when they count as lost, and what the restart policy allows then. */
#include "control/manager/orchestrator/slots.h"
#include "control/model/pod.h"

#define NODE_REMOVED "node removed" /* the status message of a task that may not be replaced */

/* ---- absent nodes ---- */

struct babsence {
	int64_t since;
	struct md_absence last;
};

/* A node of which the dispatcher has said nothing is silent from now on. */
static struct babsence *absence_of(struct brain *b, const char *node, int64_t now)
{
	struct babsence *a = map_get(&b->absent, node);
	if (!a) {
		a = XNEW(struct babsence);
		a->since = now;
		map_put(&b->absent, node, a);
	}
	return a;
}

void brain_absent(struct brain *b, const char *node, const struct md_absence *is, int64_t now)
{
	struct babsence *a = absence_of(b, node, now);
	bool news = a->last.unreached != is->unreached || a->last.excused != is->excused || a->last.left != is->left;
	*a = (struct babsence){ now - is->silent_ns, *is };
	struct store_list tasks = news ? store_tasks_of_node(b->s, node) : (struct store_list){ 0 };
	for (size_t i = 0; i < tasks.n; i++)
		brain_dirty(b, ((const struct md_task *)tasks.v[i])->service.s);
}

/* ---- when a service gives a node up ---- */

/* A task on an absent node serves as long as other nodes may reach it. */
static bool any_serves(struct brain *b, const struct md_service *svc)
{
	struct store_list l = store_tasks_of_service(b->s, svc->meta.id);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		const struct md_node *n = task_up(svc, t) ? sched_node(b->sched, t->node.s) : NULL;
		if (n && (n->status.state == MD_NODE_READY || (n->status.state == MD_NODE_DISCONNECTED &&
		                                               !absence_of(b, n->meta.id, b->now)->last.unreached)))
			return true;
	}
	return false;
}

/* Does waiting cost the service all its clients, and a second task beside the first nothing? */
static bool is_urgent(struct brain *b, const struct md_service *svc)
{
	return md_service_mode_of(&svc->spec) == MD_MODE_REPLICATED && !md_keeps_data(&svc->spec) &&
	       !any_serves(b, svc);
}

static bool service_gives_up(struct look *l, const struct md_service *svc, const struct md_node *n)
{
	const struct babsence *a = absence_of(l->b, n->meta.id, l->b->now);
	int64_t after = md_replace_after(&svc->spec.labels);
	bool down = n->status.state == MD_NODE_DOWN;
	if (down && (!after || a->last.left || md_node_available(n) == MD_AVAIL_DRAIN))
		return true;
	if (a->last.excused || after == MD_REPLACE_NEVER)
		return false;
	if (!after)
		return a->last.unreached && is_urgent(l->b, svc);
	if (l->b->now - a->since >= after)
		return true;
	wake_at(l, a->since + after);
	return false;
}

static bool is_mate(const struct look *l, const struct md_service *other)
{
	return !streq(other->meta.id, l->svc->meta.id) && md_pod_same(&other->spec.labels, &l->svc->spec.labels);
}

/* The tasks of a pod leave together, so its most patient service decides. */
static bool gives_up(struct look *l, const struct md_node *n)
{
	if (!service_gives_up(l, l->svc, n))
		return false;
	if (md_pod_name(&l->svc->spec.labels))
		STORE_EACH(l->b->s, STORE_SERVICE, struct md_service, other)
			if (is_mate(l, other) && !service_gives_up(l, other, n))
				return false;
	return true;
}

/* The reason may lie in this service alone, such as the end of its last serving task. */
void lost_tell_pod(struct look *l)
{
	if (md_pod_name(&l->svc->spec.labels))
		STORE_EACH(l->b->s, STORE_SERVICE, struct md_service, other)
			if (is_mate(l, other))
				brain_dirty(l->b, other->meta.id);
}

void lost_mark(struct look *l)
{
	static char yes, no;
	struct map decided = { 0 }; /* node id -> yes or no */
	for (size_t i = 0; i < l->views.len; i++) {
		struct view *v = &l->views.data[i];
		v->lost = !v->node && !ID_EMPTY(v->t->node);
		if (!v->node || !md_node_absent(v->node) || md_task_ended(v->t))
			continue;
		if (!map_has(&decided, v->t->node.s))
			map_put(&decided, v->t->node.s, gives_up(l, v->node) ? &yes : &no);
		v->lost = map_get(&decided, v->t->node.s) == &yes;
	}
	map_fini(&decided);
}

bool lost_awaited(const struct view *v)
{
	return v && v->node && md_node_absent(v->node) && !v->lost;
}

/* ---- the restart policy ---- */

static bool is_job(const struct look *l)
{
	return l->mode >= MD_MODE_REPLICATED_JOB;
}

/* May the task have run, and does its restart policy allow none after it? */
static bool is_final(struct look *l, const struct slot *s, const struct md_task *t)
{
	return t->desired_state >= MD_TASK_RUNNING && t->desired_state < MD_TASK_REMOVE &&
	       t->status.state >= MD_TASK_ASSIGNED && brain_task_current(l->b, l->svc, t) && !restart_follows(l, s, t);
}

bool lost_keep_history(struct look *l, struct slot *s, struct view *v)
{
	bool stopped = v->t->desired_state > MD_TASK_RUNNING;
	if (!s->num || v != &s->v[s->n - 1] || (stopped && !is_job(l)) || !is_final(l, s, v->t))
		return false;
	struct md_task *e = brain_edit_task(l->b, v->t->meta.id);
	e->status.state = MD_TASK_ORPHANED;
	e->status.timestamp = e->meta.updated_at = l->b->now;
	e->desired_state = MD_TASK_SHUTDOWN;
	str_set(&e->status.message, NODE_REMOVED);
	str_set(&e->status.err, "outcome unknown: its node was removed, and its restart policy allows no other task");
	v->t = e;
	return true;
}

bool lost_with_node(const struct md_task *t)
{
	return t->status.state == MD_TASK_ORPHANED && streq(t->status.message, NODE_REMOVED);
}

bool lost_ends_slot(struct look *l, const struct slot *s)
{
	const struct md_task *t = s->last ? s->last->t : NULL;
	return t && (lost_with_node(t) || (is_job(l) && !ended_by_itself(t))) && is_final(l, s, t);
}

enum lost_task lost_decide(struct look *l, const struct slot *s)
{
	const struct view *v = s->stranded;
	if (!v || !v->node)
		return LOST_REPLACE;
	bool drains = md_node_available(v->node) == MD_AVAIL_DRAIN;
	if (!(is_job(l) || (v->lost && !drains)) || !is_final(l, s, v->t))
		return LOST_REPLACE;
	if (!is_job(l))
		return LOST_KEEP;
	/* A job's next run waits for this task, unless the job says for how long, or the task has a node of its own. */
	return v->lost && !drains && s->num && !md_replace_after(&l->svc->spec.labels) ? LOST_KEEP : LOST_STOP;
}
