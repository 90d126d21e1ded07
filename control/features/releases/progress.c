/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/releases/progress.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/os/clock.h"
#include "control/features/releases/history.h"
#include "control/features/releases/rollout.h"
#include "control/features/releases/start.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/task.h"

#define TIMEOUT (300 * NS_PER_SEC)
#define STARTING_TIMEOUT (3600 * NS_PER_SEC) /* while a task pulls its image or becomes healthy, and none has failed */
#define STARTED_TIMEOUT (30 * NS_PER_SEC)    /* of the condition service_started */
#define GIVEN_UP (3 * NS_PER_SEC)            /* a task that may start again has a successor within milliseconds */

struct judge {
	const struct store *s;
	struct md_release *r;
	struct map *marks;
	int64_t now;
};

struct mark {
	int64_t at;
	uint64_t phase, done;
};

/* Returns how long done has not grown. It is counted anew in another phase. */
static int64_t idle_time(const struct judge *j, const char *name, uint64_t phase, uint64_t done)
{
	struct mark *m = MAP_ENSURE(j->marks, name, struct mark);
	if (!m->at || m->at > j->now || phase != m->phase || done > m->done)
		*m = (struct mark){ j->now, phase, done };
	return j->now - m->at;
}

static int64_t timeout_of(const struct md_release *r)
{
	return r->timeout ? r->timeout : TIMEOUT;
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

/* The service's key in the file. */
static const char *short_name(const struct md_release *r, const char *name)
{
	size_t n = strlen(r->stack);
	return starts_with(name, r->stack) && name[n] == '_' ? name + n + 1 : name;
}

/* ---- steps that run ---- */

static const char *obstacle_of(const struct rollout *o)
{
	const struct md_task *t = o->unplaced ? o->unplaced : o->failure;
	return t && t->status.err ? t->status.err : o->unreached;
}

/* The waits that the spec asks for do not count. */
static bool is_stalled(const struct judge *j, const struct md_service *svc, const struct rollout *o, int64_t idle)
{
	const struct md_container_spec *c = svc->spec.task.container;
	bool replaces = svc->update_status && !o->unplaced, sound = !o->failure && !o->unplaced && !*o->unreached;
	const int64_t waits[] = { !j->r->timeout && o->starting && sound ? STARTING_TIMEOUT : timeout_of(j->r),
		                  rollout_monitor(svc), replaces && svc->spec.update ? svc->spec.update->delay : 0,
		                  replaces && svc->spec.rollback ? svc->spec.rollback->delay : 0,
		                  replaces && c ? c->stop_grace_period.v : 0 };
	for (size_t i = 0; i < ARRAY_SIZE(waits) && idle > 0; i++)
		idle -= waits[i];
	return idle > 0 && !(o->job && o->running && sound);
}

static void judge_stall(const struct judge *j, struct md_release_step *step, const struct md_service *svc,
                        const struct rollout *o)
{
	int64_t idle = idle_time(j, step->name, svc->spec_version.index, rollout_done(o));
	const char *why = obstacle_of(o);
	if (!is_stalled(j, svc, o, idle)) {
		set_step(step, MD_STEP_RUNNING, "%s", why);
		return;
	}
	if (!*why)
		why = o->starting            ? "a task is still starting"
		      : rollout_converged(o) ? "its tasks do not stay up, or do not serve"
		                             : "no node takes its tasks";
	set_step(step, MD_STEP_FAILED, "no progress for %" PRId64 " s, with %" PRIu64 " of %" PRIu64 " tasks: %s",
	         (int64_t)(idle / NS_PER_SEC), rollout_done(o), o->wanted, why);
}

static void judge_running(const struct judge *j, struct md_release_step *step, const struct md_service *svc)
{
	static const struct md_update_status none;
	const struct md_update_status *u = svc->update_status ? svc->update_status : &none;
	const struct rollout o = rollout_of(j->s, svc, step->started_at);
	const char *why = obstacle_of(&o), *colon = *why ? ": " : "";
	/* A rollback from before the release goes on through a step that replaces no task. */
	bool undone = u->state >= MD_UPDATE_ROLLBACK_STARTED && svc->spec_version.index != step->spec_version;
	int64_t quiet = o.changed_at > j->now ? INT64_MAX : j->now - o.changed_at;
	if (u->state == MD_UPDATE_PAUSED || u->state == MD_UPDATE_ROLLBACK_PAUSED)
		set_step(step, MD_STEP_FAILED, "%s%s%s", u->message ? u->message : "paused", colon, why);
	else if (undone && rollout_converged(&o))
		set_step(step, MD_STEP_FAILED, "service update rolled back%s%s", colon, why);
	else if (!undone && o.failure && step->spec_version == MD_STEP_OVERTAKEN)
		set_step(step, MD_STEP_FAILED, "a task failed, and another update took over%s%s", colon, why);
	else if (o.resting || (rollout_converged(&o) && rollout_is_stable(&o, svc, j->now)))
		set_step(step, MD_STEP_COMPLETED, "%s", "");
	else if (!rollout_converged(&o) && !o.unfinished && o.failure && quiet > GIVEN_UP)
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
	memmove(&step->after.v[i], &step->after.v[i + 1], (--step->after.n - i) * sizeof(*step->after.v));
}

/* The old tasks of a service count as started, so it and those that depend on it are updated together. */
static bool is_met(const struct store *s, const struct md_release *r, const struct md_dependency *d)
{
	const struct md_release_step *other = md_release_step(r, d->service);
	const struct md_service *svc = stack_service(s, r->stack, d->service);
	bool exact = d->condition != MD_CONDITION_STARTED;
	if (!svc || (other && other->state == MD_STEP_WAITING && (exact || other->after.n)))
		return false;
	if (other && exact &&
	    (other->state == MD_STEP_FAILED ||
	     (other->state == MD_STEP_RUNNING && svc->spec_version.index < other->spec_version)))
		return false; /* what runs is not of this release */
	const struct rollout o = rollout_of(s, svc, INT64_MAX);
	return rollout_meets(&o, d->condition);
}

void release_meet(const struct store *s, struct md_release *r)
{
	for (size_t i = 0; i < r->steps.n; i++) {
		struct md_release_step *step = &r->steps.v[i];
		for (size_t k = step->after.n; step->state == MD_STEP_WAITING && k--;)
			if (is_met(s, r, &step->after.v[k]))
				drop_dependency(step, k);
		if (step->state == MD_STEP_WAITING && step->after.n)
			set_step(step, MD_STEP_WAITING, "waits for service %s (%s)", step->after.v[0].service,
			         md_condition_names.names[step->after.v[0].condition] + strlen("service_"));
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
	const struct rollout o = rollout_of(j->s, svc, INT64_MAX);
	int64_t limit = d->condition == MD_CONDITION_STARTED ? STARTED_TIMEOUT : timeout_of(j->r);
	bool failed = other && other->state == MD_STEP_FAILED;
	bool watched = other && other->state == MD_STEP_RUNNING; /* that step has a limit of its own */
	if (!failed && o.job && (watched || o.running) && d->condition != MD_CONDITION_STARTED)
		return;
	if (!failed && idle_time(j, d->service, svc->spec_version.index, rollout_done(&o)) <= limit)
		return;
	if (d->condition == MD_CONDITION_STARTED || !d->required) {
		strs_add(&step->passed_over, d->service);
		drop_dependency(step, i);
	} else if (failed) {
		set_step(step, MD_STEP_FAILED, "depends_on %s: %s", name, other->message);
	} else {
		set_step(step, MD_STEP_FAILED,
		         "depends_on %s: not %s after %" PRId64 " s (%" PRIu64 " of %" PRIu64 " tasks)", name,
		         md_condition_names.names[d->condition] + strlen("service_"), (int64_t)(limit / NS_PER_SEC),
		         rollout_done(&o), o.wanted);
	}
}

static void judge_waiting(const struct judge *j, struct md_release_step *step, size_t started)
{
	const struct md_service *svc = stack_service(j->s, j->r->stack, step->name);
	if (step->action == MD_ACTION_UPDATE && !svc)
		set_step(step, MD_STEP_FAILED, "the service was removed");
	else if (!step->after.n && release_awaited_job(j->s, j->r, release_plan(j->s, j->r), step))
		free(map_del(j->marks, step->name));
	else if (!step->after.n && step->message && idle_time(j, step->name, 0, started) > timeout_of(j->r))
		step->state = MD_STEP_FAILED; /* release_start has refused it all the time */
	for (size_t i = step->after.n; step->state == MD_STEP_WAITING && i--;)
		judge_dependency(j, step, i);
}

/* ---- the release ---- */

static void skip_rest(struct md_release *r, const char *why)
{
	for (size_t i = 0; i < r->steps.n; i++)
		if (r->steps.v[i].state == MD_STEP_WAITING)
			set_step(&r->steps.v[i], MD_STEP_SKIPPED, "%s", why);
}

static void blame(struct md_release *r, const struct md_release_step *step)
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

void release_conclude(struct md_release *r, int64_t now)
{
	const struct md_release_step *failed = first_with_message(r, MD_STEP_FAILED);
	const struct md_release_step *cancelled = first_with_message(r, MD_STEP_SKIPPED);
	blame(r, failed ?: cancelled ?: first_with_message(r, MD_STEP_RUNNING) ?: first_with_message(r, MD_STEP_WAITING));
	for (size_t i = 0; i < r->steps.n; i++)
		if (r->steps.v[i].state <= MD_STEP_RUNNING)
			return;
	r->state = failed ? MD_RELEASE_FAILED : cancelled ? MD_RELEASE_SUPERSEDED : MD_RELEASE_COMPLETED;
	r->ended_at = now;
}

void release_cancel(struct md_release *r, const char *service)
{
	CLEAN_FREE char *why = xasprintf("cancelled by a later update of %s", service);
	skip_rest(r, why);
}

void release_supersede(struct md_release *r, int64_t now)
{
	const struct md_release_step *bad =
		first_with_message(r, MD_STEP_FAILED) ?: first_with_message(r, MD_STEP_RUNNING);
	blame(r, bad);
	skip_rest(r, "");
	r->state = bad ? MD_RELEASE_FAILED : MD_RELEASE_SUPERSEDED;
	r->ended_at = now;
}

void release_progress(const struct store *s, struct md_release *r, struct map *marks, int64_t now)
{
	const struct judge j = { s, r, marks, now };
	size_t started = 0;
	for (size_t i = 0; i < r->steps.n; i++) {
		struct md_release_step *step = &r->steps.v[i];
		const struct md_service *svc = store_get(s, STORE_SERVICE, step->service.s);
		started += step->state != MD_STEP_WAITING;
		if (step->state == MD_STEP_RUNNING && svc)
			judge_running(&j, step, svc);
		else if (step->state == MD_STEP_RUNNING)
			set_step(step, MD_STEP_FAILED, "the service was removed");
	}
	release_meet(s, r);
	for (size_t i = 0; i < r->steps.n; i++) {
		if (r->steps.v[i].state != MD_STEP_WAITING)
			continue;
		judge_waiting(&j, &r->steps.v[i], started);
		if (r->steps.v[i].state == MD_STEP_FAILED)
			skip_rest(r, "");
	}
}
