/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the settings of a standalone container that the task's spec has no field for, as typed fields.
 * Format: they are stored as the JSON of the request's HostConfig (md_attachment_spec.host_config), which managers and
 *         earlier releases keep without reading it. Only this file converts that text; docker inspect echoes it.
 * Owner:  CLEAN_HOST_CONFIG or md_host_config_fini frees a struct.
 */
#pragma once

#include "control/model/objects/common.h"

#define MD_RUN_CONFIG "Config" /* the key of md_run_config in the stored JSON; HostConfig has no such member */

struct md_run_config {
	struct str_list exposed; /* "80/tcp" */
	struct str_list volumes; /* paths of anonymous volumes */
	bool attach_in, attach_out, attach_err;
};
struct md_host_config {
	bool stored; /* false: a service's task, or a container of a release that stored none */
	struct md_run_config config;
	char *network_mode, *cgroup_parent, *volume_driver;
	struct str_list binds, security;
	struct str_list mount_targets; /* of --mount, not of -v and --tmpfs */
	struct str_map tmpfs;          /* path -> options */
	int64_t cpu_quota, cpu_period; /* microseconds; 0: not given */
	struct opt_i64 swappiness;
	uint16_t rows, cols; /* of the client's terminal; 0: unknown */
};
extern const struct schema md_host_config_schema, md_run_config_schema;

/* NULL gives an empty struct. */
struct md_host_config md_host_config_parse(const char *text);
struct md_host_config md_host_config_of(const struct md_task *t);
void md_host_config_fini(struct md_host_config *h);
#define CLEAN_HOST_CONFIG __attribute__((cleanup(md_host_config_fini)))
/* A copy of the stored text with another quota and period. NULL in, NULL out. Caller frees. */
char *md_host_config_with_cpu(const char *text, int64_t quota, int64_t period);

#define MD_CGROUP_PARENT_MAX 200
bool md_cgroup_parent_valid(const char *parent);
/* The cgroup of a task. all: the one of the daemon's tasks, where a relative parent begins too. Caller frees. */
char *md_task_cgroup(const struct md_task *t, const char *all);

/* Adds the ports that a container exposes, "80/tcp", once each: its own, and those of its image (nullable). */
void md_exposed_ports(const struct md_task *t, const struct str_list *of_image, struct str_list *out);
