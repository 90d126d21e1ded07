/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/releases/rollout.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/os/clock.h"
#include "control/features/releases/history.h"
#include "control/manager/feature/feature.h"
#include "control/manager/store/availability.h"
#include "control/model/labels/cron.h"
#include "control/model/stacks/release.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/task.h"
#include "control/manager/orchestrator/gate/group.h"
#include "control/model/labels/stateful.h"

#define DEFAULT_MONITOR_NS (5 * NS_PER_SEC)
#define RECENT_FAILURE_NS (60 * NS_PER_SEC)
/* A failed task that may start again has a successor within milliseconds, so none comes after this time. */
#define GIVEN_UP_NS (3 * NS_PER_SEC)

static bool is_current(const struct rollout *o, const struct md_service *svc, const struct md_task *t)
{
	if (!o->job)
		return md_task_up_to_date(t, svc);

	uint64_t task_iteration = t->job_iteration ? t->job_iteration->index : 0;
	uint64_t job_iteration = svc->job_status ? svc->job_status->iteration.index : 0;
	return task_iteration == job_iteration;
}

static bool is_present(const struct store *s, const struct md_task *t)
{
	const struct md_node *n = store_get(s, STORE_NODE, t->node.s);
	return !md_task_ended(t) && (!n || !md_node_absent(n));
}

static bool is_live(const struct store *s, const struct md_task *t)
{
	return t->desired_state <= MD_TASK_COMPLETE && is_present(s, t);
}

static void count_running(struct rollout *o, const struct store *s, const struct md_service *svc,
                          const struct md_task *t)
{
	if (o->job) {
		o->running++;
		o->unfinished++;
		return;
	}

	CLEAN_FREE char *unreached = task_unreached(s, svc, t);
	if (unreached) {
		snprintf(o->unreached, sizeof(o->unreached), "%s", unreached);
		o->unreached_tasks++;
		o->unfinished++;
	} else {
		o->running++;
	}
}

static void count_live(struct rollout *o, const struct store *s, const struct md_service *svc, const struct md_task *t)
{
	o->settled_at = MAX(o->settled_at, MAX(t->meta.created_at, t->status.timestamp));
	if (t->status.state == MD_TASK_RUNNING)
		o->serving++;
	if (t->status.state >= MD_TASK_STARTING)
		o->begun++;
	if (t->stop_wait && t->stop_wait->cause == MD_STOP_SCALE) {
		CLEAN_FREE char *text = md_stop_wait_text(t->stop_wait);
		snprintf(o->awaited, sizeof(o->awaited), "%s", text);
	}
	uint32_t port = member_awaited_port(s, t);
	if (port && is_current(o, svc, t)) {
		snprintf(o->awaited, sizeof(o->awaited), "a member does not listen on port %u yet", port);
		o->starting++;
	}

	if (!is_current(o, svc, t)) {
		o->unfinished++;
	} else if (t->status.state == MD_TASK_RUNNING) {
		count_running(o, s, svc, t);
	} else {
		o->unfinished++;
		if (t->status.state >= MD_TASK_ASSIGNED)
			o->starting++;
		else if (!streq(t->status.err, ""))
			o->unplaced = t;
	}
}

static uint64_t wanted_of(const struct md_service *svc, size_t nodes)
{
	const struct md_replicated_job *job = svc->spec.mode.replicated_job;
	if (job)
		return job->total_completions.set ? job->total_completions.v : 1;
	if (md_service_mode_of(&svc->spec) == MD_MODE_REPLICATED)
		return md_service_wanted(svc);
	return MAX(nodes, 1);
}

static bool is_resting(const struct rollout *o, const struct md_service *svc)
{
	if (o->job)
		return smap_get(&svc->spec.labels, MD_LABEL_CRON) != NULL;
	return !o->wanted && service_is(svc, SERVICE_SLEEPS);
}

static void note_awaited(struct rollout *o, const struct store *s, const struct md_service *svc)
{
	if (!*o->awaited && md_is_stateful(&svc->spec.labels) && o->begun > o->wanted)
		snprintf(o->awaited, sizeof(o->awaited), "its members stop in turn");

	if (!*o->awaited && o->running && group_awaits_first_ready(s, svc)) {
		snprintf(o->awaited, sizeof(o->awaited), "no task is ready");
		o->starting++;
	}
	if (*o->awaited)
		o->unfinished++;
}

struct rollout rollout_of(const struct store *s, const struct md_service *svc, int64_t since)
{
	struct rollout o = { .job = spec_is_job(&svc->spec), .changed_at = svc->meta.updated_at };
	struct store_list tasks = store_tasks_of_service(s, svc->meta.id);
	CLEAN_MAP struct map nodes = { 0 }; /* A global service wants a task on each of these. */
	bool stopped = false;

	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		bool live = is_live(s, t);
		bool recent = t->meta.updated_at >= since;
		if (live)
			count_live(&o, s, svc, t);
		else if (t->status.state >= MD_TASK_STARTING && is_present(s, t))
			o.stopping++;
		if (md_task_failed(t) && recent)
			o.failure = t;

		if (!is_current(&o, svc, t))
			continue;
		if (t->desired_state == MD_TASK_SHUTDOWN)
			stopped = true;

		if (!live && !md_task_has_result(t))
			continue;
		if (t->status.state == MD_TASK_COMPLETE)
			o.complete++;
		o.changed_at = MAX(o.changed_at, t->meta.updated_at);
		if (!t->slot && (live || o.job || recent))
			map_put(&nodes, t->node.s, NULL);
	}

	/* A task that is restarted after it has ended with 0 has completed nothing. */
	o.repeats = !o.job && o.unfinished && o.complete;
	if (o.repeats)
		o.complete = 0;
	o.wanted = wanted_of(svc, nodes.count);
	o.resting = is_resting(&o, svc);
	note_awaited(&o, s, svc);

	bool ended_early = !o.unfinished && !rollout_converged(&o);
	if (job_is_cancelled(svc) && ended_early)
		o.cancelled = stopped || !o.complete;
	return o;
}

uint64_t rollout_done(const struct rollout *o)
{
	uint64_t done = o->complete;
	if (!o->job)
		done += o->running;
	return MIN(done, o->wanted);
}

bool rollout_converged(const struct rollout *o)
{
	return rollout_done(o) == o->wanted && !*o->awaited;
}

bool rollout_has_given_up(const struct rollout *o, int64_t now)
{
	if (rollout_converged(o) || o->unfinished || !o->failure)
		return false;

	bool clock_set_back = o->changed_at > now;
	return clock_set_back || now - o->changed_at > GIVEN_UP_NS;
}

const char *rollout_obstacle(const struct rollout *o)
{
	const struct md_task *t = o->unplaced ?: o->failure;
	if (t && t->status.err)
		return t->status.err;
	return *o->unreached ? o->unreached : o->awaited;
}

int64_t rollout_monitor(const struct md_service *svc)
{
	if (svc->spec.update && svc->spec.update->monitor)
		return svc->spec.update->monitor;
	return DEFAULT_MONITOR_NS;
}

static int update_state(const struct md_service *svc)
{
	return svc->update_status ? svc->update_status->state : MD_UPDATE_NONE;
}

bool rollout_is_stable(const struct rollout *o, const struct md_service *svc, int64_t now)
{
	if (o->job || !o->wanted || update_state(svc) == MD_UPDATE_COMPLETED)
		return true;
	if (update_state(svc) == MD_UPDATE_UPDATING)
		return false;

	bool clock_set_back = o->changed_at > now;
	return clock_set_back || now - o->changed_at >= rollout_monitor(svc);
}

bool service_update_is_paused(const struct md_service *svc)
{
	int state = update_state(svc);
	return state == MD_UPDATE_PAUSED || state == MD_UPDATE_ROLLBACK_PAUSED;
}

/* A task that has just started counts, unless one has failed a moment ago. */
bool service_is_up(const struct store *s, const struct md_service *svc, int64_t now)
{
	if (service_update_is_paused(svc))
		return false;

	const struct rollout o = rollout_of(s, svc, now - RECENT_FAILURE_NS);
	if (o.resting)
		return true;
	if (!rollout_converged(&o))
		return false;
	return !o.failure || rollout_is_stable(&o, svc, now);
}

bool service_runs(const struct store *s, const struct md_service *svc, int64_t now, struct rollout *o)
{
	*o = rollout_of(s, svc, now - RECENT_FAILURE_NS);
	if (service_update_is_paused(svc))
		return false;
	if (o->resting || (o->job && (rollout_converged(o) || job_is_running(s, svc))))
		return true;

	/* A program that ends with 0 may wait for a long restart delay. */
	if (!rollout_converged(o))
		return o->repeats && !o->failure && !*o->awaited && o->running + o->starting >= o->wanted;
	/* The time comes from a node's clock, which may be ahead. */
	return !o->failure || llabs(now - o->settled_at) >= MIN(rollout_monitor(svc), DEFAULT_MONITOR_NS);
}

bool service_kept_its_tasks(const struct store *s, const struct md_service *svc, int64_t since, int64_t now)
{
	const struct rollout o = rollout_of(s, svc, now - RECENT_FAILURE_NS);
	if (o.failure || o.unfinished || o.stopping || update_state(svc) != MD_UPDATE_NONE)
		return false;

	/* The watch of a task that has just started goes on, although another change has taken over. */
	if (now - o.settled_at < MIN(rollout_monitor(svc), DEFAULT_MONITOR_NS))
		return false;
	return o.running == o.wanted && o.settled_at < since;
}

static struct rollout present_run(const struct store *s, const struct md_service *svc)
{
	return rollout_of(s, svc, svc->job_status ? svc->job_status->last_execution : 0);
}

bool job_is_cancelled(const struct md_service *svc)
{
	return svc->job_status && svc->job_status->clock == MD_JOB_CANCELLED;
}

bool job_is_running(const struct store *s, const struct md_service *svc)
{
	if (!svc || !spec_is_job(&svc->spec))
		return false;

	const struct rollout o = present_run(s, svc);
	if (o.begun)
		return true;

	/* A job that keeps failing may be interrupted between two attempts. */
	if (rollout_converged(&o) || o.failure || o.unplaced)
		return false;

	bool between_tasks = o.complete && !o.resting && !o.cancelled;
	return o.unfinished || between_tasks;
}

bool job_has_failed(const struct store *s, const struct md_service *svc)
{
	if (!spec_is_job(&svc->spec))
		return false;

	const struct rollout o = present_run(s, svc);
	if (o.resting || o.unfinished || rollout_converged(&o))
		return false;
	return o.failure || o.cancelled;
}

bool rollout_meets(const struct rollout *o, int condition)
{
	if (condition == MD_CONDITION_COMPLETED)
		return o->wanted && o->complete >= o->wanted;

	/* The first packet wakes a sleeping service, and waits until it is healthy. */
	if (o->resting && !o->job)
		return true;

	if (condition == MD_CONDITION_HEALTHY) {
		if (o->job)
			return o->running || o->complete;
		return o->wanted && o->running >= o->wanted;
	}

	bool scaled_to_zero = !o->wanted && !o->job;
	return o->serving || o->complete || scaled_to_zero;
}
