/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/releases/change.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/os/clock.h"
#include "control/features/releases/history.h"
#include "control/manager/orchestrator/step/update_config.h"
#include "control/model/labels/cron.h"
#include "control/model/labels/labels.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/task.h"
#include "control/why/inquiry.h"

/* A task may still crash until it is this old, whichever change has started it. */
constexpr int64_t YOUNG_NS = 5 * NS_PER_SEC;
/* A service whose task has ended this long before a change may be in a crash loop. */
constexpr int64_t RECENT_END_NS = 60 * NS_PER_SEC;
/* Nodes get this time to carry a change out, even if the monitor time is shorter. */
constexpr int64_t DELIVERY_NS = 200 * NS_PER_MS;
/* A wait that is shorter than this is not mentioned. */
constexpr int64_t BRIEF_NS = NS_PER_SEC;

const char *const change_state_names[CHANGE_STATE_MAX] = {
	[CHANGE_RUNNING] = "running",       [CHANGE_VERIFYING] = "verifying",     [CHANGE_COMPLETED] = "completed",
	[CHANGE_PAUSED] = "paused",         [CHANGE_ROLLED_BACK] = "rolled_back", [CHANGE_FAILED] = "failed",
	[CHANGE_SUPERSEDED] = "superseded",
};

static MESH_PRINTF(3, 4) void set_state(struct service_change *c, enum change_state state, const char *fmt, ...)
{
	va_list ap;
	va_start(ap, fmt);
	vsnprintf(c->message, sizeof(c->message), fmt, ap);
	va_end(ap);
	c->state = state;
}

/* The message ends with the error of the newest failed task. */
static void set_failure(struct service_change *c, enum change_state state, const char *what, const char *cause)
{
	const char *error = c->rollout.failure ? c->rollout.failure->status.err : NULL;

	if (error && *error)
		set_state(c, state, "%s: %s: %s", what, cause, error);
	else
		set_state(c, state, "%s: %s", what, cause);
}

static int64_t spec_time(const struct md_service *svc)
{
	return svc->spec_since ?: svc->meta.created_at;
}

/* ---- tasks ---- */

static bool is_on_absent_node(const struct store *s, const struct md_task *t)
{
	const struct md_node *n = store_get(s, STORE_NODE, t->node.s);
	return n ? md_node_absent(n) : !ID_EMPTY(t->node);
}

/* A task that has completed stands for its slot until the next one is told to run. */
static bool replaces(const struct md_task *t, const struct md_task *picked)
{
	if (t->desired_state == MD_TASK_READY && picked->status.state == MD_TASK_COMPLETE)
		return false;
	return t->meta.created_at >= picked->meta.created_at;
}

void change_pick_tasks(const struct store *s, const struct md_service *svc, struct map *out)
{
	struct store_list tasks = store_tasks_of_service(s, svc->meta.id);

	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (!md_task_up_to_date(t, svc) || t->desired_state == MD_TASK_REMOVE || is_on_absent_node(s, t))
			continue;

		char slot[24];
		snprintf(slot, sizeof(slot), "%" PRIu64, t->slot);
		const char *key = t->slot ? slot : t->node.s;
		const struct md_task *picked = map_get(out, key);
		if (!picked || replaces(t, picked))
			map_put(out, key, (void *)t);
	}
}

/*
 * Counts the tasks of a service that is no job. An end with 0 counts only where the program is meant to end. A task that
 * the front door does not reach counts, because the findings of `why` tell whether that will pass.
 */
static void count_slots(const struct store *s, const struct md_service *svc, struct service_change *c)
{
	struct rollout *o = &c->rollout;
	CLEAN_MAP struct map slots = { 0 };
	uint64_t complete = 0;

	change_pick_tasks(s, svc, &slots);
	MAP_FOREACH(&slots, e) {
		const struct md_task *t = e->value;
		if (t->status.state != MD_TASK_COMPLETE)
			continue;
		if (!why_has_failed(t))
			complete++;
		else if (!o->failure)
			o->failure = t;
	}

	o->complete = MIN(o->complete, complete);
	o->running += o->unreached_tasks;
	o->unfinished -= o->unreached_tasks;
	c->ended = complete && complete >= o->wanted && !o->running;
}

/* What the tasks have done around the time of a change. */
struct activity {
	int64_t started_at; /* The last of the running tasks has started at this time. */
	int64_t stopped_at; /* A task that is still to end or to be removed has last changed at this time, or it is 0. */
	bool has_new_task;
	bool has_recent_end;
	bool all_serve; /* All nodes send clients to all tasks. */
};

/* A node's clock counts only where its time lies within the task's life. */
static int64_t state_time(const struct md_task *t)
{
	int64_t said = t->status.timestamp;
	return said >= t->meta.created_at && said <= t->meta.updated_at ? said : t->meta.updated_at;
}

static bool is_leaving(const struct md_task *t)
{
	if (t->desired_state == MD_TASK_REMOVE)
		return true;
	return t->desired_state > MD_TASK_RUNNING && t->status.state >= MD_TASK_STARTING && !md_task_ended(t);
}

static struct activity activity_of(const struct store *s, const struct md_service *svc, int64_t since)
{
	struct store_list tasks = store_tasks_of_service(s, svc->meta.id);
	struct activity a = { .all_serve = true };

	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (md_task_has_result(t) && t->desired_state != MD_TASK_REMOVE &&
		    since - state_time(t) < RECENT_END_NS)
			a.has_recent_end = true;
		if (is_on_absent_node(s, t))
			continue;

		if (is_leaving(t)) {
			a.stopped_at = MAX(a.stopped_at, t->meta.updated_at);
		} else if (t->desired_state == MD_TASK_RUNNING && t->status.state == MD_TASK_RUNNING) {
			a.started_at = MAX(a.started_at, state_time(t));
			a.has_new_task |= t->meta.created_at >= since;
			a.all_serve &= t->known;
		}
	}
	return a;
}

/* ---- the time after all tasks run ---- */

/* A time in the future means that the clock was set back. How long ago it was is then unknown, so no wait goes on. */
static bool has_passed(int64_t span, int64_t from, int64_t now)
{
	return from > now || now - from >= span;
}

/* The leader watches a new task from when it serves. An update of a service that sleeps goes on at its next wake. */
static bool updater_decides(const struct md_service *svc, const struct rollout *o)
{
	return update_state_of(svc) == MD_UPDATE_UPDATING && !o->resting;
}

static void watch_tasks(const struct store *s, const struct md_service *svc, const struct change_query *q,
                        struct service_change *c)
{
	const struct activity a = activity_of(s, svc, q->since);
	int64_t monitor = rollout_monitor(svc);
	int64_t began = MAX(q->since, MAX(a.started_at, a.stopped_at));
	bool carried_out = q->delivered && !a.stopped_at;
	bool kept_tasks = !c->rollout.wanted || (!a.has_new_task && !a.has_recent_end);
	bool young = !has_passed(MIN(monitor, YOUNG_NS), a.started_at, q->now);

	bool watched = has_passed(carried_out ? monitor : MAX(monitor, DELIVERY_NS), began, q->now);
	bool needs_no_watch = kept_tasks && !young && carried_out && !update_runs(svc);
	if ((watched && !updater_decides(svc, &c->rollout)) || needs_no_watch) {
		c->state = CHANGE_COMPLETED;
		return;
	}

	c->state = CHANGE_VERIFYING;
	bool brief = !has_passed(BRIEF_NS, began, q->now);
	if (has_passed(monitor, began, q->now) || (brief && (kept_tasks || !a.all_serve)))
		return;

	char time[CLOCK_TEXT_MAX];
	if (!kept_tasks) {
		c->watch_left = monitor - (q->now - began);
		set_state(c, CHANGE_VERIFYING, "%s; watching for %s that the tasks are stable",
		          a.all_serve ? "Already serving" : "Running, but not serving yet",
		          duration_format(monitor, time));
	} else if (young) {
		set_state(c, CHANGE_VERIFYING, "Waiting until the tasks that have just started are stable");
	} else {
		set_state(c, CHANGE_VERIFYING, "Waiting until all nodes have carried out the change");
	}
}

/* An update and a step of a release complete without regard to the tasks that are still stopping. */
static void await_surplus(const struct store *s, const struct md_service *svc, const struct change_query *q,
                          struct service_change *c)
{
	if (c->state != CHANGE_COMPLETED || c->rollout.job || has_passed(rollout_monitor(svc), q->since, q->now))
		return;

	if (activity_of(s, svc, q->since).stopped_at)
		set_state(c, CHANGE_VERIFYING, "Waiting until the surplus tasks have ended");
}

/* ---- services ---- */

static bool all_run(const struct md_service *svc, const struct rollout *o)
{
	if (update_runs(svc) && (o->unfinished || update_wait_of(svc)))
		return false;
	if (!o->wanted && o->unfinished)
		return false;
	return rollout_converged(o) && o->running <= o->wanted;
}

/* The status of an earlier rollback stays through a change that replaces no task. */
static bool is_undone(const struct md_service *svc, const struct change_query *q)
{
	if (q->is_rollback || update_state_of(svc) < MD_UPDATE_ROLLBACK_STARTED)
		return false;
	return svc->update_status->started_at >= q->since;
}

static void judge_service(const struct store *s, const struct md_service *svc, const struct change_query *q,
                          struct service_change *c)
{
	const struct rollout *o = &c->rollout;
	int update = update_state_of(svc);

	if (service_update_is_paused(svc)) {
		set_failure(c, CHANGE_PAUSED,
		            update == MD_UPDATE_PAUSED ? "service update paused" : "service rollback paused",
		            svc->update_status->message ?: "paused");
		return;
	}

	/* An update may tolerate failures, but the last task may also have failed just after its end. */
	bool all_crashed = o->failure && !o->running && !o->complete;
	if ((update == MD_UPDATE_COMPLETED && !all_crashed) || (c->ended && !update_runs(svc)))
		c->state = CHANGE_COMPLETED;
	else if (all_run(svc, o))
		watch_tasks(s, svc, q, c);
	else if (!update_runs(svc) && rollout_has_given_up(o, q->now))
		set_failure(c, CHANGE_FAILED, "it does not converge", "its tasks do not start again");
	else
		set_state(c, CHANGE_RUNNING, "%s", rollout_obstacle(o));

	await_surplus(s, svc, q, c);
	if (c->state != CHANGE_COMPLETED || !is_undone(svc, q))
		return;

	/* An automatic rollback leaves no previous spec, but a later change does. */
	bool requested = svc->previous_spec && !o->failure;
	set_failure(c, CHANGE_ROLLED_BACK, "service update rolled back",
	            requested ? "another client has asked for that" : "a new task has failed");
}

/* ---- jobs ---- */

/* A run that begins with a spec has the time of that spec, by the clock of the manager that took it. */
static bool waits_for_schedule(const struct md_service *svc, int64_t since)
{
	if (!svc->job_status || !smap_get(&svc->spec.labels, MD_LABEL_CRON))
		return false;
	return svc->job_status->last_execution < since && svc->job_status->last_execution != spec_time(svc);
}

static void judge_schedule(const struct md_service *svc, struct service_change *c)
{
	const struct md_job_status *j = svc->job_status;

	if (j->error)
		set_state(c, CHANGE_FAILED, "%s", j->error);
	else if (j->next_execution || streq(smap_get(&svc->spec.labels, MD_LABEL_CRON), "@manual"))
		c->state = CHANGE_COMPLETED;
	else
		set_state(c, CHANGE_RUNNING, "the leader has yet to compute the next run");
}

static void judge_run(int64_t now, struct service_change *c)
{
	const struct rollout *o = &c->rollout;

	if (rollout_converged(o))
		c->state = CHANGE_COMPLETED;
	else if (rollout_has_given_up(o, now))
		set_state(c, CHANGE_FAILED, "the job has failed, and its tasks do not start again: %s",
		          rollout_obstacle(o));
	else if (o->cancelled && !o->failure)
		set_state(c, CHANGE_SUPERSEDED, "cancelled by a later update");
	else
		set_state(c, CHANGE_RUNNING, "%s", rollout_obstacle(o));
}

static struct service_change judge_tasks(const struct store *s, const struct md_service *svc, struct change_query q)
{
	q.since = q.since ?: spec_time(svc);
	int64_t failures_since = svc->job_status ? svc->job_status->last_execution : q.since;
	struct service_change c = { .rollout = rollout_of(s, svc, failures_since),
		                    .scheduled = waits_for_schedule(svc, q.since) };

	if (c.scheduled) {
		judge_schedule(svc, &c);
	} else if (c.rollout.job) {
		judge_run(q.now, &c);
	} else {
		count_slots(s, svc, &c);
		judge_service(s, svc, &q, &c);
	}
	return c;
}

/* ---- steps of releases ---- */

static bool is_over(const struct md_release_step *step)
{
	return step->state != MD_STEP_WAITING && step->state != MD_STEP_RUNNING;
}

/* A newer release that leaves the service as it is takes over its step. Returns NULL if one has changed the service. */
static const struct md_release_step *step_of(const struct store *s, const struct md_service *svc, const char *stack,
                                             uint64_t number)
{
	const struct md_release *own = release_find(s, stack, number);
	const struct md_release *newest = release_newest(s, stack);
	const struct md_release_step *step = own ? md_release_step(own, svc->spec.name) : NULL;

	if (own == newest || (step && step->state == MD_STEP_COMPLETED))
		return step;
	step = md_release_step(newest, svc->spec.name);
	return step && step->action == MD_ACTION_KEEP ? step : NULL;
}

/* The step has the last word. The tasks say more exactly how it goes on, or how it has failed. */
static void follow_step(const struct md_release_step *step, const struct md_service *svc, const struct change_query *q,
                        struct service_change *c)
{
	if (c->scheduled && step->state == MD_STEP_COMPLETED)
		return;
	if (step->state == MD_STEP_COMPLETED) {
		set_state(c, CHANGE_COMPLETED, "%s", "");
		return;
	}
	if (c->state == CHANGE_PAUSED)
		return;

	if (!is_over(step)) {
		if (c->state > CHANGE_VERIFYING)
			set_state(c, c->state == CHANGE_COMPLETED ? CHANGE_VERIFYING : CHANGE_RUNNING, "%s", "");
		return;
	}

	bool watches_rollback = c->state == CHANGE_VERIFYING && is_undone(svc, q);
	if (!watches_rollback && c->state != CHANGE_ROLLED_BACK)
		set_state(c, step->state == MD_STEP_FAILED ? CHANGE_FAILED : CHANGE_SUPERSEDED, "%s",
		          step->message ?: "");
}

struct service_change change_of(const struct store *s, const struct md_service *svc, struct change_query q)
{
	if (!q.release)
		return judge_tasks(s, svc, q);

	const char *stack = smap_get(&svc->spec.labels, MD_LABEL_STACK) ?: "";
	const struct md_release_step *step = step_of(s, svc, stack, q.release);
	if (step)
		q.since = step->started_at;

	struct service_change c = judge_tasks(s, svc, q);
	const struct md_release *newest = release_newest(s, stack);
	if (step)
		follow_step(step, svc, &q, &c);
	else if (newest && newest->number > q.release)
		set_state(&c, CHANGE_SUPERSEDED, "release %" PRIu64 " has superseded this one", newest->number);
	else
		set_state(&c, CHANGE_FAILED, "it is not part of release %" PRIu64, q.release);

	await_surplus(s, svc, &q, &c);
	return c;
}
