/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/services/modes.h"

#include "control/manager/orchestrator/services/busy.h"
#include "control/manager/orchestrator/services/rebalance.h"
#include "control/manager/orchestrator/services/timed.h"
#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/step/budget.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/orchestrator/tasks/leaving.h"
#include "control/manager/orchestrator/tasks/lost.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/manager/orchestrator/updates/updater.h"
#include "control/manager/swarm/recovery.h"
#include "control/model/labels/pod.h"
#include "control/manager/orchestrator/services/retire.h"
#include "control/model/labels/slots.h"
#include "control/model/labels/stateful.h"

/* ---- replicated ---- */

struct rank {
	struct slot *s;
	bool home; /* its task has the service's data */
	bool held; /* its task must not run twice, and would run on if it were removed */
	enum serving serving;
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
	if (a->held != b->held)
		return a->held ? -1 : 1;
	/* A stall may be a long request, whose client still waits. */
	bool both_serve = a->serving >= SERVING_STALLED && b->serving >= SERVING_STALLED;
	if (a->serving != b->serving && !(both_serve && a->busy != b->busy))
		return a->serving > b->serving ? -1 : 1;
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

/* A slot whose task has to wait stays as a surplus. first may be NULL. */
static void remove_slot(struct reconcile *rec, struct slot *s, enum md_stop_cause cause, const struct md_task *first)
{
	if (budget_defers(rec->orch, rec->m->id)) {
		s->surplus = true;
		return;
	}

	const struct stop stop = { cause, .first = first };
	for (struct view *v = s->v; v < s->v + s->n; v++)
		if (!v->deleted && task_started(v->t) && view_ask(rec, v, stop).reason)
			s->surplus = true;
	if (s->surplus)
		return;

	for (size_t i = 0; i < s->n; i++)
		(void)view_stop(rec, &s->v[i], stop, MD_TASK_REMOVE);
	s->live = false;
	s->last = s->good = s->outdated = s->stranded = NULL;
}

/* Removes the n slots; members from the highest on. Returns false if the step has no room for all. */
static bool remove_slots(struct reconcile *rec, const struct rank *r, size_t n)
{
	const struct md_task *first = NULL;
	for (size_t i = 0; i < n; i++)
		if (face(r[i].s) && gate_goes_first(rec->orch->s, face(r[i].s)->t))
			first = face(r[i].s)->t;

	bool members = md_is_stateful(&rec->svc->spec.labels);
	for (size_t i = 0; i < n; i++) {
		if (budget_defers(rec->orch, rec->m->id))
			return false;
		remove_slot(rec, r[members ? n - 1 - i : i].s, MD_STOP_SCALE, first);
	}
	return true;
}

/*
 * Keeps the slot with the service's data first, then those whose tasks cannot be stopped, then those that serve best,
 * then those at work, then those on nodes with few tasks of the service, then the oldest.
 */
static void scale_down(struct reconcile *rec, struct rank *r, size_t n, size_t keep)
{
	struct map on_node = { 0 };
	size_t up = 0;
	/* The members of a pod must keep the same slots. */
	bool in_order = md_pod_name(&rec->svc->spec.labels) || service_is(rec->svc, SERVICE_NUMBERED);
	for (size_t i = 0; i < n; i++) {
		const struct view *v = face(r[i].s);
		r[i].serving = v && task_availability(rec->orch->s, v->t).present ? task_serving(v->t) : SERVING_NOT;
		r[i].home = v && task_is(rec->orch, rec->svc, v->t, TASK_HAS_DATA);
		r[i].held =
			v && v->held && md_node_answers(store_get(rec->orch->s, STORE_NODE, v->t->node.s) ?: v->node);
		r[i].since = v ? v->t->meta.created_at : INT64_MAX;
		r[i].busy = r[i].serving ? busy_of(rec, v->t) : MD_BUSY_IDLE;
		up += r[i].serving > SERVING_EJECTED;
	}
	if (keep && up > keep && !in_order && !busy_known(rec))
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
	if (remove_slots(rec, r + keep, n - keep))
		busy_forget(rec->orch, rec->m->id);
}

/* New slots get the lowest free numbers. rec->slots is sorted by number. */
static void scale_up(struct reconcile *rec, size_t missing)
{
	size_t i = 0;
	for (uint64_t num = 1; missing; num++) {
		while (i < rec->slots.len && rec->slots.data[i].num < num)
			i++;
		if (i < rec->slots.len && rec->slots.data[i].num == num && rec->slots.data[i].live)
			continue;
		if (md_slot_is_skipped(&rec->svc->spec.labels, num))
			continue;
		if (budget_defers(rec->orch, rec->m->id))
			return;
		struct slot fresh = { .num = num, .node = "" };
		bool wait = i < rec->slots.len && rec->slots.data[i].num == num && still_stopping(&rec->slots.data[i]);
		slot_create(rec, &fresh, wait ? MD_TASK_READY : MD_TASK_RUNNING, NULL);
		missing--;
	}
}

void replicated_decide(struct reconcile *rec)
{
	size_t want = (size_t)md_service_wanted(rec->svc), n = 0;
	CLEAN_FREE struct rank *r = xcalloc(rec->slots.len + 1, sizeof(*r));
	for (size_t i = 0; i < rec->slots.len; i++) {
		struct slot *s = &rec->slots.data[i];
		if (!s->num) /* from when the service was global */
			remove_slot(rec, s, MD_STOP_REMOVED, NULL);
		else if (s->live && md_slot_is_skipped(&rec->svc->spec.labels, s->num))
			remove_slot(rec, s, MD_STOP_SCALE, NULL);
		else if (s->live)
			r[n++].s = s;
	}
	if (n > want)
		scale_down(rec, r, n, want);
	else
		busy_forget(rec->orch, rec->m->id);
	update_count(rec);
	retire_find_first(rec);
	for (size_t i = 0; i < rec->slots.len; i++)
		if (rec->slots.data[i].live && !rec->slots.data[i].surplus)
			slot_decide(rec, &rec->slots.data[i]);
	if (n < want)
		scale_up(rec, want - n);
	else if (n == want)
		rebalance_decide(rec);
}

/* ---- global ---- */

static struct slot *slot_of_node(struct reconcile *rec, const char *node)
{
	size_t lo = 0, hi = rec->slots.len; /* sorted: slots of nodes by id, then numbered ones */
	while (lo < hi) {
		size_t mid = (lo + hi) / 2;
		const struct slot *s = &rec->slots.data[mid];
		int d = s->num ? 1 : strcmp(s->node, node);
		if (!d)
			return &rec->slots.data[mid];
		if (d < 0)
			lo = mid + 1;
		else
			hi = mid;
	}
	return NULL;
}

static void decide_node(struct reconcile *rec, struct slot *s)
{
	if (budget_defers(rec->orch, rec->m->id))
		return;

	const struct md_node *n = sched_node(rec->orch->sched, s->node);
	if (lost_awaited(s->good) || lost_awaited(s->outdated) || lost_decide(rec, s) == LOST_KEEP ||
	    leaving_holds(rec, s)) {
		s->finished = rec->mode == MD_MODE_GLOBAL; /* an update does not wait for the node; a job's run does */
	} else if (s->down || !node_keeps_tasks(n) || !sched_matcher_ok(rec->match, n)) {
		if (retire_others(rec, s, NULL, NULL))
			s->good = s->outdated = s->stranded = NULL;
		s->finished = true;
	} else if (node_takes(rec, n) || s->good) {
		slot_decide(rec, s);
	} else {
		s->finished = true; /* a paused node keeps its tasks and gets no new ones */
	}
}

/* Creates tasks on nodes without a slot, and counts them. job: also in slots whose tasks are all of earlier runs. */
static size_t new_nodes(struct reconcile *rec, bool job)
{
	size_t n_new = 0;
	for (size_t i = 0; i < sched_node_slots(rec->orch->sched); i++) {
		const struct md_node *n = sched_node_at(rec->orch->sched, i);
		const struct slot *s = n ? slot_of_node(rec, n->meta.id) : NULL;
		if (!node_takes(rec, n) || (s && (s->live || !job)))
			continue;
		if (budget_defers(rec->orch, rec->m->id))
			return n_new;
		struct slot fresh = { .node = n->meta.id };
		slot_create(rec, &fresh, s && still_stopping(s) ? MD_TASK_READY : MD_TASK_RUNNING, NULL);
		n_new++;
	}
	return n_new;
}

void global_decide(struct reconcile *rec)
{
	for (size_t i = 0; i < rec->slots.len; i++)
		if (rec->slots.data[i].num)
			remove_slot(rec, &rec->slots.data[i], MD_STOP_REMOVED, NULL);
	update_count(rec);
	retire_find_first(rec);
	for (size_t i = 0; i < rec->slots.len; i++)
		if (!rec->slots.data[i].num)
			decide_node(rec, &rec->slots.data[i]);
	(void)new_nodes(rec, false);
}

/* ---- jobs ---- */

static uint64_t iteration_of(const struct md_task *t)
{
	return t->job_iteration ? t->job_iteration->index : 0;
}

/* Does the newest task of the slot belong to the current run of the job? */
static bool this_run(const struct reconcile *rec, const struct slot *s)
{
	return s->last && iteration_of(s->last->t) == rec->svc->job_status->iteration.index;
}

/* A changed template starts a new run, even if the API did not count one. */
static void check_iteration(struct reconcile *rec)
{
	const struct md_service *s = rec->svc;
	bool stale = !s->job_status;
	for (size_t i = 0; i < rec->views.len && !stale; i++) {
		if (rec->views.data[i].deleted)
			continue;
		const struct md_task *t = rec->views.data[i].t;
		stale = t->desired_state < MD_TASK_REMOVE && iteration_of(t) == s->job_status->iteration.index &&
		        !orch_task_current(rec->orch, s, t);
	}
	if (!stale)
		return;
	struct md_service *e = orch_edit_service(rec->orch, s->meta.id);
	md_job_renew(e, e->job_status ? e->job_status->iteration.index + 1 : 0, rec->orch->now, false);
	rec->svc = e;
}

/*
 * timed: earlier runs are kept as history, and one that still goes on ends by itself unless a new one has begun.
 * Returns false if the step has no room for all.
 */
static bool drop_old_runs(struct reconcile *rec, bool timed)
{
	const struct md_job_status *j = rec->svc->job_status;
	for (size_t i = 0; i < rec->slots.len; i++) {
		struct slot *s = &rec->slots.data[i];
		for (size_t k = 0; k < s->n; k++) {
			struct view *v = &s->v[k];
			if (v->deleted || iteration_of(v->t) == j->iteration.index)
				continue;
			if (budget_defers(rec->orch, rec->m->id))
				return false;
			if (!timed)
				view_force(rec, v, MD_STOP_JOB, MD_TASK_REMOVE);
			else if (j->clock == MD_JOB_RUNS && md_task_wanted(v->t))
				view_force(rec, v, MD_STOP_JOB, MD_TASK_SHUTDOWN);
		}
		s->live = s->live && (!s->last || this_run(rec, s));
		if (!s->live)
			s->last = s->good = s->outdated = s->stranded = NULL;
	}
	return true;
}

/* A node that returns may report a success when the task has a successor already. One that runs is not interrupted. */
static bool slot_complete(struct reconcile *rec, struct slot *s)
{
	struct view *success = NULL;
	for (struct view *v = s->v; s->last && v <= s->last; v++)
		if (!v->deleted && v->t->status.state == MD_TASK_COMPLETE &&
		    iteration_of(v->t) == iteration_of(s->last->t))
			success = v;
	if (!success)
		return false;

	success->kept = true;
	if (s->last->t->desired_state != MD_TASK_RUNNING || md_task_ended(s->last->t))
		return true;
	return s->last == s->stranded && lost_decide(rec, s) != LOST_KEEP;
}

/* Is it unknown how the slot's task ended? Then the job does not repeat it. */
static bool slot_unknown(struct reconcile *rec, struct slot *s)
{
	struct view *v = s->last;
	if (!v)
		return false;
	if (md_task_wanted(v->t) && alone_awaits_report(v->t) && v->node && v->node->status.state == MD_NODE_DOWN) {
		struct md_task *e = orch_edit_task(rec->orch, v->t->meta.id);
		alone_orphan(e, rec->orch->now);
		v->t = e;
		view_force(rec, v, MD_STOP_JOB, MD_TASK_SHUTDOWN);
	}
	return v->t->status.state == MD_TASK_ORPHANED && !lost_with_node(v->t);
}

/* These two say whether the run still goes on. */
static bool replicated_job(struct reconcile *rec)
{
	const struct md_replicated_job *j = rec->svc->spec.mode.replicated_job;
	uint64_t total = j->total_completions.set ? j->total_completions.v
	                 : j->max_concurrent.set  ? j->max_concurrent.v
	                                          : 1;
	uint64_t at_once = j->max_concurrent.set && j->max_concurrent.v ? j->max_concurrent.v : total;
	uint64_t taken = 0, active = 0;
	bool unknown = false; /* so are the completions that would have followed */
	for (size_t i = 0; i < rec->slots.len; i++) {
		struct slot *s = &rec->slots.data[i];
		if (!s->live)
			continue;
		if (budget_defers(rec->orch, rec->m->id))
			return true;
		taken++;
		if (slot_unknown(rec, s)) {
			unknown = true;
			continue;
		}
		if (slot_complete(rec, s)) {
			(void)retire_others(rec, s, NULL, NULL); /* stops other tasks of the slot */
			continue;
		}
		slot_decide(rec, s); /* restarts it, or replaces it if its node is gone */
		active += !s->finished;
	}
	uint64_t room = at_once > active ? at_once - active : 0, left = total > taken && !unknown ? total - taken : 0;
	scale_up(rec, (size_t)(room < left ? room : left));
	return active || (room && left);
}

static bool global_job(struct reconcile *rec)
{
	bool active = false;
	for (size_t i = 0; i < rec->slots.len; i++) {
		struct slot *s = &rec->slots.data[i];
		if (budget_defers(rec->orch, rec->m->id))
			return true;
		if (slot_complete(rec, s) || slot_unknown(rec, s)) {
			(void)retire_others(rec, s, NULL, NULL);
		} else if (s->live) {
			decide_node(rec, s);
			active = active || !s->finished;
		}
	}
	return new_nodes(rec, true) || active;
}

static bool any_wanted(const struct reconcile *rec)
{
	for (size_t i = 0; i < rec->views.len; i++)
		if (!rec->views.data[i].deleted && md_task_wanted(rec->views.data[i].t))
			return true;
	return false;
}

/* Has its node been told to run it? Then its program may have begun, whatever the node has reported so far. */
static bool is_under_way(const struct md_task *t)
{
	return md_task_wanted(t) && t->desired_state == MD_TASK_RUNNING && t->status.state >= MD_TASK_ASSIGNED;
}

/* Has the run begun, and has none of its tasks failed, been stopped or lost its node? */
static bool run_is_sound(const struct reconcile *rec)
{
	bool begun = false;
	for (size_t i = 0; i < rec->slots.len; i++) {
		const struct slot *s = &rec->slots.data[i];
		if (!s->last)
			continue;
		bool complete = s->last->t->status.state == MD_TASK_COMPLETE;
		if (!complete && (s->last != s->good || s->last->t->desired_state != MD_TASK_RUNNING))
			return false;
		begun |= complete || is_under_way(s->last->t);
	}
	return begun;
}

/* Creates no task, and stops those that have not begun. */
static void wind_down(struct reconcile *rec)
{
	for (size_t i = 0; i < rec->slots.len && !budget_defers(rec->orch, rec->m->id); i++) {
		struct slot *s = &rec->slots.data[i];
		bool stays = s->good ? is_under_way(s->good->t)
		                     : lost_awaited(s->stranded) || lost_decide(rec, s) == LOST_KEEP;
		if (!stays)
			(void)retire_others(rec, s, NULL, NULL);
	}
}

void job_decide(struct reconcile *rec)
{
	struct md_cron c;
	bool timed = !md_cron_parse(&rec->svc->spec.labels, &c, NULL) && c.timed, busy;
	check_iteration(rec);
	if (!drop_old_runs(rec, timed))
		return;
	if (rec->svc->job_status->clock == MD_JOB_CANCELLED && !run_is_sound(rec)) {
		wind_down(rec);
		return;
	}
	if (timed && rec->svc->job_status->clock != MD_JOB_RUNS)
		busy = any_wanted(rec);
	else if (rec->mode == MD_MODE_REPLICATED_JOB)
		busy = replicated_job(rec);
	else
		busy = global_job(rec);
	if (timed)
		timed_decide(rec, &c, busy);
}
