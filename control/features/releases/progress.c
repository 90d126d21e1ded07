/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/releases/progress.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/os/clock.h"
#include "control/features/releases/history.h"
#include "control/features/releases/rollout.h"
#include "control/manager/orchestrator/step/update_config.h"
#include "control/features/releases/start.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/task.h"

#define DEFAULT_TIMEOUT_NS (300 * NS_PER_SEC)
/* This limit applies while a task pulls its image or becomes healthy, and none has failed. */
#define STARTING_TIMEOUT_NS (3600 * NS_PER_SEC)
/* A step waits this long for a dependency with the condition service_started. */
#define STARTED_TIMEOUT_NS (30 * NS_PER_SEC)

struct judge {
	const struct store *s;
	struct md_release *r;
	struct map *marks;
	int64_t now;
};

/* A mark records when a step last made progress, and how far it had come. */
struct mark {
	int64_t at;
	uint64_t phase, done;
};

/* Returns the time since `done` last grew, or `phase` last changed. */
static int64_t idle_time(const struct judge *j, const char *name, uint64_t phase, uint64_t done)
{
	struct mark *m = MAP_ENSURE(j->marks, name, struct mark);
	bool clock_set_back = m->at > j->now;
	bool advanced = phase != m->phase || done > m->done;

	if (!m->at || clock_set_back || advanced)
		*m = (struct mark){ .at = j->now, .phase = phase, .done = done };
	return j->now - m->at;
}

static int64_t timeout_of(const struct md_release *r)
{
	return r->timeout ? r->timeout : DEFAULT_TIMEOUT_NS;
}

/* The arguments may point into the present message. */
static MESH_PRINTF(3, 4) void set_step(struct md_release_step *step, int state, const char *fmt, ...)
{
	char text[1024];
	va_list ap;
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);

	step->state = state;
	str_set(&step->message, *text ? text : NULL);
}

/* Returns the service's name without its stack, as the Compose file has it. */
static const char *short_name(const struct md_release *r, const char *name)
{
	size_t n = strlen(r->stack);
	return starts_with(name, r->stack) && name[n] == '_' ? name + n + 1 : name;
}

/* ---- steps that run ---- */

/* Nothing is subtracted from a time that is used up, so that several huge waits cannot overflow it. */
static int64_t subtract_wait(int64_t idle, int64_t wait)
{
	return idle > 0 ? idle - wait : idle;
}

/* The waits that the spec asks for do not count as idle time. */
static bool is_stalled(const struct judge *j, const struct md_service *svc, const struct rollout *o, int64_t idle)
{
	const struct md_service_spec *spec = &svc->spec;
	bool no_errors = !o->failure && !o->unplaced && !*o->unreached;
	if (o->job && o->running && no_errors)
		return false;

	int64_t timeout = timeout_of(j->r);
	if (!j->r->timeout && o->starting && no_errors)
		timeout = STARTING_TIMEOUT_NS;
	idle = subtract_wait(idle, timeout);
	idle = subtract_wait(idle, MAX(rollout_monitor(svc), update_config_of(svc)->monitor));

	bool replaces_tasks = svc->update_status && !o->unplaced;
	if (replaces_tasks) {
		if (spec->update)
			idle = subtract_wait(idle, spec->update->delay);
		if (spec->rollback)
			idle = subtract_wait(idle, spec->rollback->delay);
		if (spec->task.container)
			idle = subtract_wait(idle, spec->task.container->stop_grace_period.v);
	}
	return idle > 0;
}

/* Returns what the tasks or their update wait for, or "". */
static const char *wait_of(const struct md_service *svc, const struct rollout *o)
{
	const char *obstacle = rollout_obstacle(o);
	if (!*obstacle && svc->update_status && svc->update_status->waits_at)
		return svc->update_status->message;
	return obstacle;
}

static const char *stall_reason(const struct md_service *svc, const struct rollout *o)
{
	const char *wait = wait_of(svc, o);
	if (*wait)
		return wait;
	if (o->starting)
		return "a task is still starting";
	if (rollout_converged(o))
		return "its tasks do not stay up, or do not serve";
	return "no node takes its tasks";
}

static void judge_stall(const struct judge *j, struct md_release_step *step, const struct md_service *svc,
                        const struct rollout *o)
{
	int64_t idle = idle_time(j, step->name, svc->spec_version.index, rollout_done(o));
	if (!is_stalled(j, svc, o, idle)) {
		set_step(step, MD_STEP_RUNNING, "%s", wait_of(svc, o));
		return;
	}

	set_step(step, MD_STEP_FAILED, "no progress for %" PRId64 " s, with %" PRIu64 " of %" PRIu64 " tasks: %s",
	         (int64_t)(idle / NS_PER_SEC), rollout_done(o), o->wanted, stall_reason(svc, o));
}

/* A rollback from before the release does not count. It keeps its status through a step that replaces no task. */
static bool is_rolled_back(const struct md_release_step *step, const struct md_service *svc)
{
	if (!svc->update_status || svc->update_status->state < MD_UPDATE_ROLLBACK_STARTED)
		return false;
	return svc->spec_version.index != step->spec_version;
}

/* A step that has started no task has nothing to watch. */
static bool is_complete(const struct judge *j, const struct md_release_step *step, const struct md_service *svc,
                        const struct rollout *o)
{
	if (o->resting)
		return true;
	if (!rollout_converged(o))
		return false;
	if (rollout_is_stable(o, svc, j->now))
		return true;
	return step->action == MD_ACTION_UPDATE && service_kept_its_tasks(j->s, svc, step->started_at, j->now);
}

static void judge_running(const struct judge *j, struct md_release_step *step, const struct md_service *svc)
{
	const struct rollout o = rollout_of(j->s, svc, step->started_at);
	const char *why = rollout_obstacle(&o);
	const char *colon = *why ? ": " : "";
	bool rolled_back = is_rolled_back(step, svc);

	if (service_update_is_paused(svc))
		set_step(step, MD_STEP_FAILED, "%s%s%s", svc->update_status->message ?: "paused", colon, why);
	else if (rolled_back && rollout_converged(&o))
		set_step(step, MD_STEP_FAILED, "service update rolled back%s%s", colon, why);
	else if (!rolled_back && o.failure && step->spec_version == MD_STEP_OVERTAKEN)
		set_step(step, MD_STEP_FAILED, "a task failed, and another update took over%s%s", colon, why);
	else if (is_complete(j, step, svc, &o))
		set_step(step, MD_STEP_COMPLETED, "%s", "");
	else if (rollout_has_given_up(&o, j->now))
		set_step(step, MD_STEP_FAILED, "%s has failed, and its tasks do not start again%s%s",
		         o.job ? "the job" : "it", colon, why);
	else if (o.cancelled && !o.failure)
		set_step(step, MD_STEP_SKIPPED, "cancelled by a later update");
	else
		judge_stall(j, step, svc, &o);
}

/* ---- steps that wait ---- */

static void drop_dependency(struct md_release_step *step, size_t i)
{
	sch_clear(&md_dependency_schema, &step->after.v[i]);
	step->after.n--;
	memmove(&step->after.v[i], &step->after.v[i + 1], (step->after.n - i) * sizeof(*step->after.v));
}

/* Returns true if the step of a service has come far enough for its present tasks to decide the condition. */
static bool tasks_decide(const struct md_release_step *step, const struct md_service *svc, int condition)
{
	/* The old tasks of a service count as started, so it and those that depend on it are updated together. */
	if (condition == MD_CONDITION_STARTED)
		return step->state != MD_STEP_WAITING || !step->after.n;

	/* The other conditions need tasks of this release. */
	switch (step->state) {
	case MD_STEP_WAITING:
	case MD_STEP_FAILED:
		return false;
	case MD_STEP_RUNNING:
		return svc->spec_version.index >= step->spec_version;
	default:
		return true;
	}
}

/* Has the update of svc not begun, because it waits for a member of the other service? */
static bool awaits_member_of(const struct store *s, const struct md_service *svc, const char *other)
{
	struct store_list tasks = store_tasks_of_service(s, svc->meta.id);
	bool awaits = false;

	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (t->desired_state != MD_TASK_RUNNING)
			continue;
		if (md_task_up_to_date(t, svc))
			return false;

		const struct md_stop_wait *wait = t->stop_wait;
		const struct md_task *member =
			wait && wait->reason == MD_WAIT_MEMBER ? store_get(s, STORE_TASK, wait->awaited.s) : NULL;
		if (member && streq(member->service_name, other))
			awaits = true;
	}
	return awaits;
}

static bool is_met(const struct store *s, const struct md_release *r, const struct md_release_step *step,
                   const struct md_dependency *d)
{
	const struct md_release_step *other = md_release_step(r, d->service);
	const struct md_service *svc = stack_service(s, r->stack, d->service);
	if (!svc)
		return false;
	/* The two would wait for each other, and the step may mend that member. */
	if (awaits_member_of(s, svc, step->name))
		return true;
	if (other && !tasks_decide(other, svc, d->condition))
		return false;

	const struct rollout o = rollout_of(s, svc, ROLLOUT_IGNORE_FAILURES);
	return rollout_meets(&o, d->condition);
}

static const char *condition_word(const struct md_dependency *d)
{
	return md_condition_names.names[d->condition] + strlen("service_");
}

void release_drop_met_dependencies(const struct store *s, struct md_release *r)
{
	LIST_EACH(&r->steps, struct md_release_step, step) {
		if (step->state != MD_STEP_WAITING)
			continue;

		for (size_t i = step->after.n; i--;)
			if (is_met(s, r, step, &step->after.v[i]))
				drop_dependency(step, i);

		if (step->after.n) {
			const struct md_dependency *first = &step->after.v[0];
			set_step(step, MD_STEP_WAITING, "waits for service %s (%s)", first->service,
			         condition_word(first));
		}
	}
}

static void judge_dependency(const struct judge *j, struct md_release_step *step, size_t i)
{
	const struct md_dependency *d = &step->after.v[i];
	const struct md_release_step *other = md_release_step(j->r, d->service);
	const struct md_service *svc = stack_service(j->s, j->r->stack, d->service);
	const char *name = short_name(j->r, d->service);

	if (other && other->state == MD_STEP_WAITING)
		return;
	if (!svc) {
		set_step(step, MD_STEP_FAILED, "depends_on: service %s is gone", d->service);
		return;
	}

	const struct rollout o = rollout_of(j->s, svc, ROLLOUT_IGNORE_FAILURES);
	int64_t limit = d->condition == MD_CONDITION_STARTED ? STARTED_TIMEOUT_NS : timeout_of(j->r);
	bool failed = other && other->state == MD_STEP_FAILED;
	if (!failed) {
		/* A job may run for any time, and its own step fails if it stalls. */
		bool watched = other && other->state == MD_STEP_RUNNING;
		bool job_under_way = o.job && (watched || o.running);
		if (job_under_way && d->condition != MD_CONDITION_STARTED)
			return;

		int64_t idle = idle_time(j, d->service, svc->spec_version.index, rollout_done(&o));
		if (idle <= limit)
			return;
	}

	if (d->condition == MD_CONDITION_STARTED || !d->required) {
		strs_add(&step->passed_over, d->service);
		drop_dependency(step, i);
	} else if (failed) {
		set_step(step, MD_STEP_FAILED, "depends_on %s: %s", name, other->message);
	} else {
		set_step(step, MD_STEP_FAILED,
		         "depends_on %s: not %s after %" PRId64 " s (%" PRIu64 " of %" PRIu64 " tasks)", name,
		         condition_word(d), (int64_t)(limit / NS_PER_SEC), rollout_done(&o), o.wanted);
	}
}

/* A step without dependencies waits for a running job without a limit, and for admission until the timeout. */
static void judge_blocked(const struct judge *j, struct md_release_step *step, size_t started)
{
	if (release_awaited_job(j->s, j->r, release_plan(j->s, j->r), step)) {
		free(map_del(j->marks, step->name));
		return;
	}
	if (!step->message)
		return;

	/* The step keeps the message with which release_start has refused it. */
	int64_t idle = idle_time(j, step->name, 0, started);
	if (idle > timeout_of(j->r))
		step->state = MD_STEP_FAILED;
}

static void judge_waiting(const struct judge *j, struct md_release_step *step, size_t started)
{
	if (step->action == MD_ACTION_UPDATE && !stack_service(j->s, j->r->stack, step->name)) {
		set_step(step, MD_STEP_FAILED, "the service was removed");
		return;
	}
	if (!step->after.n) {
		judge_blocked(j, step, started);
		return;
	}

	for (size_t i = step->after.n; i--;) {
		judge_dependency(j, step, i);
		if (step->state != MD_STEP_WAITING)
			return;
	}
}

/* ---- the release ---- */

static void skip_rest(struct md_release *r, const char *why)
{
	for (size_t i = 0; i < r->steps.n; i++)
		if (r->steps.v[i].state == MD_STEP_WAITING)
			set_step(&r->steps.v[i], MD_STEP_SKIPPED, "%s", why);
}

/* Gives the release the message of this step, or no message if the step is NULL. */
static void set_release_message(struct md_release *r, const struct md_release_step *step)
{
	free(r->message);
	r->message = step ? xasprintf("service %s: %s", short_name(r, step->name), step->message) : NULL;
}

static const struct md_release_step *first_with_message(const struct md_release *r, int state)
{
	for (size_t i = 0; i < r->steps.n; i++)
		if (r->steps.v[i].state == state && r->steps.v[i].message)
			return &r->steps.v[i];
	return NULL;
}

/* Returns the step whose message best explains the state of the release, or NULL. */
static const struct md_release_step *worst_step(const struct md_release *r)
{
	static const int worst_first[] = { MD_STEP_FAILED, MD_STEP_SKIPPED, MD_STEP_RUNNING, MD_STEP_WAITING };

	for (size_t i = 0; i < ARRAY_SIZE(worst_first); i++) {
		const struct md_release_step *step = first_with_message(r, worst_first[i]);
		if (step)
			return step;
	}
	return NULL;
}

void release_conclude(struct md_release *r, int64_t now)
{
	const struct md_release_step *worst = worst_step(r);
	set_release_message(r, worst);

	LIST_EACH(&r->steps, const struct md_release_step, step)
		if (step->state <= MD_STEP_RUNNING)
			return;

	if (!worst)
		r->state = MD_RELEASE_COMPLETED;
	else if (worst->state == MD_STEP_FAILED)
		r->state = MD_RELEASE_FAILED;
	else
		r->state = MD_RELEASE_SUPERSEDED;
	r->ended_at = now;
}

void release_cancel(struct md_release *r, const char *service)
{
	CLEAN_FREE char *why = xasprintf("cancelled by a later update of %s", service);
	skip_rest(r, why);
}

void release_supersede(struct md_release *r, int64_t now)
{
	const struct md_release_step *bad = first_with_message(r, MD_STEP_FAILED);
	if (!bad)
		bad = first_with_message(r, MD_STEP_RUNNING);

	set_release_message(r, bad);
	skip_rest(r, "");
	r->state = bad ? MD_RELEASE_FAILED : MD_RELEASE_SUPERSEDED;
	r->ended_at = now;
}

void release_progress(const struct store *s, struct md_release *r, struct map *marks, int64_t now)
{
	const struct judge j = { .s = s, .r = r, .marks = marks, .now = now };
	size_t started = 0;

	LIST_EACH(&r->steps, struct md_release_step, step) {
		if (step->state != MD_STEP_WAITING)
			started++;
		if (step->state != MD_STEP_RUNNING)
			continue;

		const struct md_service *svc = store_get(s, STORE_SERVICE, step->service.s);
		if (svc)
			judge_running(&j, step, svc);
		else
			set_step(step, MD_STEP_FAILED, "the service was removed");
	}

	release_drop_met_dependencies(s, r);
	LIST_EACH(&r->steps, struct md_release_step, step) {
		if (step->state != MD_STEP_WAITING)
			continue;

		judge_waiting(&j, step, started);
		if (step->state == MD_STEP_FAILED)
			skip_rest(r, "");
	}
}
