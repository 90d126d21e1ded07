/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what a container runs: its image, command, mounts, health check and rights. */
#pragma once

#include "control/model/objects/common.h"

enum md_mount_type : int {
	MD_MOUNT_UNSET,
	MD_MOUNT_BIND,
	MD_MOUNT_VOLUME,
	MD_MOUNT_TMPFS,
	MD_MOUNT_NPIPE,
	MD_MOUNT_CLUSTER,
	MD_MOUNT_IMAGE,
	MD_MOUNT_TYPE_MAX
};

struct md_bind_options {
	char *propagation;
	bool non_recursive, create_mountpoint, read_only_non_recursive, read_only_force_recursive;
};
struct md_volume_options {
	bool no_copy;
	struct str_map labels;
	char *subpath;
	struct md_driver *driver;
};
struct md_tmpfs_options {
	int64_t size_bytes;
	uint32_t mode;
};
struct md_mount {
	enum md_mount_type type;
	char *source, *target;
	bool read_only;
	char *consistency;
	struct md_bind_options *bind;
	struct md_volume_options *volume;
	struct md_tmpfs_options *tmpfs;
};
struct md_credential_spec {
	char *config, *file, *registry;
};
struct md_selinux {
	bool disable;
	char *user, *role, *type, *level;
};
struct md_seccomp {
	char *mode;
	struct bytes profile;
};
struct md_apparmor {
	char *mode;
};
struct md_privileges {
	struct md_credential_spec *credential_spec;
	struct md_selinux *selinux;
	struct md_seccomp *seccomp;
	struct md_apparmor *apparmor;
	bool no_new_privileges;
};
struct md_health {
	struct str_list test;
	int64_t interval, timeout, start_period, start_interval;
	int64_t retries;
};
struct md_dns_config {
	struct str_list nameservers, search, options;
};
struct md_file_target {
	char *name, *uid, *gid;
	uint32_t mode;
};
struct md_secret_ref {
	struct md_file_target *file;
	secret_id secret;
	char *secret_name;
};
struct md_config_ref {
	struct md_file_target *file;
	struct md_empty *runtime;
	config_id config;
	char *config_name;
};
struct md_ulimit {
	char *name;
	int64_t soft, hard;
};
struct md_container_spec {
	char *image;
	struct str_map labels;
	struct str_list command, args; /* command replaces the image's entrypoint, args its cmd */
	char *hostname;
	struct str_list env;
	char *dir, *user;
	struct str_list groups;
	struct md_privileges *privileges;
	char *stop_signal;
	bool tty, open_stdin, read_only;
	SCH_LIST(struct md_mount) mounts;
	struct opt_i64 stop_grace_period;
	struct md_health *health;
	struct str_list hosts; /* "1.2.3.4 name" */
	struct md_dns_config *dns;
	SCH_LIST(struct md_secret_ref) secrets;
	SCH_LIST(struct md_config_ref) configs;
	char *isolation;
	struct opt_bool init;
	struct str_map sysctls;
	struct str_list cap_add, cap_drop;
	SCH_LIST(struct md_ulimit) ulimits;
	int64_t oom_score_adj;
	char *pull_auth; /* internal: X-Registry-Auth given at create, for the node's pull */
};

extern const struct sch_enum md_mount_type_names;
extern const struct schema md_mount_schema, md_health_schema, md_container_spec_schema;
