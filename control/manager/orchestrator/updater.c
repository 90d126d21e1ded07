/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Rolling updates and rollbacks. Their state is the service's update_status; which slots are done is read from the
 * tasks each time.
 */
#include "control/manager/orchestrator/slots.h"
#include "control/model/history.h"

static const struct md_update_config defaults = {
	.parallelism = 1, .failure_action = MD_FAILURE_PAUSE, .monitor = 5 * NS_PER_SEC, .order = MD_ORDER_STOP_FIRST
};

static int state_of(const struct md_service *s)
{
	return s->update_status ? s->update_status->state : MD_UPDATE_NONE;
}

static bool rolls_back(int state)
{
	return state == MD_UPDATE_ROLLBACK_STARTED || state == MD_UPDATE_ROLLBACK_PAUSED;
}

bool update_starts_first(const struct md_service *s)
{
	const struct md_update_config *c = rolls_back(state_of(s)) ? s->spec.rollback : s->spec.update;
	return md_service_mode_of(&s->spec) < MD_MODE_REPLICATED_JOB && c && c->order == MD_ORDER_START_FIRST &&
	       !service_is(s, SERVICE_EXCLUSIVE);
}

static struct md_update_status *edit_status(struct look *l, int state, const char *message)
{
	struct md_service *s = brain_edit_service(l->b, l->svc->meta.id);
	l->svc = s;
	if (!s->update_status)
		s->update_status = XNEW(struct md_update_status);
	s->update_status->state = state;
	str_set(&s->update_status->message, message);
	return s->update_status;
}

static void forget_progress(struct bservice *m)
{
	map_fini(&m->up);
	map_fini(&m->failed);
	m->update_total = 0;
}

void brain_forget_update(struct bservice *m)
{
	forget_progress(m);
	m->update_version = 0;
}

static int64_t started_at(const struct look *l)
{
	return l->svc->update_status ? l->svc->update_status->started_at : 0;
}

static bool of_this_update(const struct look *l, const struct md_task *t)
{
	return t->meta.created_at >= started_at(l);
}

/* A resumed update also monitors the tasks of its earlier attempts. A rollback trusts the tasks that were never replaced. */
static bool is_monitored(const struct look *l, const struct md_task *t)
{
	return !l->rolling_back || of_this_update(l, t);
}

static int64_t monitor_of(const struct md_update_config *c)
{
	return c->monitor > 0 ? c->monitor : defaults.monitor;
}

/* ---- failures ---- */

static void pause_update(struct look *l, const char *task)
{
	CLEAN_FREE char *text = xasprintf("%s paused due to failure or early termination of task %s",
	                                  l->rolling_back ? "rollback" : "update", task);
	edit_status(l, l->rolling_back ? MD_UPDATE_ROLLBACK_PAUSED : MD_UPDATE_PAUSED, text);
	l->m->paused_version = l->svc->spec_version.index;
	l->updating = false;
	l->paused = true;
	l->allowed = 0;
}

static void roll_back(struct look *l, const char *task)
{
	CLEAN_FREE char *text = xasprintf("update rolled back due to failure or early termination of task %s", task);
	struct md_update_status *u = edit_status(l, MD_UPDATE_ROLLBACK_STARTED, text);
	u->started_at = l->b->now;
	u->completed_at = 0;
	struct md_service *s = brain_edit_service(l->b, l->svc->meta.id);
	md_history_keep(s, s->previous_spec, store_level(l->b->s), l->b->now);
	struct md_service_spec *before = TAKE(s->previous_spec);
	sch_clear(&md_service_spec_schema, &s->spec);
	s->spec = *before;
	free(before);
	if (s->previous_spec_version)
		s->spec_version = *s->previous_spec_version;
	else
		s->spec_version.index++;
	free(s->previous_spec_version);
	s->previous_spec_version = NULL;
	store_tx_touch_version(l->b->tx, s);
	forget_progress(l->m);
	l->m->update_version = s->spec_version.index;
	l->svc = s;
	/* The slots were sorted for the other spec, so everything else waits for the next step. */
	l->updating = false;
	l->allowed = 0;
	brain_dirty(l->b, l->m->id);
}

static void act_on_failure(struct look *l, const char *task)
{
	size_t total = l->m->update_total ? l->m->update_total : l->slots.len;
	double ratio = total ? (double)l->m->failed.count / (double)total : 1;
	if (ratio <= l->config->max_failure_ratio)
		return;
	switch (l->config->failure_action) {
	case MD_FAILURE_CONTINUE:
		return;
	case MD_FAILURE_ROLLBACK:
		/* A rollback that fails is paused. */
		if (!l->rolling_back && l->svc->previous_spec) {
			roll_back(l, task);
			return;
		}
		pause_update(l, task);
		return;
	default:
		pause_update(l, task);
	}
}

void update_saw_end(struct look *l, const struct md_task *t)
{
	if (!l->updating || !brain_task_current(l->b, l->svc, t))
		return;
	int64_t up = (int64_t)(intptr_t)map_get(&l->m->up, t->meta.id);
	if (up ? l->b->now - up > monitor_of(l->config) : !of_this_update(l, t))
		return;
	/* May be the second time: if a step was refused, so was its reaction to the failure. */
	ids_add(&l->m->failed, t->meta.id);
	act_on_failure(l, t->meta.id);
}

/* ---- start and progress ---- */

static void read_state(struct look *l)
{
	int state = state_of(l->svc);
	uint64_t version = l->svc->spec_version.index;
	struct bservice *m = l->m;
	/* A client changed the spec while an update was paused, and left the status as it was. */
	if ((state == MD_UPDATE_PAUSED || state == MD_UPDATE_ROLLBACK_PAUSED) && m->paused_version &&
	    m->paused_version != version)
		state = MD_UPDATE_NONE;
	l->rolling_back = rolls_back(state);
	l->updating = state == MD_UPDATE_UPDATING || state == MD_UPDATE_ROLLBACK_STARTED;
	const struct md_update_config *c = l->rolling_back ? l->svc->spec.rollback : l->svc->spec.update;
	l->config = c ? c : &defaults;
	if (state == MD_UPDATE_PAUSED || state == MD_UPDATE_ROLLBACK_PAUSED)
		m->paused_version = version;
	if (l->updating && m->update_version != version) {
		/* Either the spec changed during an update, or this leader is new. */
		bool known = m->update_version != 0;
		forget_progress(m);
		m->update_version = version;
		if (known && !l->rolling_back)
			edit_status(l, MD_UPDATE_UPDATING, "update in progress")->started_at = l->b->now;
	}
	if (state == MD_UPDATE_ROLLBACK_STARTED && !l->svc->update_status->started_at)
		edit_status(l, state, l->svc->update_status->message)->started_at = l->b->now;
	/* After the clock was set back, the update's next tasks would seem older than the update. */
	if (l->updating && started_at(l) > l->b->now)
		edit_status(l, state, l->svc->update_status->message)->started_at = l->b->now;
}

/* Number of slots with an outdated task. Called before any task is stopped. */
static size_t outdated_slots(const struct look *l)
{
	size_t n = 0;
	if (l->one_version)
		return 0;
	for (size_t i = 0; i < l->slots.len; i++) {
		const struct slot *s = &l->slots.data[i];
		bool old = false;
		if (l->mode == MD_MODE_GLOBAL && !node_takes(l, sched_node(l->b->sched, s->node)))
			continue; /* no replacement can run there */
		for (size_t j = 0; j < s->n && !old; j++)
			old = md_task_wanted(s->v[j].t) && !brain_task_current(l->b, l->svc, s->v[j].t);
		n += old;
	}
	return n;
}

static bool paused(const struct look *l)
{
	int state = state_of(l->svc);
	return (state == MD_UPDATE_PAUSED || state == MD_UPDATE_ROLLBACK_PAUSED) &&
	       (!l->m->paused_version || l->m->paused_version == l->svc->spec_version.index);
}

static void start_update(struct look *l, size_t outdated)
{
	forget_progress(l->m);
	struct md_update_status *u = edit_status(l, MD_UPDATE_UPDATING, "update in progress");
	u->started_at = l->b->now;
	u->completed_at = 0;
	l->m->update_version = l->svc->spec_version.index;
	l->m->update_total = outdated;
	l->m->paused_version = 0;
	l->updating = true;
}

void update_before(struct look *l)
{
	read_state(l);
	l->paused = paused(l);
	if (l->paused)
		return;
	if (!l->updating) {
		size_t outdated = outdated_slots(l);
		if (!outdated)
			return;
		start_update(l, outdated);
	} else if (!l->m->update_total) {
		size_t outdated = outdated_slots(l);
		l->m->update_total = outdated ? outdated : l->slots.len;
	}
}

/* ---- how many slots may be replaced ---- */

/* The newest task of this update that ended by itself in the slot, or NULL. ran: only one that was not rejected. */
static const struct md_task *failure_in(const struct look *l, const struct slot *s, bool ran)
{
	for (size_t i = s->n; i-- > 0;) {
		const struct md_task *t = s->v[i].t;
		if (s->v[i].deleted)
			continue;
		if (!brain_task_current(l->b, l->svc, t) || !of_this_update(l, t))
			break; /* the tasks before it are older than the update, whatever their times say */
		if (ended_by_itself(t) && !(ran && t->status.state == MD_TASK_REJECTED))
			return t;
	}
	return NULL;
}

bool update_retries(const struct look *l, const struct slot *s)
{
	const struct md_task *t = s->last->t;
	return l->updating && !l->rolling_back && !s->failed && !map_has(&l->m->up, t->meta.id);
}

/* Is the slot between two tasks of the new spec, of which the first is older than this update? A resumed update finds such. */
static bool restarts_from_before(struct look *l, const struct slot *s)
{
	const struct md_task *t = s->last ? s->last->t : NULL;
	if (!t || s->failed || s->outdated || s->stranded || !s->live || !ended_by_itself(t))
		return false;
	if (l->mode == MD_MODE_GLOBAL && !node_takes(l, sched_node(l->b->sched, s->node)))
		return false; /* it gets no task */
	return brain_task_current(l->b, l->svc, t) && (update_retries(l, s) || restart_allowed(l, s));
}

/* Does the slot's task follow one with the new spec that crashed in an earlier attempt of the update? */
static bool follows_crash(const struct look *l, const struct slot *s)
{
	if (s->failed || s->good == s->v || s->good[-1].deleted)
		return false;
	const struct md_task *t = s->good[-1].t;
	return ended_by_itself(t) && t->status.state != MD_TASK_REJECTED && brain_task_current(l->b, l->svc, t);
}

/* When the task came up. For one that was up before the update, that is the time of its last change. */
static int64_t up_since(struct look *l, const struct md_task *t)
{
	int64_t up = (int64_t)(intptr_t)map_get(&l->m->up, t->meta.id);
	if (up)
		return up;
	up = (t->meta.updated_at < started_at(l) ? t->meta.updated_at : l->b->now) | 1;
	map_put(&l->m->up, t->meta.id, (void *)(intptr_t)up);
	return up;
}

/* Has the slot a task with the new spec that the update waits for, until it has been up for the update's delay? */
static bool occupies(struct look *l, struct slot *s)
{
	if (!s->good)
		return restarts_from_before(l, s);
	const struct md_task *t = s->good->t;
	if (!task_up(l->svc, t)) {
		/* A task that waited for a node before the update began may wait for ever. */
		if (!of_this_update(l, t) && !s->outdated && t->status.state < MD_TASK_ASSIGNED)
			return false;
		/* After a failure the restart policy takes over. A task that is prepared has overcome a rejection. */
		return !s->failed || (t->status.state >= MD_TASK_READY && !failure_in(l, s, true));
	}
	if (!is_monitored(l, t))
		return false;
	int64_t wait = l->config->delay;
	/* With a short delay, each attempt would stop another replica before the crash repeats. */
	if (wait < monitor_of(l->config) && follows_crash(l, s))
		wait = monitor_of(l->config);
	int64_t until = up_since(l, t) + wait;
	if (until > l->b->now)
		wake_at(l, until);
	return until > l->b->now;
}

/*
 * Does no task serve in the slot, while its next one will have the new spec? Such slots remain from an earlier update
 * that this one replaced, or their node has just come back.
 */
static bool vacant(struct look *l, const struct slot *s)
{
	if (s->good || s->stranded || !s->live)
		return false;
	if (l->mode == MD_MODE_GLOBAL && !node_takes(l, sched_node(l->b->sched, s->node)))
		return false; /* it gets no task */
	if (s->outdated)
		return !task_up(l->svc, s->outdated->t);
	if (!s->last || !brain_task_current(l->b, l->svc, s->last->t))
		return true;
	return !ended_by_itself(s->last->t) && !lost_ends_slot(l, s);
}

void update_count(struct look *l)
{
	l->allowed = l->allowed_vacant = 0;
	l->allowed_stops = (long)l->slots.len;
	if (!l->updating)
		return;
	long busy = 0, waiting = 0, free = 0;
	for (size_t i = 0; i < l->slots.len; i++) {
		struct slot *s = &l->slots.data[i];
		const struct md_task *failure = failure_in(l, s, false);
		/* A failure from before the clock was set back may be of an earlier update. */
		s->failed = failure && failure->meta.created_at <= l->b->now;
		bool occupied = occupies(l, s);
		busy += occupied;
		waiting += occupied && s->outdated && task_up(l->svc, s->outdated->t);
		free += vacant(l, s);
	}
	long limit = l->config->parallelism ? (long)l->config->parallelism : (long)l->slots.len + busy + free;
	/* With stop-first, prepared successors wait for the vacant slots, so these must not wait for them. */
	l->allowed_vacant = limit - busy + (free && !update_starts_first(l->svc) ? waiting : 0);
	l->allowed = limit - busy - free; /* vacant slots go first */
	l->allowed_stops = limit - (busy - waiting) - free;
}

/* ---- completion ---- */

/* Does the slot run the new spec, and has its task been watched for the monitor period? */
static bool slot_done(struct look *l, const struct slot *s)
{
	if (!s->good || !task_up(l->svc, s->good->t))
		return false;
	if (!of_this_update(l, s->good->t) || (l->config->failure_action == MD_FAILURE_CONTINUE && !s->failed))
		return true;
	int64_t until = (int64_t)(intptr_t)map_get(&l->m->up, s->good->t->meta.id) + monitor_of(l->config);
	if (until > l->b->now)
		wake_at(l, until);
	return until <= l->b->now;
}

/* Does a service that can sleep lack slots? Then its next tasks have to show that the new spec runs. */
static bool lacks_slots(const struct look *l)
{
	size_t live = 0;
	for (size_t i = 0; i < l->slots.len; i++)
		live += l->slots.data[i].live;
	return (!live || live < md_service_wanted(l->svc)) && service_is(l->svc, SERVICE_SLEEPS);
}

/* Does the slot lack a task only because its node is absent, drained or paused? */
static bool is_away(const struct look *l, const struct slot *s)
{
	if (!s->live || !s->finished || s->given_up)
		return false;
	const struct md_node *n = s->num ? NULL : sched_node(l->b->sched, s->node);
	return s->num ? s->stranded != NULL : n && sched_matcher_ok(l->match, n);
}

void update_after(struct look *l)
{
	if (!l->updating || l->created || lacks_slots(l))
		return;
	const struct md_task *given_up = NULL;
	bool ran = false, away = false;
	for (size_t i = 0; i < l->slots.len; i++) {
		const struct slot *s = &l->slots.data[i];
		if (s->live && !s->finished && !slot_done(l, s))
			return;
		ran = ran || (s->live && (!s->finished || s->given_up));
		away = away || is_away(l, s);
		/* The restart policy has ended the slot. A task that exited with 0 has run the new spec. */
		const struct md_task *t = s->given_up ? failure_in(l, s, false) : NULL;
		if (t && (t->status.state != MD_TASK_COMPLETE || s->outdated))
			given_up = t;
	}
	if (away && !ran)
		return; /* no task has shown that the new spec runs */
	if (given_up) {
		pause_update(l, given_up->meta.id);
		return;
	}
	struct md_update_status *u =
		edit_status(l, l->rolling_back ? MD_UPDATE_ROLLBACK_COMPLETED : MD_UPDATE_COMPLETED,
	                    l->rolling_back ? "rollback completed" : "update completed");
	u->completed_at = l->b->now;
	forget_progress(l->m);
	l->m->update_version = 0;
}
