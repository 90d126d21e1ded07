/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/releases/rollout.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/os/clock.h"
#include "control/manager/feature/feature.h"
#include "control/model/labels/cron.h"
#include "control/model/stacks/release.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/task.h"

#define MONITOR (5 * NS_PER_SEC)

static bool is_current(const struct rollout *o, const struct md_service *svc, const struct md_task *t)
{
	if (!o->job)
		return t->spec_version.index == svc->spec_version.index;
	return (t->job_iteration ? t->job_iteration->index : 0) ==
	       (svc->job_status ? svc->job_status->iteration.index : 0);
}

static void count_live(struct rollout *o, const struct store *s, const struct md_service *svc, const struct md_task *t,
                       bool current)
{
	bool runs = t->status.state == MD_TASK_RUNNING;
	CLEAN_FREE char *unreached = current && runs && !o->job ? task_unreached(s, svc, t) : NULL;
	if (unreached)
		snprintf(o->unreached, sizeof(o->unreached), "%s", unreached);
	o->serving += runs;
	o->begun += t->status.state >= MD_TASK_STARTING;
	o->running += current && runs && !unreached;
	o->unfinished += !current || !runs || unreached || o->job;
	o->starting += current && !runs && t->status.state >= MD_TASK_ASSIGNED;
	if (current && t->status.state < MD_TASK_ASSIGNED && !streq(t->status.err, ""))
		o->unplaced = t;
}

static uint64_t wanted_of(const struct md_service *svc, size_t nodes)
{
	const struct md_replicated_job *job = svc->spec.mode.replicated_job;
	if (job)
		return job->total_completions.set ? job->total_completions.v : 1;
	return md_service_mode_of(&svc->spec) == MD_MODE_REPLICATED ? md_service_wanted(svc) : MAX(nodes, 1);
}

struct rollout rollout_of(const struct store *s, const struct md_service *svc, int64_t since)
{
	struct rollout o = { .job = md_service_mode_of(&svc->spec) >= MD_MODE_REPLICATED_JOB,
		             .changed_at = svc->meta.updated_at };
	struct store_list tasks = store_tasks_of_service(s, svc->meta.id);
	CLEAN_MAP struct map nodes = { 0 };
	bool stopped = false;
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		const struct md_node *n = store_get(s, STORE_NODE, t->node.s);
		bool current = is_current(&o, svc, t);
		bool live = !md_task_ended(t) && t->desired_state <= MD_TASK_COMPLETE && !(n && md_node_absent(n));
		if (live)
			count_live(&o, s, svc, t, current);
		if (md_task_failed(t) && t->meta.updated_at >= since)
			o.failure = t;
		stopped |= current && t->desired_state == MD_TASK_SHUTDOWN;
		if (!current || !(live || md_task_has_result(t)))
			continue;
		o.complete += t->status.state == MD_TASK_COMPLETE;
		o.changed_at = MAX(o.changed_at, t->meta.updated_at);
		if (!t->slot && (live || o.job || t->meta.updated_at >= since))
			map_put(&nodes, t->node.s, NULL);
	}
	/* A task that is restarted after it has ended with 0 has completed nothing. */
	if (!o.job && o.unfinished)
		o.complete = 0;
	o.wanted = wanted_of(svc, nodes.count);
	o.resting = o.job ? smap_get(&svc->spec.labels, MD_LABEL_CRON) != NULL
	                  : !o.wanted && service_is(svc, SERVICE_SLEEPS);
	o.cancelled = job_is_cancelled(svc) && !o.unfinished && !rollout_converged(&o) && (stopped || !o.complete);
	return o;
}

uint64_t rollout_done(const struct rollout *o)
{
	return MIN(o->complete + (o->job ? 0 : o->running), o->wanted);
}

bool rollout_converged(const struct rollout *o)
{
	return rollout_done(o) == o->wanted;
}

int64_t rollout_monitor(const struct md_service *svc)
{
	return svc->spec.update && svc->spec.update->monitor ? svc->spec.update->monitor : MONITOR;
}

bool rollout_is_stable(const struct rollout *o, const struct md_service *svc, int64_t now)
{
	int update = svc->update_status ? svc->update_status->state : MD_UPDATE_NONE;
	if (o->job || !o->wanted || update == MD_UPDATE_COMPLETED)
		return true;
	return update != MD_UPDATE_UPDATING && (o->changed_at > now || now - o->changed_at >= rollout_monitor(svc));
}

/* A task that has just started counts, unless one has failed a moment ago. */
bool service_is_up(const struct store *s, const struct md_service *svc, int64_t now)
{
	int update = svc->update_status ? svc->update_status->state : MD_UPDATE_NONE;
	const struct rollout o = rollout_of(s, svc, now - 60 * NS_PER_SEC);
	if (update == MD_UPDATE_PAUSED || update == MD_UPDATE_ROLLBACK_PAUSED)
		return false;
	return o.resting || (rollout_converged(&o) && (!o.failure || rollout_is_stable(&o, svc, now)));
}

static struct rollout present_run(const struct store *s, const struct md_service *svc)
{
	return rollout_of(s, svc, svc->job_status ? svc->job_status->last_execution : 0);
}

bool job_is_cancelled(const struct md_service *svc)
{
	return svc->job_status && svc->job_status->clock == MD_JOB_CANCELLED;
}

/* A job that fails again and again gives way between two attempts. */
bool job_works(const struct store *s, const struct md_service *svc)
{
	if (!svc || md_service_mode_of(&svc->spec) < MD_MODE_REPLICATED_JOB)
		return false;
	const struct rollout o = present_run(s, svc);
	bool goes_on = o.unfinished || (o.complete && !o.resting && !o.cancelled);
	return o.begun || (goes_on && !rollout_converged(&o) && !o.failure && !o.unplaced);
}

bool job_has_failed(const struct store *s, const struct md_service *svc)
{
	if (md_service_mode_of(&svc->spec) < MD_MODE_REPLICATED_JOB)
		return false;
	const struct rollout o = present_run(s, svc);
	return !o.resting && (o.failure || o.cancelled) && !o.unfinished && !rollout_converged(&o);
}

bool rollout_meets(const struct rollout *o, int condition)
{
	if (condition == MD_CONDITION_COMPLETED)
		return o->wanted && o->complete >= o->wanted;
	if (o->resting && !o->job) /* the first packet wakes it, and waits until it is healthy */
		return true;
	if (condition == MD_CONDITION_HEALTHY)
		return o->job ? o->running || o->complete : o->wanted && o->running >= o->wanted;
	return o->serving || o->complete || (!o->wanted && !o->job);
}
