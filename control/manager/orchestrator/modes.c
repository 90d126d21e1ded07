/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which slots a service has, in each of the four modes. */
#include "control/manager/orchestrator/recovery.h"
#include "control/manager/orchestrator/slots.h"
#include "control/model/pod.h"

/* ---- replicated ---- */

struct rank {
	struct slot *s;
	bool home; /* its task has the service's data */
	bool up;
	enum md_busy busy;
	uint32_t on_node; /* number of better tasks of the service on its node */
	int64_t since;
};

static const struct view *face(const struct slot *s)
{
	return s->good ? s->good : s->outdated ? s->outdated : s->stranded;
}

static int by_worth(const void *x, const void *y)
{
	const struct rank *a = x, *b = y;
	if (a->home != b->home)
		return a->home ? -1 : 1;
	if (a->up != b->up)
		return a->up ? -1 : 1;
	if (a->busy != b->busy)
		return a->busy > b->busy ? -1 : 1;
	if (a->on_node != b->on_node)
		return a->on_node < b->on_node ? -1 : 1;
	if (a->since != b->since)
		return a->since < b->since ? -1 : 1;
	return a->s->num < b->s->num ? -1 : a->s->num > b->s->num;
}

static int by_number(const void *x, const void *y)
{
	const struct rank *a = x, *b = y;
	return a->s->num < b->s->num ? -1 : a->s->num > b->s->num;
}

static void remove_slot(struct look *l, struct slot *s)
{
	for (size_t i = 0; i < s->n; i++)
		view_set_desired(l, &s->v[i], MD_TASK_REMOVE);
	s->live = false;
	s->last = s->good = s->outdated = s->stranded = NULL;
}

/*
 * Keeps the slot with the service's data first, then those with a running task, then those at work, then those on nodes with
 * few tasks of the service, then the oldest.
 */
static void scale_down(struct look *l, struct rank *r, size_t n, size_t keep)
{
	struct map on_node = { 0 };
	size_t up = 0;
	/* The members of a pod must keep the same slots. */
	bool in_order = md_pod_name(&l->svc->spec.labels) || service_is(l->svc, SERVICE_NUMBERED);
	for (size_t i = 0; i < n; i++) {
		const struct view *v = face(r[i].s);
		r[i].up = v && task_up(l->svc, v->t) && v->node && !md_node_absent(v->node);
		r[i].home = v && task_is(l->b, l->svc, v->t, TASK_HAS_DATA);
		r[i].since = v ? v->t->meta.created_at : INT64_MAX;
		r[i].busy = r[i].up ? busy_of(l, v->t) : MD_BUSY_IDLE;
		up += r[i].up;
	}
	if (keep && up > keep && !in_order && !busy_known(l))
		return;
	qsort(r, n, sizeof(*r), by_worth);
	for (size_t i = 0; i < n; i++) {
		const struct view *v = face(r[i].s);
		if (!v || ID_EMPTY(v->t->node))
			continue;
		uintptr_t better = (uintptr_t)map_get(&on_node, v->t->node.s);
		r[i].on_node = (uint32_t)better;
		map_put(&on_node, v->t->node.s, (void *)(better + 1));
	}
	map_fini(&on_node);
	qsort(r, n, sizeof(*r), in_order ? by_number : by_worth);
	for (size_t i = keep; i < n; i++) {
		if (l->b->budget <= 0) {
			brain_dirty(l->b, l->m->id);
			return;
		}
		remove_slot(l, r[i].s);
	}
	busy_forget(l->b, l->m->id);
}

/* New slots get the lowest free numbers. l->slots is sorted by number. */
static void scale_up(struct look *l, size_t missing)
{
	size_t i = 0;
	for (uint64_t num = 1; missing; num++) {
		while (i < l->slots.len && l->slots.data[i].num < num)
			i++;
		if (i < l->slots.len && l->slots.data[i].num == num && l->slots.data[i].live)
			continue;
		if (l->b->budget <= 0) {
			brain_dirty(l->b, l->m->id);
			return;
		}
		struct slot fresh = { .num = num, .node = "" };
		bool wait = i < l->slots.len && l->slots.data[i].num == num && still_stopping(l, &l->slots.data[i]);
		slot_create(l, &fresh, wait ? MD_TASK_READY : MD_TASK_RUNNING, NULL);
		missing--;
	}
}

void replicated_decide(struct look *l)
{
	size_t want = (size_t)md_service_wanted(l->svc), n = 0;
	CLEAN_FREE struct rank *r = xcalloc(l->slots.len + 1, sizeof(*r));
	for (size_t i = 0; i < l->slots.len; i++) {
		struct slot *s = &l->slots.data[i];
		if (!s->num) /* from when the service was global */
			remove_slot(l, s);
		else if (s->live)
			r[n++].s = s;
	}
	if (n > want)
		scale_down(l, r, n, want);
	else
		busy_forget(l->b, l->m->id);
	update_count(l);
	for (size_t i = 0; i < l->slots.len; i++)
		if (l->slots.data[i].live)
			slot_decide(l, &l->slots.data[i]);
	if (n < want)
		scale_up(l, want - n);
	else if (n == want)
		rebalance_decide(l);
}

/* ---- global ---- */

static struct slot *slot_of_node(struct look *l, const char *node)
{
	size_t lo = 0, hi = l->slots.len; /* sorted: slots of nodes by id, then numbered ones */
	while (lo < hi) {
		size_t mid = (lo + hi) / 2;
		const struct slot *s = &l->slots.data[mid];
		int d = s->num ? 1 : strcmp(s->node, node);
		if (!d)
			return &l->slots.data[mid];
		if (d < 0)
			lo = mid + 1;
		else
			hi = mid;
	}
	return NULL;
}

bool node_takes(const struct look *l, const struct md_node *n)
{
	return n && n->status.state == MD_NODE_READY && md_node_available(n) == MD_AVAIL_ACTIVE &&
	       (l->match ? sched_matcher_ok(l->match, n) : sched_node_matches(&l->svc->spec.task, n));
}

static void leave_node(struct look *l, struct slot *s)
{
	for (size_t i = 0; i < s->n; i++)
		if (!s->v[i].deleted && md_task_wanted(s->v[i].t))
			view_set_desired(l, &s->v[i], MD_TASK_SHUTDOWN);
}

static void decide_node(struct look *l, struct slot *s)
{
	const struct md_node *n = sched_node(l->b->sched, s->node);
	if (lost_awaited(s->good) || lost_awaited(s->outdated) || lost_decide(l, s) == LOST_KEEP) {
		s->finished = l->mode == MD_MODE_GLOBAL; /* an update does not wait for the node; a job's run does */
	} else if (s->down || !node_keeps_tasks(n) || !sched_matcher_ok(l->match, n)) {
		leave_node(l, s);
		s->good = s->outdated = s->stranded = NULL;
		s->finished = true;
	} else if (node_takes(l, n) || s->good) {
		slot_decide(l, s);
	} else {
		s->finished = true; /* a paused node keeps its tasks and gets no new ones */
	}
}

/* Creates tasks on nodes without a slot, and counts them. job: also in slots whose tasks are all of earlier runs. */
static size_t new_nodes(struct look *l, bool job)
{
	size_t n_new = 0;
	for (size_t i = 0; i < sched_node_slots(l->b->sched); i++) {
		const struct md_node *n = sched_node_at(l->b->sched, i);
		const struct slot *s = n ? slot_of_node(l, n->meta.id) : NULL;
		if (!node_takes(l, n) || (s && (s->live || !job)))
			continue;
		if (l->b->budget <= 0) {
			brain_dirty(l->b, l->m->id);
			return n_new;
		}
		struct slot fresh = { .node = n->meta.id };
		slot_create(l, &fresh, s && still_stopping(l, s) ? MD_TASK_READY : MD_TASK_RUNNING, NULL);
		n_new++;
	}
	return n_new;
}

void global_decide(struct look *l)
{
	for (size_t i = 0; i < l->slots.len; i++)
		if (l->slots.data[i].num)
			remove_slot(l, &l->slots.data[i]);
	update_count(l);
	for (size_t i = 0; i < l->slots.len; i++)
		if (!l->slots.data[i].num)
			decide_node(l, &l->slots.data[i]);
	(void)new_nodes(l, false);
}

/* ---- jobs ---- */

static uint64_t iteration_of(const struct md_task *t)
{
	return t->job_iteration ? t->job_iteration->index : 0;
}

/* Does the newest task of the slot belong to the current run of the job? */
static bool this_run(const struct look *l, const struct slot *s)
{
	return s->last && iteration_of(s->last->t) == l->svc->job_status->iteration.index;
}

/* A changed template starts a new run, even if the API did not count one. */
static void check_iteration(struct look *l)
{
	const struct md_service *s = l->svc;
	bool stale = !s->job_status;
	for (size_t i = 0; i < l->views.len && !stale; i++) {
		if (l->views.data[i].deleted)
			continue;
		const struct md_task *t = l->views.data[i].t;
		stale = t->desired_state < MD_TASK_REMOVE && iteration_of(t) == s->job_status->iteration.index &&
		        !brain_task_current(l->b, s, t);
	}
	if (!stale)
		return;
	struct md_service *e = brain_edit_service(l->b, s->meta.id);
	md_job_renew(e, e->job_status ? e->job_status->iteration.index + 1 : 0, l->b->now, false);
	l->svc = e;
}

/* timed: earlier runs are kept as history, and one that still goes on ends by itself unless a new one has begun. */
static void drop_old_runs(struct look *l, bool timed)
{
	const struct md_job_status *j = l->svc->job_status;
	for (size_t i = 0; i < l->slots.len; i++) {
		struct slot *s = &l->slots.data[i];
		for (size_t k = 0; k < s->n; k++) {
			struct view *v = &s->v[k];
			if (v->deleted || iteration_of(v->t) == j->iteration.index)
				continue;
			if (!timed)
				view_set_desired(l, v, MD_TASK_REMOVE);
			else if (j->clock == MD_JOB_RUNS && md_task_wanted(v->t))
				view_set_desired(l, v, MD_TASK_SHUTDOWN);
		}
		s->live = s->live && (!s->last || this_run(l, s));
		if (!s->live)
			s->last = s->good = s->outdated = s->stranded = NULL;
	}
}

/* A node that returns may report a success when the task's successor exists already. That counts unless this one has run. */
static bool slot_complete(const struct slot *s)
{
	if (!s->last)
		return false;
	const struct md_task *last = s->last->t;
	bool waits = last->desired_state != MD_TASK_RUNNING && !last->status.container && !ended_by_itself(last);
	for (const struct view *v = s->v; waits && v < s->last; v++)
		if (!v->deleted && v->t->status.state == MD_TASK_COMPLETE && iteration_of(v->t) == iteration_of(last))
			return true;
	return last->status.state == MD_TASK_COMPLETE;
}

/* Is it unknown how the slot's task ended? Then the job does not repeat it. */
static bool slot_unknown(struct look *l, struct slot *s)
{
	struct view *v = s->last;
	if (!v)
		return false;
	if (md_task_wanted(v->t) && streq(v->t->status.message, ALONE_UNREPORTED) && v->node &&
	    v->node->status.state == MD_NODE_DOWN) {
		struct md_task *e = brain_edit_task(l->b, v->t->meta.id);
		alone_orphan(e, l->b->now);
		v->t = e;
		view_set_desired(l, v, MD_TASK_SHUTDOWN);
	}
	return v->t->status.state == MD_TASK_ORPHANED && !lost_with_node(v->t);
}

/* These two say whether the run still goes on. */
static bool replicated_job(struct look *l)
{
	const struct md_replicated_job *j = l->svc->spec.mode.replicated_job;
	uint64_t total = j->total_completions.set ? j->total_completions.v
	                 : j->max_concurrent.set  ? j->max_concurrent.v
	                                          : 1;
	uint64_t at_once = j->max_concurrent.set && j->max_concurrent.v ? j->max_concurrent.v : total;
	uint64_t taken = 0, active = 0;
	bool unknown = false; /* so are the completions that would have followed */
	for (size_t i = 0; i < l->slots.len; i++) {
		struct slot *s = &l->slots.data[i];
		if (!s->live)
			continue;
		taken++;
		if (slot_unknown(l, s)) {
			unknown = true;
			continue;
		}
		if (slot_complete(s)) {
			leave_node(l, s); /* stops other tasks of the slot */
			continue;
		}
		slot_decide(l, s); /* restarts it, or replaces it if its node is gone */
		active += !s->finished;
	}
	uint64_t room = at_once > active ? at_once - active : 0, left = total > taken && !unknown ? total - taken : 0;
	scale_up(l, (size_t)(room < left ? room : left));
	return active || (room && left);
}

static bool global_job(struct look *l)
{
	bool active = false;
	for (size_t i = 0; i < l->slots.len; i++) {
		struct slot *s = &l->slots.data[i];
		if (slot_complete(s) || slot_unknown(l, s)) {
			leave_node(l, s);
		} else if (s->live) {
			decide_node(l, s);
			active = active || !s->finished;
		}
	}
	return new_nodes(l, true) || active;
}

static bool any_wanted(const struct look *l)
{
	for (size_t i = 0; i < l->views.len; i++)
		if (!l->views.data[i].deleted && md_task_wanted(l->views.data[i].t))
			return true;
	return false;
}

void job_decide(struct look *l)
{
	struct md_cron c;
	bool timed = !md_cron_parse(&l->svc->spec.labels, &c, NULL) && c.timed, busy;
	check_iteration(l);
	drop_old_runs(l, timed);
	if (timed && l->svc->job_status->clock != MD_JOB_RUNS)
		busy = any_wanted(l);
	else if (l->mode == MD_MODE_REPLICATED_JOB)
		busy = replicated_job(l);
	else
		busy = global_job(l);
	if (timed)
		timed_decide(l, &c, busy);
}
