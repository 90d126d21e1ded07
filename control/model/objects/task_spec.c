/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/objects/task_spec.h"

#include "base/core/mem.h"

MD_NAMES(md_restart_condition_names, "", "none", "on-failure", "any");
MD_NAMES(md_again_names, "no", "on-failure", "always", "unless-stopped");

#define T md_limit
static SCHEMA(SF(1, I64, "NanoCPUs", nano_cpus, 0),
              SF(2, I64, "MemoryBytes", memory_bytes, 0),
              SF(3, I64, "Pids", pids, 0));
#undef T

#define T md_resource_requirements
SCHEMA(SF_PTR(1, "Limits", limits, md_limit, 0),
       SF_PTR(2, "Reservations", reservations, md_resources, 0));
#undef T

#define T md_restart_policy
SCHEMA(SF_ENUM(1, "Condition", condition, &md_restart_condition_names, 0),
       SF(2, OPT_I64, "Delay", delay, 0),
       SF(3, OPT_U64, "MaxAttempts", max_attempts, 0),
       SF(4, OPT_I64, "Window", window, 0));
#undef T

#define T md_spread
static SCHEMA(SF(1, STR, "SpreadDescriptor", descriptor, 0));
#undef T

#define T md_preference
static SCHEMA(SF_PTR(1, "Spread", spread, md_spread, 0));
#undef T

#define T md_placement
SCHEMA(SF(1, STRS, "Constraints", constraints, 0),
       SF_LIST(2, "Preferences", preferences, md_preference, 0),
       SF(3, U64, "MaxReplicas", max_replicas, 0),
       SF_LIST(4, "Platforms", platforms, md_platform, 0));
#undef T

#define T md_network_config
SCHEMA(SF(1, STR, "Target", target, 0),
       SF(2, STRS, "Aliases", aliases, 0),
       SF(3, MAP, "DriverOpts", driver_opts, 0),
       SF(4, STR, "ipv4", ipv4, SCH_INTERNAL),
       SF(5, STRS, "links", links, SCH_INTERNAL),
       SF(6, STR, "mac", mac, SCH_INTERNAL));
#undef T

#define T md_device
static SCHEMA(SF(1, STR, "PathOnHost", host, 0),
              SF(2, STR, "PathInContainer", container, 0),
              SF(3, STR, "CgroupPermissions", access, 0));
#undef T

#define T md_privilege_spec
static SCHEMA(SF(1, BOOL, "Privileged", privileged, 0),
              SF(2, STR, "PidMode", pid_mode, 0),
              SF(3, STR, "IpcMode", ipc_mode, 0),
              SF(4, STR, "UTSMode", uts_mode, 0),
              SF(5, STR, "CgroupnsMode", cgroupns_mode, 0),
              SF(6, STR, "NetworkOf", network_of, 0),
              SF_LIST(7, "Devices", devices, md_device, 0),
              SF(8, STRS, "DeviceCgroupRules", device_rules, 0),
              SF(9, I64, "CpuShares", cpu_shares, 0),
              SF(10, I64, "MemorySwap", memory_swap, 0),
              SF(11, I64, "MemoryReservation", memory_reservation, 0),
              SF(12, STR, "CpusetCpus", cpuset_cpus, 0),
              SF(13, STR, "CpusetMems", cpuset_mems, 0),
              SF(14, BOOL, "OwnPaths", own_paths, 0),
              SF(15, STRS, "MaskedPaths", masked, 0),
              SF(16, STRS, "ReadonlyPaths", readonly, 0),
              SF(17, MAP, "Annotations", annotations, 0),
              SF(18, STR, "Domainname", domainname, 0));
#undef T

#define T md_attachment_spec
static SCHEMA(SF(1, STR, "ContainerID", container_id, 0),
              SF(2, STR, "Name", name, SCH_INTERNAL),
              SF(3, BOOL, "AutoRemove", auto_remove, SCH_INTERNAL),
              SF(4, BOOL, "StdinOnce", stdin_once, SCH_INTERNAL),
              SF(5, BOOL, "NoNetwork", no_network, SCH_INTERNAL),
              SF(6, STR, "Previous", previous, SCH_INTERNAL),
              SF(20, BOOL, "Local", local, SCH_INTERNAL),
              SF_ENUM(21, "Again", again, &md_again_names, SCH_INTERNAL),
              SF(22, U32, "AgainMax", again_max, SCH_INTERNAL),
              SF_PTR(23, "Privileges", privileges, md_privilege_spec, SCH_INTERNAL),
              SF(24, STR, "HostConfig", host_config, SCH_INTERNAL));
#undef T

#define T md_task_spec
SCHEMA(SF_PTR(1, "ContainerSpec", container, md_container_spec, 0),
       SF_PTR(2, "NetworkAttachmentSpec", attachment, md_attachment_spec, 0),
       SF_PTR(3, "Resources", resources, md_resource_requirements, 0),
       SF_PTR(4, "RestartPolicy", restart, md_restart_policy, 0),
       SF_PTR(5, "Placement", placement, md_placement, 0),
       SF_LIST(6, "Networks", networks, md_network_config, 0),
       SF_PTR(7, "LogDriver", log_driver, md_driver, 0),
       SF(8, U64, "ForceUpdate", force_update, SCH_ALWAYS),
       SF(9, STR, "Runtime", runtime, 0));
#undef T
