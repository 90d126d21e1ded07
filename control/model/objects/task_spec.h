/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the template of a task: its container, resources, restart policy, placement and networks. */
#pragma once

#include "control/model/objects/container_spec.h"

enum md_restart_condition : int {
	MD_RESTART_UNSET,
	MD_RESTART_NONE,
	MD_RESTART_ON_FAILURE,
	MD_RESTART_ANY,
	MD_RESTART_MAX
};

struct md_limit {
	int64_t nano_cpus, memory_bytes, pids;
};
struct md_resource_requirements {
	struct md_limit *limits;
	struct md_resources *reservations;
};
struct md_restart_policy {
	enum md_restart_condition condition;
	struct opt_i64 delay;
	struct opt_u64 max_attempts;
	struct opt_i64 window;
};
struct md_spread {
	char *descriptor;
};
struct md_preference {
	struct md_spread *spread;
};
struct md_placement {
	struct str_list constraints;
	SCH_LIST(struct md_preference) preferences;
	uint64_t max_replicas;
	SCH_LIST(struct md_platform) platforms;
};
struct md_network_config { /* how a service or task attaches to a network */
	char *target;      /* network id (or name, before the API resolved it) */
	struct str_list aliases;
	struct str_map driver_opts;
	char *ipv4;            /* internal: the requested address; standalone containers only */
	struct str_list links; /* internal: "container:alias" */
	char *mac;             /* internal: the requested MAC address; standalone containers only */
};
struct md_device { /* a device of the host in a container */
	char *host, *container, *access;
};
/* Options that only standalone containers have. Empty strings mean docker's defaults. */
struct md_privilege_spec {
	bool privileged;
	char *pid_mode, *ipc_mode, *uts_mode, *cgroupns_mode; /* "host", "private", "container:ID" */
	char *network_of;                                     /* id of the container whose network it shares */
	SCH_LIST(struct md_device) devices;
	struct str_list device_rules; /* "c 1:3 rwm" */
	int64_t cpu_shares, memory_swap, memory_reservation;
	char *cpuset_cpus, *cpuset_mems; /* "0-2,4" */
	bool own_paths;                  /* masked and readonly replace the usual system paths */
	struct str_list masked, readonly;
	struct str_map annotations; /* for the OCI runtime */
	char *domainname;
};
enum md_again : int { MD_AGAIN_NO, MD_AGAIN_ON_FAILURE, MD_AGAIN_ALWAYS, MD_AGAIN_UNLESS_STOPPED, MD_AGAIN_MAX };
/* A task without a service: a standalone container (docker run), or an address lease (agent/standalone/leases.h). */
struct md_attachment_spec {
	char *container_id;
	char *name;       /* internal, unique on its node; shown as the container's name */
	bool auto_remove; /* internal: it is deleted when it has ended; of a lease: it is an initial one */
	bool stdin_once;  /* internal: its input ends when the first client's does */
	bool no_network;  /* internal: it has loopback only */
	char *previous;   /* internal: the task of the same container's last run, whose files it takes over */
	/* internal: */
	bool local; /* its node manages it; false in what earlier releases left to the managers */
	enum md_again again;
	uint32_t again_max; /* MD_AGAIN_ON_FAILURE: restarts in a row, 0 = any number */
	struct md_privilege_spec *privileges;
	char *host_config; /* JSON; read it with md_host_config_of (host_config.h) */
};
struct md_task_spec {
	struct md_container_spec *container;
	struct md_attachment_spec *attachment;
	struct md_resource_requirements *resources;
	struct md_restart_policy *restart;
	struct md_placement *placement;
	SCH_LIST(struct md_network_config) networks;
	struct md_driver *log_driver;
	uint64_t force_update;
	char *runtime;
};

extern const struct sch_enum md_restart_condition_names, md_again_names;
extern const struct schema md_resource_requirements_schema, md_restart_policy_schema, md_placement_schema,
	md_network_config_schema, md_task_spec_schema;
