/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/services/slots.h"

#include "control/manager/allocator/lan.h"
#include "control/manager/orchestrator/placement/home.h"
#include "control/manager/orchestrator/placement/overlap.h"
#include "control/manager/orchestrator/services/last_replica.h"
#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/step/budget.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/orchestrator/tasks/leaving.h"
#include "control/manager/orchestrator/tasks/lost.h"
#include "control/manager/orchestrator/tasks/members.h"
#include "control/manager/orchestrator/tasks/pods.h"
#include "control/manager/orchestrator/tasks/restart.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/manager/orchestrator/updates/updater.h"
#include "control/model/objects/cluster.h"
#include "control/manager/orchestrator/services/retire.h"

/* ---- the tasks of a service, sorted into slots ---- */

static int by_slot(const void *x, const void *y)
{
	const struct view *a = x, *b = y;
	if (a->t->slot != b->t->slot)
		return a->t->slot < b->t->slot ? -1 : 1;
	int d = a->t->slot ? 0 : strcmp(a->t->node.s, b->t->node.s);
	if (d)
		return d;
	return a->order < b->order ? -1 : a->order > b->order;
}

void reconcile_init(struct reconcile *rec, struct orch *orch, struct service_state *m, const struct md_service *svc,
                    const char *id)
{
	*rec = (struct reconcile){ .orch = orch, .m = m, .svc = svc, .wake = NEVER };
	if (svc)
		rec->mode = md_service_mode_of(&svc->spec);
	/*
	 * From the store, without the changes of this transaction. That is enough: a step checks a service before it
	 * changes any of its tasks, and changes by the dispatcher in the same transaction arrive as events.
	 */
	struct store_list tasks = store_tasks_of_service(orch->s, id);
	rec->one_version = true;
	bool sorted = true;
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		struct view v = { .t = t, .order = i };
		if (svc && task_is(orch, svc, t, TASK_HIDDEN))
			continue;
		sorted = sorted && (!rec->views.len || by_slot(&rec->views.data[rec->views.len - 1], &v) < 0);
		v.node = ID_EMPTY(t->node) ? NULL : sched_node(orch->sched, t->node.s);
		rec->one_version = rec->one_version && svc && t->spec_version.index == svc->spec_version.index;
		vec_push(&rec->views, v);
	}
	if (!sorted)
		qsort(rec->views.data, rec->views.len, sizeof(struct view), by_slot);
	for (size_t i = 0, j; i < rec->views.len; i = j) {
		for (j = i + 1; j < rec->views.len && md_task_same_slot(rec->views.data[i].t, rec->views.data[j].t);
		     j++)
			;
		const struct md_task *t = rec->views.data[i].t;
		struct slot s = {
			.v = &rec->views.data[i], .n = j - i, .num = t->slot, .node = t->slot ? "" : t->node.s
		};
		vec_push(&rec->slots, s);
	}
}

void reconcile_fini(struct reconcile *rec)
{
	vec_fini(&rec->views);
	vec_fini(&rec->slots);
	sched_matcher_free(rec->match);
	free(rec->waits);
}

/* ---- changes to tasks ---- */

static void view_delete(struct reconcile *rec, struct view *v)
{
	orch_delete_task(rec->orch, v->t->meta.id);
	v->deleted = true;
}

void slot_create(struct reconcile *rec, struct slot *s, int desired, const struct md_task *replaced)
{
	/* Each further task in a run of a job is an attempt, whatever has ended the one before. */
	if (!replaced && s->last && s->last->t->job_iteration)
		replaced = s->last->t;
	if (replaced)
		restart_note(rec, s, replaced);
	if (desired == MD_TASK_RUNNING && (!pod_may_start(rec->orch, rec->svc, s) || member_in_use(rec, s, NULL)))
		desired = MD_TASK_READY;
	home_inherit(rec, s, orch_new_task(rec->orch, rec->svc, s->num, s->node, desired));
	rec->created = true;
}

/* ---- sorting ---- */

/* Has the task ended, or will it never run: not assigned and not wanted, or its node is gone? */
static bool over(const struct view *v)
{
	if (md_task_ended(v->t))
		return true;
	if (v->t->status.state < MD_TASK_ASSIGNED)
		return v->t->desired_state > MD_TASK_RUNNING;
	return !v->node;
}

static void retire_dead(struct reconcile *rec, struct slot *s, struct view *v)
{
	const struct md_task *t = v->t;
	update_saw_end(rec, s, t);
	/*
	 * A task that waits for its restart delay may end before it should run, for example without its image. It is
	 * replaced only when the delay is over, or the spec has changed.
	 */
	if (t->desired_state < MD_TASK_RUNNING && orch_task_current(rec->orch, rec->svc, t)) {
		int64_t at = restart_time(rec, s, v);
		if (at > rec->orch->now) {
			wake_at(rec, at);
			return;
		}
	}
	/* Its machine has stopped it without a word of the leader. */
	if (t->status.state == MD_TASK_SHUTDOWN)
		orch_edit_task(rec->orch, t->meta.id)->stays = true;
	bool completes = t->status.state == MD_TASK_COMPLETE && rec->mode >= MD_MODE_REPLICATED_JOB;
	view_force(rec, v, MD_STOP_SPARE, completes ? MD_TASK_COMPLETE : MD_TASK_SHUTDOWN);
}

/* Of two tasks of the same kind, the one that is ready, else the one that is up, else the older one. */
static struct view *better(struct view *a, struct view *b)
{
	if (!a || (!task_ready(a->t) && task_ready(b->t)))
		return b;
	return !task_up(a->t) && task_up(b->t) ? b : a;
}

/* A successor on a lost node says nothing about the task that it was to replace. */
static void file_stranded(struct slot *s, struct view *v, bool down)
{
	s->stranded = better(s->stranded, v);
	if (s->stranded == v)
		s->down = down;
}

static void file_wanted(struct reconcile *rec, struct slot *s, struct view *v)
{
	const struct md_task *t = v->t;
	const struct md_node *n = v->node;
	bool placed = !ID_EMPTY(t->node);
	bool current = orch_task_current(rec->orch, rec->svc, t);
	bool drained =
		n && md_node_available(n) == MD_AVAIL_DRAIN && !task_is(rec->orch, rec->svc, t, TASK_OUTLASTS_DRAIN);
	bool cut_off = n && t->status.state >= MD_TASK_ASSIGNED &&
	               sched_cannot_serve(rec->orch->sched, n, t, &rec->svc->spec.labels);
	if (placed && (v->lost || cut_off || drained || task_is(rec->orch, rec->svc, t, TASK_MISPLACED) ||
	               (current && !sched_matcher_ok(rec->match, n)))) {
		file_stranded(s, v, v->lost || cut_off);
	} else if (current && placed && t->replacement) {
		file_stranded(s, v, false);
		s->moving = true;
	} else if (!current) {
		s->outdated = better(s->outdated, v);
	} else {
		s->good = better(s->good, v);
	}
}

static bool slot_sort_out(struct reconcile *rec, struct slot *s)
{
	for (size_t i = 0; i < s->n; i++) {
		struct view *v = &s->v[i];
		if (budget_defers(rec->orch, rec->m->id))
			return false;
		if (v->t->desired_state <= MD_TASK_RUNNING && md_task_ended(v->t))
			retire_dead(rec, s, v);
		/* After the clock was set back, the wait for a task that stops begins again (release_time). */
		if (v->t->desired_state > MD_TASK_RUNNING && !over(v) && v->t->meta.updated_at > rec->orch->now) {
			struct md_task *e = orch_edit_task(rec->orch, v->t->meta.id);
			e->meta.updated_at = rec->orch->now;
			v->t = e;
		}
		/* Tasks of removed nodes, and tasks to be removed, are not kept as history. */
		bool lost = v->t->status.state >= MD_TASK_ASSIGNED && !md_task_ended(v->t) && over(v) &&
		            !lost_keep_history(rec, s, v);
		bool unborn = v->t->status.state < MD_TASK_ASSIGNED && over(v);
		if (lost || unborn || (v->t->desired_state >= MD_TASK_REMOVE && over(v))) {
			s->live = s->live || v->t->desired_state < MD_TASK_REMOVE;
			view_delete(rec, v);
			continue;
		}
		if (v->t->desired_state < MD_TASK_REMOVE) {
			s->live = true;
			s->last = v;
		}
		if (md_task_wanted(v->t))
			file_wanted(rec, s, v);
	}
	return true;
}

bool slots_sort_out(struct reconcile *rec)
{
	rec->match = sched_matcher_new(&rec->svc->spec.task);
	lost_mark(rec);
	for (size_t i = 0; i < rec->slots.len; i++)
		if (!slot_sort_out(rec, &rec->slots.data[i]))
			return false;
	return true;
}

/* ---- decisions ---- */

bool still_stopping(const struct slot *s)
{
	for (size_t i = 0; i < s->n; i++) {
		const struct md_task *t = s->v[i].t;
		if (s->v[i].deleted || md_task_ended(t) || t->desired_state <= MD_TASK_RUNNING ||
		    (t->desired_state >= MD_TASK_REMOVE && !s->v[i].held))
			continue;
		if (s->v[i].node && !s->v[i].lost)
			return true;
	}
	return false;
}

/* The old task that keeps running until its successor is up, or NULL. */
static struct view *elder(const struct slot *s)
{
	struct view *stays = s->down ? NULL : s->stranded;
	if (s->outdated && stays)
		return better(s->outdated, stays);
	return s->outdated ? s->outdated : stays;
}

/* The task that a user wants replaced (replace.h), or NULL. */
static struct view *restarted(const struct slot *s)
{
	bool restarts = s->moving && !s->down && s->stranded->t->replacement == MD_REPLACEMENT_RESTART;
	return restarts ? s->stranded : NULL;
}

/* With stop-first: the old task that keeps running until its successor is prepared, or NULL. */
static struct view *predecessor(const struct reconcile *rec, const struct slot *s)
{
	struct view *old = s->outdated ?: restarted(s);
	if (!old && last_replica_stays(rec, s))
		old = s->stranded;
	return old && task_started(old->t) ? old : NULL;
}

static bool start_first(const struct reconcile *rec, const struct slot *s)
{
	if (last_replica_is_given_up(rec, s))
		return false;
	if (update_overlaps(rec, s))
		return true;
	if (s->moving)
		return !restarted(s) && !service_is(rec->svc, SERVICE_ONE_WRITER) &&
		       !leaving_runs_alone(rec, s->stranded->t);
	if (leaving_task(s))
		return leaving_overlaps(rec, s);
	return last_replica_overlaps(rec, s);
}

/* The slot has no wanted task. */
static void decide_empty(struct reconcile *rec, struct slot *s)
{
	const struct md_task *last = s->last ? s->last->t : NULL;
	if (last && last->desired_state <= MD_TASK_RUNNING)
		return; /* ended before it should run; see retire_dead */
	if (s->wakes) {
		slot_create(rec, s, s->wakes, NULL);
		return;
	}
	if (lost_ends_slot(rec, s)) {
		s->finished = true;
		return;
	}
	if (last && md_task_has_result(last) && orch_task_current(rec->orch, rec->svc, last)) {
		if (!update_retries(rec, s) && !restart_allowed(rec, s)) {
			s->finished = s->given_up = true;
			return;
		}
		slot_create(rec, s, MD_TASK_READY, last);
		return;
	}
	slot_create(rec, s, still_stopping(s) ? MD_TASK_READY : MD_TASK_RUNNING, NULL);
}

/*
 * Gives the slot's task a successor. first: the old one stays until the new one is up; otherwise an outdated one stays
 * until the new one is prepared. If an earlier successor has failed, the restart policy decides about the next.
 * Returns false if an old task has to wait for its stop.
 */
static bool replace(struct reconcile *rec, struct slot *s, bool first)
{
	struct view *stays = first ? elder(s) : predecessor(rec, s);
	if (!retire_others(rec, s, stays, NULL))
		return false;
	if (!first && !stays) {
		slot_create(rec, s, still_stopping(s) ? MD_TASK_READY : MD_TASK_RUNNING, NULL);
		return true;
	}
	const struct md_task *last = s->last ? s->last->t : NULL;
	if (last && md_task_ended(last) && last->desired_state <= MD_TASK_RUNNING)
		return true; /* ended before it should run; see retire_dead */
	/* An update that is resumed gets a new attempt, whatever the restart policy says. */
	bool again = last && md_task_has_result(last) && orch_task_current(rec->orch, rec->svc, last) &&
	             (s->failed || !rec->updating);
	if (again && !restart_allowed(rec, s)) {
		s->finished = s->given_up = true;
		return true;
	}
	slot_create(rec, s, again || !first ? MD_TASK_READY : MD_TASK_RUNNING, again ? last : NULL);
	return true;
}

/* With stop-first the old task stops when the successor's node has the image and has checked the mounts. */
static void hand_over(struct reconcile *rec, struct slot *s, struct view *old)
{
	const struct md_task *t = s->good->t;
	bool leaves_node = old != s->outdated && old != restarted(s);
	if (rec->paused && !leaves_node) {
		(void)retire_others(rec, s, old, NULL);
		return;
	}
	if (!retire_others(rec, s, s->good, old))
		return;

	int64_t at = restart_time(rec, s, s->good);
	if (at > rec->orch->now)
		wake_at(rec, at);
	bool prepared = t->status.state >= MD_TASK_READY || overlap_lacks_address(rec->orch, t, old->t);
	bool served = task_up(old->t);
	struct stop stop = retire_question(rec, s, old);
	stop.pace = rec->updating && !leaves_node ? &rec->pace : NULL;

	bool stops = prepared && at <= rec->orch->now && !(leaves_node && last_replica_awaited(rec, s));
	const struct verdict verdict = stops ? view_stop(rec, old, stop, MD_TASK_SHUTDOWN) : view_ask(rec, old, stop);
	if (stops && served && !verdict.reason)
		slot_enter(rec, s, SLOT_REPLACING);
	/* This slot makes room in the update for the one that it waits for. */
	if (old == s->outdated && retire_awaits_own_task(rec, &verdict))
		view_force(rec, s->good, MD_STOP_SPARE, MD_TASK_SHUTDOWN);
}

static void let_run(struct reconcile *rec, struct view *v)
{
	struct md_task *t = view_edit(rec, v);
	t->desired_state = MD_TASK_RUNNING;
	t->meta.updated_at = rec->orch->now;
	sched_task_put(rec->orch->sched, t);
	member_follow(rec->orch, t);
}

static void decide_good(struct reconcile *rec, struct slot *s)
{
	const struct md_task *t = s->good->t;
	bool first = start_first(rec, s) && !t->no_room, waits = t->desired_state < MD_TASK_RUNNING;
	if (waits && !first && predecessor(rec, s)) {
		hand_over(rec, s, predecessor(rec, s));
		return;
	}
	bool moves = s->moving || leaving_task(s) || last_replica_stays(rec, s);
	bool takes_over = task_up(t) && (!moves || pod_is_up(rec->orch, t));
	if (!retire_others(rec, s, s->good, first ? elder(s) : NULL))
		return;
	if (first && takes_over && elder(s))
		(void)view_stop(rec, elder(s), retire_question(rec, s, elder(s)), MD_TASK_SHUTDOWN);
	member_explain_wait(rec, s->good);
	if (!waits || alloc_lan_shared(rec->orch->alloc, t) || member_in_use(rec, s, t))
		return;
	int64_t at = release_time(rec, s, s->good);
	if (at > rec->orch->now)
		wake_at(rec, at);
	/* If it may not start, a step follows when the others of its pod run, or when it is blocked no more. */
	else if (pod_may_start(rec->orch, rec->svc, s) && !task_is(rec->orch, rec->svc, t, TASK_BLOCKED))
		let_run(rec, s->good);
}

/* May the old task get a successor, for which it will stop? pace may be NULL. */
static bool may_begin(struct reconcile *rec, struct slot *s, struct view *old, const struct pace *pace)
{
	struct stop stop = retire_question(rec, s, old);
	stop.planned = true;
	stop.overlaps = start_first(rec, s);
	stop.pace = pace;
	return !view_ask(rec, old, stop).reason;
}

static void decide_outdated(struct reconcile *rec, struct slot *s)
{
	if (lost_awaited(s->outdated))
		return; /* its node cannot stop it */
	/* A task that should not run yet serves nobody, so the update's limit does not apply. */
	bool idle = s->outdated->t->desired_state < MD_TASK_RUNNING;
	/* The update has tolerated a failure here and gone on, so further attempts do not count for its limit. */
	bool again = rec->updating && s->failed;
	bool serves = task_up(s->outdated->t);
	bool has_turn = idle || again || update_fills_vacant(rec);
	if (serves)
		has_turn = rec->updating && may_begin(rec, s, s->outdated, again ? NULL : &rec->pace);
	if (!has_turn) {
		/* If an earlier update left several tasks, one is enough. */
		(void)retire_others(rec, s, elder(s), NULL);
		return;
	}

	bool first = start_first(rec, s);
	if (!replace(rec, s, first) || again)
		return;
	if (serves)
		slot_enter(rec, s, first ? SLOT_OVERLAPPING : SLOT_PREPARING);
	else
		slot_enter(rec, s, SLOT_REPLACING);
}

static void decide_stranded(struct reconcile *rec, struct slot *s)
{
	switch (lost_decide(rec, s)) {
	case LOST_KEEP:
		s->finished = rec->mode < MD_MODE_REPLICATED_JOB; /* a job's run goes on */
		return;
	case LOST_STOP:
		(void)retire_others(rec, s, NULL, NULL);
		s->finished = true;
		return;
	case LOST_REPLACE:
		break;
	}
	if (s->down) {
		if (s->stranded->t->desired_state == MD_TASK_RUNNING &&
		    orch_task_current(rec->orch, rec->svc, s->stranded->t))
			restart_note(rec, s, s->stranded->t);
		lost_tell_pod(rec);
	}
	if (may_begin(rec, s, s->stranded, NULL))
		(void)replace(rec, s, start_first(rec, s) && !s->down);
}

void slot_decide(struct reconcile *rec, struct slot *s)
{
	if (rec->orch->budget < SLOT_BUDGET) {
		orch_dirty(rec->orch, rec->m->id);
		return;
	}
	if (leaving_holds(rec, s) || lost_holds(rec, s))
		return;
	if (s->good)
		decide_good(rec, s);
	else if (s->outdated)
		decide_outdated(rec, s);
	else if (s->stranded)
		decide_stranded(rec, s);
	else
		decide_empty(rec, s);
	last_replica_explain_wait(rec, s);
}

/* ---- history ---- */

/* The restart delay of a task that waits follows from how the one before it ended. */
static bool times_restart(const struct slot *s, const struct view *v)
{
	if (!s->last || s->last->t->desired_state != MD_TASK_READY || !md_task_has_result(v->t))
		return false;
	const struct view *next = v + 1;
	while (next < s->last && next->deleted)
		next++;
	return next == s->last;
}

static void reap_slot(struct reconcile *rec, struct slot *s, size_t keep)
{
	size_t have = 0;
	for (size_t i = 0; i < s->n; i++)
		have += !s->v[i].deleted;
	/* A new leader counts a job's attempts in the history. */
	uint64_t attempts = s->last && s->last->t->job_iteration ? restart_attempts(s->last->t) : 0;
	if (attempts && attempts >= keep)
		keep = attempts < have ? (size_t)attempts + 1 : have;
	for (size_t i = 0; i < s->n && have > keep; i++) {
		struct view *v = &s->v[i];
		/* The newest task stays: the restart policy depends on how it ended. */
		if (v->deleted || v == s->last || v->t->desired_state <= MD_TASK_RUNNING || !over(v) || v->kept ||
		    times_restart(s, v))
			continue;
		view_delete(rec, v);
		have--;
	}
}

void reap_history(struct reconcile *rec)
{
	const struct md_cluster *c = store_cluster(rec->orch->s);
	struct opt_i64 limit = c ? c->spec.orchestration.task_history : (struct opt_i64){ 0 };
	int64_t keep = limit.set ? limit.v : 5;
	if (keep < 0)
		return;
	for (size_t i = 0; i < rec->slots.len && rec->orch->budget > 0; i++)
		if (rec->slots.data[i].n > (size_t)keep)
			reap_slot(rec, &rec->slots.data[i], (size_t)keep);
}
