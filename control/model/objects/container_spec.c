/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/objects/container_spec.h"

#include "base/core/mem.h"

MD_NAMES(md_mount_type_names, "", "bind", "volume", "tmpfs", "npipe", "cluster", "image");
static_assert(ARRAY_SIZE(md_mount_type_names_text) == MD_MOUNT_TYPE_MAX, "one text a mount type");

#define T md_bind_options
static SCHEMA(SF(1, STR, "Propagation", propagation, 0),
              SF(2, BOOL, "NonRecursive", non_recursive, 0),
              SF(3, BOOL, "CreateMountpoint", create_mountpoint, 0),
              SF(4, BOOL, "ReadOnlyNonRecursive", read_only_non_recursive, 0),
              SF(5, BOOL, "ReadOnlyForceRecursive", read_only_force_recursive, 0));
#undef T

#define T md_volume_options
static SCHEMA(SF(1, BOOL, "NoCopy", no_copy, 0),
              SF(2, MAP, "Labels", labels, 0),
              SF(3, STR, "Subpath", subpath, 0),
              SF_PTR(4, "DriverConfig", driver, md_driver, 0));
#undef T

#define T md_tmpfs_options
static SCHEMA(SF(1, I64, "SizeBytes", size_bytes, 0), SF(2, U32, "Mode", mode, 0));
#undef T

#define T md_mount
SCHEMA(SF_ENUM(1, "Type", type, &md_mount_type_names, 0),
       SF(2, STR, "Source", source, 0),
       SF(3, STR, "Target", target, 0),
       SF(4, BOOL, "ReadOnly", read_only, 0),
       SF(5, STR, "Consistency", consistency, 0),
       SF_PTR(6, "BindOptions", bind, md_bind_options, 0),
       SF_PTR(7, "VolumeOptions", volume, md_volume_options, 0),
       SF_PTR(8, "TmpfsOptions", tmpfs, md_tmpfs_options, 0));
#undef T

#define T md_credential_spec
static SCHEMA(SF(1, STR, "Config", config, 0), SF(2, STR, "File", file, 0), SF(3, STR, "Registry", registry, 0));
#undef T

#define T md_selinux
static SCHEMA(SF(1, BOOL, "Disable", disable, 0),
              SF(2, STR, "User", user, 0),
              SF(3, STR, "Role", role, 0),
              SF(4, STR, "Type", type, 0),
              SF(5, STR, "Level", level, 0));
#undef T

#define T md_seccomp
static SCHEMA(SF(1, STR, "Mode", mode, 0), SF(2, BYTES, "Profile", profile, 0));
#undef T

#define T md_apparmor
static SCHEMA(SF(1, STR, "Mode", mode, 0));
#undef T

#define T md_privileges
static SCHEMA(SF_PTR(1, "CredentialSpec", credential_spec, md_credential_spec, SCH_NULL),
              SF_PTR(2, "SELinuxContext", selinux, md_selinux, SCH_NULL),
              SF_PTR(3, "Seccomp", seccomp, md_seccomp, 0),
              SF_PTR(4, "AppArmor", apparmor, md_apparmor, 0),
              SF(5, BOOL, "NoNewPrivileges", no_new_privileges, 0));
#undef T

#define T md_health
SCHEMA(SF(1, STRS, "Test", test, 0),
       SF(2, I64, "Interval", interval, 0),
       SF(3, I64, "Timeout", timeout, 0),
       SF(4, I64, "StartPeriod", start_period, 0),
       SF(5, I64, "StartInterval", start_interval, 0),
       SF(6, I64, "Retries", retries, 0));
#undef T

#define T md_dns_config
static SCHEMA(SF(1, STRS, "Nameservers", nameservers, 0),
              SF(2, STRS, "Search", search, 0),
              SF(3, STRS, "Options", options, 0));
#undef T

#define T md_file_target
static SCHEMA(SF(1, STR, "Name", name, 0),
              SF(2, STR, "UID", uid, 0),
              SF(3, STR, "GID", gid, 0),
              SF(4, U32, "Mode", mode, SCH_ALWAYS));
#undef T

#define T md_secret_ref
static SCHEMA(SF_PTR(1, "File", file, md_file_target, 0),
              SF(2, ID, "SecretID", secret, 0),
              SF(3, STR, "SecretName", secret_name, 0));
#undef T

#define T md_config_ref
static SCHEMA(SF_PTR(1, "File", file, md_file_target, 0),
              SF_PTR(2, "Runtime", runtime, md_empty, 0),
              SF(3, ID, "ConfigID", config, 0),
              SF(4, STR, "ConfigName", config_name, 0));
#undef T

#define T md_ulimit
static SCHEMA(SF(1, STR, "Name", name, SCH_ALWAYS),
              SF(2, I64, "Soft", soft, SCH_ALWAYS),
              SF(3, I64, "Hard", hard, SCH_ALWAYS));
#undef T

#define T md_container_spec
SCHEMA(SF(1, STR, "Image", image, SCH_ALWAYS),
       SF(2, MAP, "Labels", labels, 0),
       SF(3, STRS, "Command", command, 0),
       SF(4, STRS, "Args", args, 0),
       SF(5, STR, "Hostname", hostname, 0),
       SF(6, STRS, "Env", env, 0),
       SF(7, STR, "Dir", dir, 0),
       SF(8, STR, "User", user, 0),
       SF(9, STRS, "Groups", groups, 0),
       SF_PTR(10, "Privileges", privileges, md_privileges, 0),
       SF(23, OPT_BOOL, "Init", init, 0),
       SF(11, STR, "StopSignal", stop_signal, 0),
       SF(12, BOOL, "TTY", tty, 0),
       SF(13, BOOL, "OpenStdin", open_stdin, 0),
       SF(14, BOOL, "ReadOnly", read_only, 0),
       SF_LIST(15, "Mounts", mounts, md_mount, 0),
       SF(16, OPT_I64, "StopGracePeriod", stop_grace_period, 0),
       SF_PTR(17, "Healthcheck", health, md_health, 0),
       SF(18, STRS, "Hosts", hosts, 0),
       SF_PTR(19, "DNSConfig", dns, md_dns_config, 0),
       SF_LIST(20, "Secrets", secrets, md_secret_ref, 0),
       SF_LIST(21, "Configs", configs, md_config_ref, 0),
       SF(22, STR, "Isolation", isolation, 0),
       SF(24, MAP, "Sysctls", sysctls, 0),
       SF(25, STRS, "CapabilityAdd", cap_add, 0),
       SF(26, STRS, "CapabilityDrop", cap_drop, 0),
       SF_LIST(27, "Ulimits", ulimits, md_ulimit, 0),
       SF(28, I64, "OomScoreAdj", oom_score_adj, 0),
       SF(29, STR, "pull_auth", pull_auth, SCH_INTERNAL));
#undef T
