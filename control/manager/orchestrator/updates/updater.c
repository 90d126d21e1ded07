/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/updates/updater.h"

#include <sys/param.h>

#include "control/manager/exposure/protections.h"
#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/orchestrator/tasks/lost.h"
#include "control/manager/orchestrator/tasks/restart.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/manager/orchestrator/updates/readiness.h"
#include "control/model/labels/stateful.h"
#include "control/model/stacks/history.h"

#define UNREACHED_NS (30 * NS_PER_SEC) /* or what the service allows for a start, if that is longer */
#define JUST_FAILED_NS (600 * NS_PER_SEC)
#define ENDED "failure or early termination of task %s"

static struct md_update_status *edit_status(struct reconcile *rec, int state, const char *message)
{
	struct md_service *s = orch_edit_service(rec->orch, rec->svc->meta.id);
	rec->svc = s;
	if (!s->update_status)
		s->update_status = XNEW(struct md_update_status);
	if (s->update_status->state != state)
		s->update_status->failed_task = (task_id){ 0 };
	s->update_status->state = state;
	if (!streq(s->update_status->message, message))
		s->update_status->waits_at = 0;
	str_set(&s->update_status->message, message);
	return s->update_status;
}

static void forget_progress(struct service_state *m)
{
	map_fini(&m->up);
	map_fini(&m->failed);
	map_fini(&m->unreached);
	m->update_total = 0;
}

void orch_forget_update(struct service_state *m)
{
	forget_progress(m);
	m->update_version = 0;
}

static int64_t started_at(const struct reconcile *rec)
{
	return rec->svc->update_status ? rec->svc->update_status->started_at : 0;
}

static bool of_this_update(const struct reconcile *rec, const struct md_task *t)
{
	return t->meta.created_at >= started_at(rec);
}

/* A resumed update also monitors the tasks of its earlier attempts. A rollback trusts the tasks that were never replaced. */
static bool is_monitored(const struct reconcile *rec, const struct md_task *t)
{
	return !rec->rolling_back || of_this_update(rec, t);
}

static int64_t monitor_of(const struct md_update_config *c)
{
	return c->monitor > 0 ? c->monitor : update_defaults.monitor;
}

static bool has_rollback_state(const struct reconcile *rec)
{
	return rec->rolling_back && !rec->svc->update_status->undoes;
}

/* ---- failures ---- */

static void pause_update(struct reconcile *rec, const char *task, const char *cause)
{
	CLEAN_FREE char *text = xasprintf("%s paused due to %s", rec->rolling_back ? "rollback" : "update", cause);
	int state = has_rollback_state(rec) ? MD_UPDATE_ROLLBACK_PAUSED : MD_UPDATE_PAUSED;
	mesh_id_set(edit_status(rec, state, text)->failed_task.s, task);
	rec->m->paused_version = rec->svc->spec_version.index;
	rec->updating = false;
	rec->paused = true;
}

static void roll_back(struct reconcile *rec, const char *task, const char *cause)
{
	CLEAN_FREE char *loss = NULL;
	struct md_service_spec *before = protections_rollback_spec(rec->orch->s, rec->svc, &loss);
	if (!before) {
		CLEAN_FREE char *both = xasprintf("%s; a rollback would open the service: %s", cause, loss);
		pause_update(rec, task, both);
		return;
	}

	CLEAN_FREE char *text = xasprintf("update rolled back due to %s", cause);
	struct md_update_status *u = edit_status(rec, MD_UPDATE_ROLLBACK_STARTED, text);
	mesh_id_set(u->failed_task.s, task);
	u->started_at = rec->orch->now;
	u->completed_at = 0;
	struct md_service *s = orch_edit_service(rec->orch, rec->svc->meta.id);
	md_history_keep(s, before, rec->orch->now);
	sch_free(&md_service_spec_schema, TAKE(s->previous_spec));
	sch_clear(&md_service_spec_schema, &s->spec);
	s->spec = *before;
	free(before);
	if (s->previous_spec_version)
		s->spec_version = *s->previous_spec_version;
	else
		s->spec_version.index++;
	free(TAKE(s->previous_spec_version));
	store_tx_touch_version(rec->orch->tx, s);
	forget_progress(rec->m);
	rec->m->update_version = s->spec_version.index;
	rec->svc = s;
	/* The slots were sorted for the other spec, so everything else waits for the next step. */
	rec->updating = false;
	orch_dirty(rec->orch, rec->m->id);
}

/* A rollback that fails is paused. */
static void halt(struct reconcile *rec, const char *task, const char *cause)
{
	if (rec->config->failure_action == MD_FAILURE_ROLLBACK && !rec->rolling_back && rec->svc->previous_spec)
		roll_back(rec, task, cause);
	else
		pause_update(rec, task, cause);
}

static void act_on_failure(struct reconcile *rec, const char *task)
{
	size_t total = rec->m->update_total ? rec->m->update_total : rec->slots.len;
	double ratio = total ? (double)rec->m->failed.count / (double)total : 1;
	if (ratio <= rec->config->max_failure_ratio || rec->config->failure_action == MD_FAILURE_CONTINUE)
		return;
	CLEAN_FREE char *cause = xasprintf(ENDED, task);
	halt(rec, task, cause);
}

/*
 * Has a command that runs once succeeded, where the earlier spec has just failed? In a slot that has served until the
 * update, even an end with status 0 is a failure.
 */
static bool is_mended(struct reconcile *rec, const struct slot *s, const struct md_task *t)
{
	if (t->status.state != MD_TASK_COMPLETE || restart_follows(rec, s, t))
		return false;

	for (size_t i = 0; i < s->n; i++) {
		const struct md_task *old = s->v[i].t;
		if (s->v[i].deleted || !md_task_failed(old) || orch_task_current(rec->orch, rec->svc, old))
			continue;
		if (started_at(rec) - orch_task_ended_at(old) < JUST_FAILED_NS)
			return true;
	}
	return false;
}

void update_saw_end(struct reconcile *rec, const struct slot *s, const struct md_task *t)
{
	if (!rec->updating || !orch_task_current(rec->orch, rec->svc, t) || is_mended(rec, s, t))
		return;
	int64_t up = (int64_t)(intptr_t)map_get(&rec->m->up, t->meta.id);
	if (up ? rec->orch->now - up > monitor_of(rec->config) : !of_this_update(rec, t))
		return;
	/* May be the second time: if a step was refused, so was its reaction to the failure. */
	ids_add(&rec->m->failed, t->meta.id);
	act_on_failure(rec, t->meta.id);
}

/* No setting tolerates this failure: the task does not end, so its slot would never be done. */
static void check_reach(struct reconcile *rec, const struct md_task *t)
{
	CLEAN_FREE char *why = t->status.state == MD_TASK_RUNNING ? task_unreached(rec->orch->s, rec->svc, t) : NULL;
	if (!why) {
		map_del(&rec->m->unreached, t->meta.id);
		return;
	}
	int64_t now = rec->orch->now, since = (int64_t)(intptr_t)map_get(&rec->m->unreached, t->meta.id);
	if (!since || since > now) {
		since = now;
		map_put(&rec->m->unreached, t->meta.id, (void *)(intptr_t)since);
	}
	/* A program may open its port before it loads. */
	const struct dp_port_state *ejected = task_ejected(t);
	int64_t loads = ejected && ejected->fault == DP_PORT_HUNG ? rec->config->delay : 0;
	int64_t until = since + MAX(loads + monitor_of(rec->config), UNREACHED_NS);
	if (until > now) {
		wake_at(rec, until);
		return;
	}
	CLEAN_FREE char *cause = xasprintf("failure of task %s: %s", t->meta.id, why);
	halt(rec, t->meta.id, cause);
}

void update_check_reach(struct reconcile *rec)
{
	for (size_t i = 0; i < rec->slots.len && rec->updating; i++)
		if (rec->slots.data[i].good)
			check_reach(rec, rec->slots.data[i].good->t);
}

static bool counts(const struct reconcile *rec, const struct md_task *t)
{
	return task_up(t) && !map_has(&rec->m->unreached, t->meta.id);
}

/* ---- start and progress ---- */

static void read_state(struct reconcile *rec)
{
	int state = update_state_of(rec->svc);
	uint64_t version = rec->svc->spec_version.index;
	struct service_state *m = rec->m;
	/* A client changed the spec while an update was paused, and left the status as it was. */
	if ((state == MD_UPDATE_PAUSED || state == MD_UPDATE_ROLLBACK_PAUSED) && m->paused_version &&
	    m->paused_version != version)
		state = MD_UPDATE_NONE;
	rec->rolling_back = state != MD_UPDATE_NONE && update_rolls_back(rec->svc);
	rec->updating = state == MD_UPDATE_UPDATING || state == MD_UPDATE_ROLLBACK_STARTED;
	const struct md_update_config *c = rec->rolling_back ? update_config_of(rec->svc) : rec->svc->spec.update;
	rec->config = c ? c : &update_defaults;
	if (state == MD_UPDATE_PAUSED || state == MD_UPDATE_ROLLBACK_PAUSED)
		m->paused_version = version;
	if (rec->updating && m->update_version != version) {
		/* Either the spec changed during an update, or this leader is new. */
		bool known = m->update_version != 0;
		forget_progress(m);
		m->update_version = version;
		if (known && !rec->rolling_back)
			edit_status(rec, MD_UPDATE_UPDATING, "update in progress")->started_at = rec->orch->now;
	}
	if (state == MD_UPDATE_ROLLBACK_STARTED && !rec->svc->update_status->started_at)
		edit_status(rec, state, rec->svc->update_status->message)->started_at = rec->orch->now;
	/* After the clock was set back, the update's next tasks would seem older than the update. */
	if (rec->updating && started_at(rec) > rec->orch->now)
		edit_status(rec, state, rec->svc->update_status->message)->started_at = rec->orch->now;
}

/* Number of slots with an outdated task. Called before any task is stopped. */
static size_t outdated_slots(const struct reconcile *rec)
{
	size_t n = 0;
	if (rec->one_version)
		return 0;
	VEC_EACH(&rec->slots, const struct slot, s) {
		bool old = false;
		if (rec->mode == MD_MODE_GLOBAL && !node_takes(rec, sched_node(rec->orch->sched, s->node)))
			continue; /* no replacement can run there */
		for (size_t j = 0; j < s->n && !old; j++)
			old = md_task_wanted(s->v[j].t) && !orch_task_current(rec->orch, rec->svc, s->v[j].t);
		n += old;
	}
	return n;
}

static bool paused(const struct reconcile *rec)
{
	int state = update_state_of(rec->svc);
	return (state == MD_UPDATE_PAUSED || state == MD_UPDATE_ROLLBACK_PAUSED) &&
	       (!rec->m->paused_version || rec->m->paused_version == rec->svc->spec_version.index);
}

static void start_update(struct reconcile *rec, size_t outdated)
{
	forget_progress(rec->m);
	struct md_update_status *u = edit_status(rec, MD_UPDATE_UPDATING, "update in progress");
	u->started_at = rec->orch->now;
	u->completed_at = 0;
	u->undoes = false;
	rec->m->update_version = rec->svc->spec_version.index;
	rec->m->update_total = outdated;
	rec->m->paused_version = 0;
	rec->updating = true;
}

void update_before(struct reconcile *rec)
{
	read_state(rec);
	rec->paused = paused(rec);
	if (rec->paused)
		return;
	if (!rec->updating) {
		size_t outdated = outdated_slots(rec);
		if (!outdated)
			return;
		start_update(rec, outdated);
	} else if (!rec->m->update_total) {
		size_t outdated = outdated_slots(rec);
		rec->m->update_total = outdated ? outdated : rec->slots.len;
	}
}

/* ---- how many slots may be replaced ---- */

/* The newest task of this update that ended by itself in the slot, or NULL. ran: only one that was not rejected. */
static const struct md_task *failure_in(const struct reconcile *rec, const struct slot *s, bool ran)
{
	for (size_t i = s->n; i-- > 0;) {
		const struct md_task *t = s->v[i].t;
		if (s->v[i].deleted)
			continue;
		if (!orch_task_current(rec->orch, rec->svc, t) || !of_this_update(rec, t))
			break; /* the tasks before it are older than the update, whatever their times say */
		if (md_task_has_result(t) && !(ran && t->status.state == MD_TASK_REJECTED))
			return t;
	}
	return NULL;
}

bool update_retries(const struct reconcile *rec, const struct slot *s)
{
	const struct md_task *t = s->last->t;
	return rec->updating && !rec->rolling_back && !s->failed && !map_has(&rec->m->up, t->meta.id);
}

/* Does the update go on without the slot? If it tolerates no failure, one that it has not counted frees nothing. */
static bool is_left(const struct reconcile *rec, const struct slot *s)
{
	return s->failed && (rec->config->failure_action == MD_FAILURE_CONTINUE || rec->config->max_failure_ratio > 0);
}

/* Is the slot between two tasks of the new spec, of which the first is older than this update? A resumed update finds such. */
static bool restarts_from_before(struct reconcile *rec, const struct slot *s)
{
	const struct md_task *t = s->last ? s->last->t : NULL;
	if (!t || is_left(rec, s) || s->outdated || s->stranded || !s->live || !md_task_has_result(t))
		return false;
	if (rec->mode == MD_MODE_GLOBAL && !node_takes(rec, sched_node(rec->orch->sched, s->node)))
		return false; /* it gets no task */
	return orch_task_current(rec->orch, rec->svc, t) && (update_retries(rec, s) || restart_allowed(rec, s));
}

/* Does the slot's task follow one with the new spec that crashed in an earlier attempt of the update? */
static bool follows_crash(const struct reconcile *rec, const struct slot *s)
{
	if (s->failed || s->good == s->v || s->good[-1].deleted)
		return false;
	const struct md_task *t = s->good[-1].t;
	return md_task_has_result(t) && t->status.state != MD_TASK_REJECTED &&
	       orch_task_current(rec->orch, rec->svc, t);
}

/* When the task came up. For one that was up before the update, that is the time of its last change. */
static int64_t up_since(struct reconcile *rec, const struct md_task *t)
{
	int64_t up = (int64_t)(intptr_t)map_get(&rec->m->up, t->meta.id);
	if (up)
		return up;
	up = (t->meta.updated_at < started_at(rec) ? t->meta.updated_at : rec->orch->now) | 1;
	map_put(&rec->m->up, t->meta.id, (void *)(intptr_t)up);
	return up;
}

bool update_lets_load(struct reconcile *rec, const struct md_task *t)
{
	bool accepts = true;
	LIST_EACH(&t->status.faults, const struct dp_port_state, p)
		accepts &= p->fault != DP_PORT_STALLED && p->fault != DP_PORT_HUNG;
	if (accepts || !rec->updating || !of_this_update(rec, t) || !task_serving(t))
		return false;

	int64_t until = up_since(rec, t) + rec->config->delay + monitor_of(rec->config);
	if (until > rec->orch->now)
		wake_at(rec, until);
	return until > rec->orch->now;
}

/* Is it a replica too many for the nodes: its task has found no room, and none of the slot has had a node during this update? */
static bool is_surplus(const struct reconcile *rec, const struct slot *s)
{
	if (s->good->t->status.state != MD_TASK_PENDING || !task_needs_room(s->good->t))
		return false;
	for (size_t i = 0; i < s->n; i++) {
		const struct md_task *t = s->v[i].t;
		if (!s->v[i].deleted && t->status.state >= MD_TASK_ASSIGNED &&
		    (md_task_wanted(t) || t->meta.updated_at >= started_at(rec)))
			return false;
	}
	return true;
}

/* The leader does not know whether an image has a health check. */
static bool names_health_check(const struct md_service_spec *spec)
{
	const struct md_health *h = spec->task.container ? spec->task.container->health : NULL;
	return h && h->test.n && !streq(h->test.v[0], "NONE");
}

/* Has no task shown yet that the new spec stays up, while its failure would still halt the update? */
static bool is_untried(struct reconcile *rec)
{
	if (names_health_check(&rec->svc->spec) || rec->config->failure_action == MD_FAILURE_CONTINUE)
		return false;

	VEC_EACH(&rec->slots, const struct slot, s) {
		const struct md_task *t = s->good ? s->good->t : NULL;
		if (!t || !counts(rec, t))
			continue;
		if (!is_monitored(rec, t) || rec->orch->now - up_since(rec, t) >= monitor_of(rec->config))
			return false;
	}
	return true;
}

/* Has the slot a task with the new spec that the update waits for, until it has been up for the update's delay? */
static bool occupies(struct reconcile *rec, struct slot *s)
{
	if (!s->good)
		return restarts_from_before(rec, s);
	const struct md_task *t = s->good->t;
	if (!counts(rec, t)) {
		/* A task that waited for a node before the update began may wait for ever. */
		if (!of_this_update(rec, t) && !s->outdated && t->status.state < MD_TASK_ASSIGNED)
			return false;
		if (is_surplus(rec, s))
			return false;
		/* After a failure the restart policy takes over. A task that is prepared has overcome a rejection. */
		return !is_left(rec, s) || (t->status.state >= MD_TASK_READY && !failure_in(rec, s, true));
	}
	if (!is_monitored(rec, t))
		return false;
	if (update_lets_load(rec, t))
		return true;
	int64_t wait = rec->config->delay;
	/* With a short delay, the update would stop another replica before a crash comes, or repeats. */
	if (wait < monitor_of(rec->config) && (rec->untried || follows_crash(rec, s)))
		wait = monitor_of(rec->config);
	int64_t until = up_since(rec, t) + wait;
	if (until > rec->orch->now)
		wake_at(rec, until);
	return readiness_awaited(rec, s) || until > rec->orch->now;
}

/*
 * Does no task serve in the slot, while its next one will have the new spec? Such slots remain from an earlier update
 * that this one replaced, or their node has just gone or come back.
 */
static bool vacant(struct reconcile *rec, const struct slot *s)
{
	if (s->good || !s->live)
		return false;
	if (rec->mode == MD_MODE_GLOBAL && !node_takes(rec, sched_node(rec->orch->sched, s->node)))
		return false; /* it gets no task */
	if (s->stranded)
		return !s->outdated && !task_up(s->stranded->t) && lost_decide(rec, s) == LOST_REPLACE;
	if (s->outdated)
		return !task_up(s->outdated->t);
	if (!s->last || !orch_task_current(rec->orch, rec->svc, s->last->t))
		return true;
	return !md_task_has_result(s->last->t) && !lost_ends_slot(rec, s);
}

static void mark_failed_slots(struct reconcile *rec)
{
	VEC_EACH(&rec->slots, struct slot, s) {
		const struct md_task *failure = failure_in(rec, s, false);
		/* A failure from before the clock was set back may be of an earlier update. */
		s->failed = failure && failure->meta.created_at <= rec->orch->now;
	}
}

/* Returns the old task that still serves in the slot, if the update or a user replaces it. */
static const struct md_task *serving_predecessor(const struct slot *s)
{
	if (s->outdated && task_up(s->outdated->t))
		return s->outdated->t;

	const struct md_task *t = s->moving ? s->stranded->t : NULL;
	return t && t->replacement == MD_REPLACEMENT_RESTART && task_up(t) ? t : NULL;
}

static enum slot_phase phase_of(struct reconcile *rec, struct slot *s, bool starts_first)
{
	if (!occupies(rec, s))
		return vacant(rec, s) ? SLOT_VACANT : SLOT_STEADY;
	if (!serving_predecessor(s))
		return SLOT_REPLACING;
	return starts_first && !(s->good && s->good->t->no_room) ? SLOT_OVERLAPPING : SLOT_PREPARING;
}

static bool is_exclusive(const struct reconcile *rec, const struct view *v)
{
	return v && task_is(rec->orch, rec->svc, v->t, TASK_EXCLUSIVE);
}

bool update_overlaps(const struct reconcile *rec, const struct slot *s)
{
	if (!update_starts_first(rec->svc) || is_exclusive(rec, s->outdated))
		return false;
	return s->down || !is_exclusive(rec, s->stranded);
}

void update_count(struct reconcile *rec)
{
	if (rec->updating)
		mark_failed_slots(rec);
	readiness_count(rec);
	if (!rec->updating)
		return;

	rec->untried = is_untried(rec);
	VEC_EACH(&rec->slots, struct slot, s)
		if (!s->surplus)
			slot_enter(rec, s, phase_of(rec, s, update_overlaps(rec, s)));

	rec->pace.limit = rec->config->parallelism ?: UINT64_MAX;
	if (md_is_stateful(&rec->svc->spec.labels))
		rec->pace.limit = 1;
}

/* With stop-first, prepared successors wait for the vacant slots, so these must not wait for them. */
bool update_fills_vacant(const struct reconcile *rec)
{
	/* Members that are down may become healthy only together. */
	if (rec->updating && md_is_stateful(&rec->svc->spec.labels))
		return true;
	return rec->pace.slots[SLOT_OVERLAPPING] + rec->pace.slots[SLOT_REPLACING] < rec->pace.limit;
}

/* ---- completion ---- */

/* Does the slot run the new spec, and has its task been watched for the monitor period? */
static bool slot_done(struct reconcile *rec, const struct slot *s)
{
	if (!s->good || !counts(rec, s->good->t) || update_lets_load(rec, s->good->t) || readiness_awaited(rec, s))
		return false;
	if (!of_this_update(rec, s->good->t))
		return true;
	int64_t until = (int64_t)(intptr_t)map_get(&rec->m->up, s->good->t->meta.id) + monitor_of(rec->config);
	if (until > rec->orch->now)
		wake_at(rec, until);
	return until <= rec->orch->now;
}

/* Does a service that can sleep lack slots? Then its next tasks have to show that the new spec runs. */
static bool lacks_slots(const struct reconcile *rec)
{
	size_t live = 0;
	for (size_t i = 0; i < rec->slots.len; i++)
		live += rec->slots.data[i].live;
	return (!live || live < md_service_wanted(rec->svc)) && service_is(rec->svc, SERVICE_SLEEPS);
}

/* Does the slot lack a task only because its node is absent, drained or paused? */
static bool is_away(const struct reconcile *rec, const struct slot *s)
{
	if (!s->live || !s->finished || s->given_up)
		return false;
	const struct md_node *n = s->num ? NULL : sched_node(rec->orch->sched, s->node);
	return s->num ? s->stranded != NULL : n && sched_matcher_ok(rec->match, n);
}

static void complete_if_done(struct reconcile *rec)
{
	if (!rec->updating || rec->created || lacks_slots(rec))
		return;
	const struct md_task *given_up = NULL;
	bool ran = false, away = false;
	VEC_EACH(&rec->slots, const struct slot, s) {
		if (s->live && !s->finished && !slot_done(rec, s))
			return;
		ran = ran || (s->live && (!s->finished || s->given_up));
		away = away || is_away(rec, s);
		/* The restart policy has ended the slot. A task that exited with 0 has run the new spec. */
		const struct md_task *t = s->given_up ? failure_in(rec, s, false) : NULL;
		if (t && (t->status.state != MD_TASK_COMPLETE || s->outdated))
			given_up = t;
	}
	if (away && !ran)
		return; /* no task has shown that the new spec runs */
	if (given_up) {
		CLEAN_FREE char *cause = xasprintf(ENDED, given_up->meta.id);
		pause_update(rec, given_up->meta.id, cause);
		return;
	}
	if (!readiness_restored(rec))
		return;

	struct md_update_status *u =
		edit_status(rec, has_rollback_state(rec) ? MD_UPDATE_ROLLBACK_COMPLETED : MD_UPDATE_COMPLETED,
	                    rec->rolling_back ? "rollback completed" : "update completed");
	u->completed_at = rec->orch->now;
	forget_progress(rec->m);
	rec->m->update_version = 0;
	free(TAKE(orch_edit_service(rec->orch, rec->svc->meta.id)->ready_before));
}

/* Is a first new task up, while an old one has yet to get a successor? */
static bool awaits_first_task(const struct reconcile *rec)
{
	bool watched = false, held = false;
	if (!rec->updating || !rec->untried)
		return false;

	VEC_EACH(&rec->slots, const struct slot, s) {
		watched = watched || (s->good && counts(rec, s->good->t));
		held = held || (s->outdated && s->phase == SLOT_STEADY && task_up(s->outdated->t));
	}
	return watched && held;
}

/* The message keeps its beginning, which may give the reason for a rollback. */
static void tell_wait(struct reconcile *rec)
{
	const struct md_update_status *u = rec->svc->update_status;
	(void)readiness_restored(rec); /* It sets rec->waits if too few are ready. */
	char time[CLOCK_TEXT_MAX];
	if (!rec->waits && awaits_first_task(rec))
		rec->waits = xasprintf("the first new task to stay up for %s",
		                       duration_format(MAX(monitor_of(rec->config), rec->config->delay), time));
	if (!u->message || (!rec->waits && !u->waits_at))
		return;

	size_t kept = u->waits_at ? strnlen(u->message, u->waits_at) : strlen(u->message);
	CLEAN_BUF struct buf text = { 0 };
	buf_printf(&text, "%.*s", (int)kept, u->message);
	if (rec->waits)
		buf_printf(&text, UPDATE_WAITS_FOR "%s", rec->waits);

	if (!streq(buf_str(&text), u->message))
		edit_status(rec, u->state, buf_str(&text))->waits_at = rec->waits ? (uint32_t)kept : 0;
}

void update_after(struct reconcile *rec)
{
	complete_if_done(rec);

	if (update_runs(rec->svc))
		tell_wait(rec);
}
