/* SPDX-License-Identifier: GPL-2.0-or-later */
/* GET /_mesh/services/{id}/change: how far a change of the service has come. */
#include "control/features/releases/change.h"

#include <sys/param.h>

#include "base/os/clock.h"
#include "control/api/system/handlers.h"
#include "control/api/engine/handlers.h"
#include "control/features/releases/api/handlers.h"
#include "control/manager/orchestrator/step/update_config.h"
#include "control/model/objects/node.h"
#include "control/model/objects/task.h"

/* The tasks of a larger service are only counted. */
constexpr size_t TASKS_LISTED_MAX = 20;

static void write_tasks(struct jw *w, const struct store *s, const struct md_service *svc, uint64_t wanted)
{
	CLEAN_MAP struct map slots = { 0 };
	size_t listed = 0;

	if (wanted <= TASKS_LISTED_MAX)
		change_pick_tasks(s, svc, &slots);
	jw_kopen(w, "Tasks", '[');
	MAP_FOREACH(&slots, e) {
		const struct md_task *t = e->value;
		if (listed++ >= TASKS_LISTED_MAX)
			continue;

		jw_open(w, '{');
		jw_kint(w, "Slot", (int64_t)t->slot);
		jw_kstr(w, "NodeID", t->node.s);
		jw_kstr(w, "DesiredState", md_task_state_names.names[t->desired_state]);
		jw_kopen(w, "Status", '{');
		jw_kstr(w, "State", md_task_state_names.names[t->status.state]);
		jw_kstr(w, "Err", t->status.err ?: "");
		jw_close(w, '}');
		jw_close(w, '}');
	}
	jw_close(w, ']');
}

static void write_job(struct jw *w, const struct md_service *svc, const struct service_change *c)
{
	const struct md_replicated_job *job = svc->spec.mode.replicated_job;
	const struct rollout *o = &c->rollout;
	uint64_t left = o->wanted - rollout_done(o);
	uint64_t at_once = job && job->max_concurrent.v ? MIN(job->max_concurrent.v, left) : left;

	jw_kopen(w, "Job", '{');
	jw_kbool(w, "Scheduled", c->scheduled);
	if (c->scheduled && svc->job_status->next_execution)
		jw_ktime(w, "NextExecution", svc->job_status->next_execution);
	jw_kint(w, "Active", (int64_t)o->unfinished);
	jw_kint(w, "Allowed", (int64_t)MAX(at_once, o->unfinished));
	if (o->failure && o->failure->status.err)
		jw_kstr(w, "Err", o->failure->status.err);
	jw_close(w, '}');
}

static void write_update(struct jw *w, const struct md_service *svc)
{
	jw_kbool(w, "Updating", update_runs(svc));
	if (update_wait_of(svc))
		jw_kstr(w, "WaitsFor", update_wait_of(svc));
	if (update_state_of(svc) >= MD_UPDATE_ROLLBACK_STARTED) {
		jw_kopen(w, "Rollback", '{');
		jw_kstr(w, "Message", svc->update_status->message ?: "");
		jw_close(w, '}');
	}
}

static void reply_change(struct req *r, const struct md_service *svc, struct change_query q)
{
	const struct service_change c = change_of(r->store, svc, q);
	struct jw w = jw_begin('{');

	jw_kstr(&w, "Name", svc->spec.name);
	jw_kstr(&w, "State", change_state_names[c.state]);
	jw_kstr(&w, "Message", c.message);
	jw_ktime(&w, "Now", q.now);
	jw_kbool(&w, "Global", svc->spec.mode.global || svc->spec.mode.global_job);
	jw_kint(&w, "Wanted", (int64_t)c.rollout.wanted);
	jw_kint(&w, "Running", (int64_t)c.rollout.running);
	jw_kint(&w, "Complete", (int64_t)c.rollout.complete);
	jw_kbool(&w, "Ended", c.ended);
	if (c.state == CHANGE_VERIFYING && c.watch_left)
		jw_kint(&w, "WatchLeft", c.watch_left);
	write_update(&w, svc);
	if (c.rollout.job)
		write_job(&w, svc, &c);
	else
		write_tasks(&w, r->store, svc, c.rollout.wanted);
	req_reply_close(r, 200, &w);
}

static int read_query(struct req *r, const struct md_service *svc, struct change_query *q, struct mesh_err *err)
{
	int64_t release;
	int rc = req_number(r, "release", 0, &release, err);
	if (rc)
		return rc;
	if (release < 0)
		return mesh_fail(err, MESH_E_INVALID, "release: the number of a release is needed");

	rc = req_time(r, "since", &q->since, err);
	if (rc)
		return rc;
	if (q->since < 0)
		return mesh_fail(err, MESH_E_INVALID, "since: the Now of an earlier answer is needed");

	q->release = (uint64_t)release;
	/* Only an automatic rollback leaves no previous spec. */
	q->is_rollback = q->since || release ? req_flag(r, "rollback") : svc->previous_spec != NULL;
	q->delivered = r->api->ops->delivered && r->api->ops->delivered(r->api->arg);
	q->now = clock_wall_ns();
	return 0;
}

void api_mesh_service_change(struct req *r)
{
	const struct md_service *svc = need_object(r, STORE_SERVICE);
	if (!svc)
		return;

	/* The leader's clock has timed the tasks, and only it knows what nodes have. A leader of 0.5.0 lacks this route. */
	const struct md_node *leader = api_other_leader(r);
	if (leader && leader->description.level >= STORE_LEVEL_PRIVATE) {
		forward_to(r, leader->meta.id, r->path);
		return;
	}

	struct mesh_err err = { 0 };
	struct change_query q = { 0 };
	if (req_goes_on(r, read_query(r, svc, &q, &err), &err))
		reply_change(r, svc, q);
}
