/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a service: its spec, and the status of its update or job. */
#pragma once

#include "control/model/objects/endpoint.h"
#include "control/model/objects/task_spec.h"

enum md_failure_action : int {
	MD_FAILURE_UNSET,
	MD_FAILURE_PAUSE,
	MD_FAILURE_CONTINUE,
	MD_FAILURE_ROLLBACK,
	MD_FAILURE_MAX
};
enum md_update_order : int { MD_ORDER_UNSET, MD_ORDER_STOP_FIRST, MD_ORDER_START_FIRST, MD_ORDER_MAX };
enum md_update_state : int {
	MD_UPDATE_NONE,
	MD_UPDATE_UPDATING,
	MD_UPDATE_PAUSED,
	MD_UPDATE_COMPLETED,
	MD_UPDATE_ROLLBACK_STARTED,
	MD_UPDATE_ROLLBACK_PAUSED,
	MD_UPDATE_ROLLBACK_COMPLETED,
	MD_UPDATE_STATE_MAX
};
enum md_service_mode { MD_MODE_REPLICATED, MD_MODE_GLOBAL, MD_MODE_REPLICATED_JOB, MD_MODE_GLOBAL_JOB, MD_MODE_MAX };

struct md_replicated {
	struct opt_u64 replicas;
};
struct md_replicated_job {
	struct opt_u64 max_concurrent, total_completions;
};
struct md_mode { /* exactly one is set; all NULL means replicated, 1 */
	struct md_replicated *replicated;
	struct md_empty *global;
	struct md_replicated_job *replicated_job;
	struct md_empty *global_job;
};
struct md_update_config {
	uint64_t parallelism;
	int64_t delay;
	enum md_failure_action failure_action;
	int64_t monitor;
	double max_failure_ratio;
	enum md_update_order order;
};
struct md_service_spec {
	char *name;
	struct str_map labels;
	struct md_task_spec task;
	struct md_mode mode;
	struct md_update_config *update, *rollback;
	SCH_LIST(struct md_network_config) networks; /* the API's old place; task.networks has them too */
	struct md_endpoint_spec *endpoint;
};
struct md_update_status {
	enum md_update_state state;
	task_id failed_task; /* internal: the task that has paused the update, or begun the rollback */
	int64_t started_at, completed_at;
	char *message;
	uint32_t
		waits_at; /* internal: from this offset on the message says what the update waits for; 0: it does not */
	/* internal: it is a step of a stack's rollback. It has the states of an update, which clients of releases wait for. */
	bool undoes;
};
/* internal: how many slots of a service with mesh.ready were ready when its update began. */
struct md_ready_before {
	uint64_t ready, slots;
	bool unchecked; /* The tasks had no check, so it is unknown how many will pass it. */
};
/* internal: has the job a label mesh.cron (control/model/labels/cron.h), and has its present iteration begun? */
enum md_job_clock : uint8_t {
	MD_JOB_UNTIMED,
	MD_JOB_RESTS,
	MD_JOB_RUNS,
	MD_JOB_CANCELLED, /* untimed; its run ends at the first failure */
};
struct md_job_status {
	struct md_version iteration;
	int64_t last_execution;
	enum md_job_clock clock;
	/* of a job with mesh.cron: */
	int64_t next_execution;
	char *schedule;  /* internal: the labels from which next_execution was counted ... */
	int64_t counted; /* internal: ... and when */
	uint64_t missed; /* how many of its times got no run */
	int64_t last_missed;
	char *missed_reason;
	char *error; /* why it has no next time */
};
/* internal: of a service with the label mesh.autoscale, whose number of tasks the leader decides. */
struct md_scale {
	uint64_t target;     /* how many tasks it wants now */
	uint64_t before;     /* the target before this one */
	int64_t since;       /* when target was chosen */
	char *why;           /* "612 open connections, 200 a task" */
	uint64_t floor;      /* asked for by hand: not fewer ... */
	int64_t floor_until; /* ... until then */
	char *withheld;      /* why it gets no more tasks although its load needs them; NULL: none are withheld */
};
/* internal: an anonymous volume that a task has written. The next task of the slot takes it over. */
struct md_slot_volume {
	uint64_t slot;
	char *target, *name;
};
/* internal: the guessed ports at which the front door has reached tasks of a service, oldest first, as "8080/tcp". */
struct md_reached {
	struct str_list ports;
};
struct md_earlier_spec { /* history.h */
	uint64_t number;
	int64_t since;
	struct bytes spec; /* an encoded struct md_service_spec */
	char *user;
};
struct md_service {
	struct md_meta meta;
	struct md_service_spec spec;
	struct md_service_spec *previous_spec;
	struct md_endpoint endpoint;
	struct md_update_status *update_status;
	struct md_job_status *job_status;
	struct md_version spec_version;           /* internal: changes with spec.task and endpoint */
	struct md_version *previous_spec_version; /* internal */
	uint64_t rebalance;                       /* internal: how many tasks may still be moved to even out */
	struct md_scale *scale;                   /* internal: NULL unless the service is autoscaled */
	SCH_LIST(struct md_slot_volume) slot_volumes;
	/* These sources of bind mounts were files when a task ran, so no node makes a folder in their place. */
	struct str_list mounted_files;
	SCH_LIST(struct md_earlier_spec) earlier; /* internal: oldest first */
	uint64_t spec_number;                     /* internal: 0 until the history begins */
	int64_t spec_since;                       /* internal */
	struct md_ready_before *ready_before;     /* internal: NULL outside updates */
	struct md_reached *reached;               /* internal: NULL if no ports were recorded, as by 0.5.0 */
	char *spec_user;                          /* internal: who has asked for the spec; NULL: not known */
};

extern const struct sch_enum md_failure_action_names, md_update_order_names, md_update_state_names;
extern const struct schema md_update_config_schema, md_service_spec_schema, md_scale_schema, md_service_schema;

enum md_service_mode md_service_mode_of(const struct md_service_spec *s);
/* Replicas in the spec; 0 for the other modes. */
uint64_t md_service_replicas(const struct md_service_spec *s);
/* How many tasks a replicated service wants now: the replicas of its spec, or what the leader decided; else 0. */
uint64_t md_service_wanted(const struct md_service *s);
/* NULL: the service is not on that network. */
const struct md_network_config *md_service_network(const struct md_service *svc, const char *network);
/* Set unset fields to docker's defaults. */
void md_service_spec_defaults(struct md_service_spec *s);
