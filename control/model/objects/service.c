/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/objects/service.h"

#include "base/core/mem.h"

MD_NAMES(md_failure_action_names, "", "pause", "continue", "rollback");
MD_NAMES(md_update_order_names, "", "stop-first", "start-first");
MD_NAMES(md_update_state_names, "", "updating", "paused", "completed", "rollback_started", "rollback_paused",
         "rollback_completed");
static_assert(ARRAY_SIZE(md_update_state_names_text) == MD_UPDATE_STATE_MAX, "one text an update state");

#define T md_replicated
static SCHEMA(SF(1, OPT_U64, "Replicas", replicas, 0));
#undef T

#define T md_replicated_job
static SCHEMA(SF(1, OPT_U64, "MaxConcurrent", max_concurrent, 0),
              SF(2, OPT_U64, "TotalCompletions", total_completions, 0));
#undef T

#define T md_mode
static SCHEMA(SF_PTR(1, "Replicated", replicated, md_replicated, 0),
              SF_PTR(2, "Global", global, md_empty, 0),
              SF_PTR(3, "ReplicatedJob", replicated_job, md_replicated_job, 0),
              SF_PTR(4, "GlobalJob", global_job, md_empty, 0));
#undef T

#define T md_update_config
SCHEMA(SF(1, U64, "Parallelism", parallelism, SCH_ALWAYS),
       SF(2, I64, "Delay", delay, 0),
       SF_ENUM(3, "FailureAction", failure_action, &md_failure_action_names, 0),
       SF(4, I64, "Monitor", monitor, 0),
       SF(5, F64, "MaxFailureRatio", max_failure_ratio, SCH_ALWAYS),
       SF_ENUM(6, "Order", order, &md_update_order_names, SCH_ALWAYS));
#undef T

#define T md_service_spec
SCHEMA(SF(1, STR, "Name", name, SCH_ALWAYS),
       SF(2, MAP, "Labels", labels, SCH_ALWAYS),
       SF_OBJ(3, "TaskTemplate", task, md_task_spec, SCH_ALWAYS),
       SF_OBJ(4, "Mode", mode, md_mode, SCH_ALWAYS),
       SF_PTR(5, "UpdateConfig", update, md_update_config, 0),
       SF_PTR(6, "RollbackConfig", rollback, md_update_config, 0),
       SF_LIST(7, "Networks", networks, md_network_config, 0),
       SF_PTR(8, "EndpointSpec", endpoint, md_endpoint_spec, 0));
#undef T

#define T md_update_status
static SCHEMA(SF_ENUM(1, "State", state, &md_update_state_names, 0),
              SF(60, ID, "failed_task", failed_task, SCH_INTERNAL),
              SF(2, TIME, "StartedAt", started_at, 0),
              SF(3, TIME, "CompletedAt", completed_at, 0),
              SF(4, STR, "Message", message, 0),
              SF(5, U32, "waits_at", waits_at, SCH_INTERNAL),
              SF(6, BOOL, "undoes", undoes, SCH_INTERNAL | SCH_SINCE(24)));
#undef T

#define T md_ready_before
static SCHEMA(SF(1, U64, "ready", ready, 0), SF(2, U64, "slots", slots, 0), SF(3, BOOL, "unchecked", unchecked, 0));
#undef T

#define T md_job_status
static SCHEMA(SF_OBJ(1, "JobIteration", iteration, md_version, SCH_ALWAYS),
              SF(2, TIME, "LastExecution", last_execution, 0),
              SF(3, TIME, "NextExecution", next_execution, 0),
              SF(4, U8, "clock", clock, SCH_INTERNAL),
              SF(5, STR, "schedule", schedule, SCH_INTERNAL),
              SF(6, I64, "counted", counted, SCH_INTERNAL),
              SF(7, U64, "Missed", missed, 0),
              SF(8, TIME, "LastMissed", last_missed, 0),
              SF(9, STR, "MissedReason", missed_reason, 0),
              SF(10, STR, "Error", error, 0));
#undef T

#define T md_scale
SCHEMA(SF(1, U64, "target", target, 0),
       SF(2, U64, "before", before, 0),
       SF(3, I64, "since", since, 0),
       SF(4, STR, "why", why, 0),
       SF(5, U64, "floor", floor, 0),
       SF(6, I64, "floor_until", floor_until, 0),
       SF(7, STR, "withheld", withheld, 0));
#undef T

#define T md_slot_volume
static SCHEMA(SF(1, U64, "slot", slot, 0), SF(2, STR, "target", target, 0), SF(3, STR, "name", name, 0));
#undef T

#define T md_reached
static SCHEMA(SF(1, STRS, "ports", ports, SCH_SINCE(24)));
#undef T

#define T md_earlier_spec
static SCHEMA(SF(1, U64, "number", number, 0), SF(2, I64, "since", since, 0), SF(3, BYTES, "spec", spec, 0),
              SF(4, STR, "user", user, SCH_SINCE(25)));
#undef T

#define T md_service
SCHEMA(SF_OBJ(1, "", meta, md_meta, SCH_INLINE | SCH_READONLY),
       SF_OBJ(2, "Spec", spec, md_service_spec, SCH_ALWAYS),
       SF_PTR(3, "PreviousSpec", previous_spec, md_service_spec, 0),
       SF_OBJ(4, "Endpoint", endpoint, md_endpoint, SCH_ALWAYS),
       SF_PTR(5, "UpdateStatus", update_status, md_update_status, 0),
       SF_PTR(6, "JobStatus", job_status, md_job_status, 0),
       SF_OBJ(7, "spec_version", spec_version, md_version, SCH_INTERNAL),
       SF_PTR(8, "previous_spec_version", previous_spec_version, md_version, SCH_INTERNAL),
       /* 9 was used by an earlier version. */
       SF(10, U64, "rebalance", rebalance, SCH_INTERNAL),
       SF_PTR(11, "mesh.autoscale", scale, md_scale, SCH_INTERNAL),
       SF_LIST(12, "slot_volumes", slot_volumes, md_slot_volume, SCH_INTERNAL),
       SF_LIST(13, "earlier_specs", earlier, md_earlier_spec, SCH_INTERNAL),
       SF(17, STRS, "mounted_files", mounted_files, SCH_INTERNAL),
       SF(14, U64, "spec_number", spec_number, SCH_INTERNAL),
       SF(15, I64, "spec_since", spec_since, SCH_INTERNAL),
       SF(40, STR, "spec_user", spec_user, SCH_INTERNAL | SCH_SINCE(25)),
       SF_PTR(16, "ready_before", ready_before, md_ready_before, SCH_INTERNAL),
       SF_PTR(31, "reached", reached, md_reached, SCH_INTERNAL | SCH_SINCE(24)));
#undef T

enum md_service_mode md_service_mode_of(const struct md_service_spec *s)
{
	if (s->mode.global)
		return MD_MODE_GLOBAL;
	if (s->mode.replicated_job)
		return MD_MODE_REPLICATED_JOB;
	if (s->mode.global_job)
		return MD_MODE_GLOBAL_JOB;
	return MD_MODE_REPLICATED;
}

uint64_t md_service_replicas(const struct md_service_spec *s)
{
	if (md_service_mode_of(s) != MD_MODE_REPLICATED)
		return 0;
	return s->mode.replicated && s->mode.replicated->replicas.set ? s->mode.replicated->replicas.v : 1;
}

uint64_t md_service_wanted(const struct md_service *s)
{
	if (s->scale && md_service_mode_of(&s->spec) == MD_MODE_REPLICATED)
		return s->scale->target;
	return md_service_replicas(&s->spec);
}

const struct md_network_config *md_service_network(const struct md_service *svc, const char *network)
{
	for (size_t i = 0; i < svc->spec.task.networks.n; i++)
		if (streq(svc->spec.task.networks.v[i].target, network))
			return &svc->spec.task.networks.v[i];
	return NULL;
}
