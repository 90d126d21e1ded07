/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/model.h"

#include "control/model/nodes/reboot.h"
#include "base/core/mem.h"
#include "control/model/routes/certificate.h"
#include "control/model/routes/setup.h"
#include "dataplane/state/state.h"

#define NAMES(var, ...)                                                                                                \
	static const char *const var##_text[] = { __VA_ARGS__ };                                                       \
	const struct sch_enum var = { var##_text, ARRAY_SIZE(var##_text) }

NAMES(md_task_state_names, "new", "allocated", "pending", "assigned", "accepted", "preparing", "ready", "starting",
      "running", "complete", "shutdown", "failed", "rejected", "remove", "orphaned");
NAMES(md_node_role_names, "worker", "manager");
NAMES(md_availability_names, "active", "pause", "drain");
NAMES(md_node_state_names, "unknown", "down", "ready", "disconnected");
NAMES(md_reachability_names, "unknown", "unreachable", "reachable");
NAMES(md_restart_condition_names, "", "none", "on-failure", "any");
NAMES(md_failure_action_names, "", "pause", "continue", "rollback");
NAMES(md_update_order_names, "", "stop-first", "start-first");
NAMES(md_update_state_names, "", "updating", "paused", "completed", "rollback_started", "rollback_paused",
      "rollback_completed");
NAMES(md_endpoint_mode_names, "", "vip", "dnsrr");
NAMES(md_protocol_names, "", "tcp", "udp", "sctp");
NAMES(md_publish_mode_names, "", "ingress", "host");
NAMES(md_mount_type_names, "", "bind", "volume", "tmpfs", "npipe", "cluster", "image");
NAMES(md_traffic_names, "", "starting", "serving");
NAMES(md_again_names, "no", "on-failure", "always", "unless-stopped");
_Static_assert(ARRAY_SIZE(md_task_state_names_text) == MD_TASK_STATE_MAX, "one text a task state");
_Static_assert(ARRAY_SIZE(md_update_state_names_text) == MD_UPDATE_STATE_MAX, "one text an update state");
_Static_assert(ARRAY_SIZE(md_mount_type_names_text) == MD_MOUNT_TYPE_MAX, "one text a mount type");

/* ---- common ---- */

#define T md_version
static SCHEMA(SF(1, U64, "Index", index, 0));
#undef T

#define T md_meta
SCHEMA(SF(1, ID, "ID", id, SCH_ALWAYS),
       SF_OBJ(2, "Version", version, &md_version_schema, SCH_ALWAYS),
       SF(3, TIME, "CreatedAt", created_at, SCH_ALWAYS),
       SF(4, TIME, "UpdatedAt", updated_at, SCH_ALWAYS),
       SF(5, U64, "rev", rev, SCH_INTERNAL));
#undef T

#define T md_driver
SCHEMA(SF(1, STR, "Name", name, 0), SF(2, MAP, "Options", options, 0));
#undef T

#define T md_named_resource
static SCHEMA(SF(1, STR, "Kind", kind, 0), SF(2, STR, "Value", value, 0));
#undef T
#define T md_discrete_resource
static SCHEMA(SF(1, STR, "Kind", kind, 0), SF(2, I64, "Value", value, 0));
#undef T
#define T md_generic
SCHEMA(SF_PTR(1, "NamedResourceSpec", named, &md_named_resource_schema, 0),
       SF_PTR(2, "DiscreteResourceSpec", discrete, &md_discrete_resource_schema, 0));
#undef T

#define T md_empty
static SCHEMA(SF(1, STR, "unused", unused, SCH_INTERNAL));
#undef T

/* ---- node ---- */

#define T md_platform
static SCHEMA(SF(1, STR, "Architecture", architecture, 0), SF(2, STR, "OS", os, 0));
#undef T
#define T md_resources
static SCHEMA(SF(1, I64, "NanoCPUs", nano_cpus, 0),
              SF(2, I64, "MemoryBytes", memory_bytes, 0),
              SF_LIST(3, "GenericResources", generic, &md_generic_schema, 0));
#undef T
#define T md_plugin
static SCHEMA(SF(1, STR, "Type", type, 0), SF(2, STR, "Name", name, 0));
#undef T
#define T md_engine
static SCHEMA(SF(1, STR, "EngineVersion", engine_version, 0),
              SF(2, MAP, "Labels", labels, 0),
              SF_LIST(3, "Plugins", plugins, &md_plugin_schema, 0));
#undef T
#define T md_tls_info
SCHEMA(SF(1, STR, "TrustRoot", trust_root, 0),
       SF(2, BYTES, "CertIssuerSubject", issuer_subject, 0),
       SF(3, BYTES, "CertIssuerPublicKey", issuer_public_key, 0));
#undef T
#define T md_host_port
SCHEMA(SF(1, U16, "Port", port, 0),
       SF_ENUM(2, "Protocol", protocol, &md_protocol_names, 0),
       SF(3, STR, "Process", process, 0),
       SF(4, STR, "Address", address, 0));
#undef T
#define T md_path
SCHEMA(SF(1, ID, "NodeID", node, 0),
       SF(2, STR, "Kind", kind, 0),
       SF(3, STR, "Addr", addr, 0),
       SF(4, ID, "RelayID", relay, 0));
#undef T
static const char *const disk_states[] = { "ok", "nearly full", "full" };
const struct sch_enum md_disk_state_names = { disk_states, MD_DISK_STATE_MAX };
#define T md_disk
SCHEMA(SF_ENUM(1, "State", state, &md_disk_state_names, SCH_ALWAYS), SF(2, STR, "Reason", why, 0));
#undef T
#define T md_node_description
SCHEMA(SF(1, STR, "Hostname", hostname, 0),
       SF_OBJ(2, "Platform", platform, &md_platform_schema, SCH_ALWAYS),
       SF_OBJ(3, "Resources", resources, &md_resources_schema, SCH_ALWAYS),
       SF_OBJ(4, "Engine", engine, &md_engine_schema, SCH_ALWAYS),
       SF_OBJ(5, "TLSInfo", tls, &md_tls_info_schema, SCH_ALWAYS),
       SF(6, STR, "data_plane", data_plane, SCH_INTERNAL),
       SF(7, STR, "data_path_addr", data_path_addr, SCH_INTERNAL),
       SF(8, STRS, "host_addrs", host_addrs, SCH_INTERNAL),
       SF_LIST(9, "host_ports", host_ports, &md_host_port_schema, SCH_INTERNAL),
       SF(10, STRS, "underlay", underlay, SCH_INTERNAL),
       SF(11, BOOL, "ShutDown", leaving, 0),
       SF(12, U32, "level", level, SCH_INTERNAL),
       SF(13, BYTES, "wireguard", wireguard, SCH_INTERNAL),
       SF(14, STR, "clear_why", clear_why, SCH_INTERNAL),
       SF(15, BYTES, "second_key", second_key, SCH_INTERNAL),
       SF(16, U32, "key_turn", key_turn, SCH_INTERNAL),
       SF(17, U32, "key_step", key_step, SCH_INTERNAL),
       SF(18, TIME, "key_made", key_made, SCH_INTERNAL),
       SF(19, TIME, "key_since", key_since, SCH_INTERNAL),
       SF(20, BYTES, "hello_key", hello_key, SCH_INTERNAL),
       SF_LIST(21, "Paths", paths, &md_path_schema, 0),
       SF_PTR(22, "Disk", disk, &md_disk_schema, SCH_SINCE(6)),
       SF(23, U64, "disk_free", disk_free, SCH_INTERNAL | SCH_SINCE(6)),
       SF_LIST(24, "addresses", addresses, &dp_address_status_schema, SCH_INTERNAL | SCH_SINCE(8)),
       SF(25, MAP, "address_errors", address_errors, SCH_INTERNAL | SCH_SINCE(8)),
       SF(26, STR, "proxy_problem", proxy_problem, SCH_INTERNAL | SCH_SINCE(8)),
       SF(30, STRS, "links", links, SCH_INTERNAL | SCH_SINCE(MD_NETWORKING_LEVEL)),
       SF_LIST(31, "network_configs", network_configs, &md_network_spec_schema,
               SCH_INTERNAL | SCH_SINCE(MD_NETWORKING_LEVEL)),
       SF(32, STR, "bulk_tcp", bulk_tcp, SCH_INTERNAL | SCH_SINCE(MD_NETWORKING_LEVEL)),
       SF(33, STR, "fast_path", fast_path, SCH_INTERNAL), /* it needs no level: each session reports it again */
       SF(34, STR, "boot", boot, SCH_INTERNAL | SCH_SINCE(MD_REBOOT_LEVEL)),
       SF(35, BOOL, "RebootRequired", reboot_required, SCH_SINCE(MD_REBOOT_LEVEL)));
#undef T
#define T md_node_spec
SCHEMA(SF(1, STR, "Name", name, 0),
       SF(2, MAP, "Labels", labels, SCH_ALWAYS),
       SF_ENUM(3, "Role", role, &md_node_role_names, SCH_ALWAYS),
       SF_ENUM(4, "Availability", availability, &md_availability_names, SCH_ALWAYS));
#undef T
#define T md_node_status
SCHEMA(SF_ENUM(1, "State", state, &md_node_state_names, SCH_ALWAYS),
       SF(2, STR, "Message", message, 0),
       SF(3, STR, "Addr", addr, 0));
#undef T
#define T md_manager_status
SCHEMA(SF(1, BOOL, "Leader", leader, 0),
       SF_ENUM(2, "Reachability", reachability, &md_reachability_names, SCH_ALWAYS),
       SF(3, STR, "Addr", addr, 0),
       SF(4, U64, "raft_id", raft_id, SCH_INTERNAL));
#undef T
#define T md_fence
static SCHEMA(SF(1, U64, "generation", generation, 0),
              SF(2, STRS, "volumes", volumes, 0),
              SF(3, STRS, "witnesses", witnesses, 0),
              SF(4, U64, "released", released, 0),
              SF(5, U64, "armed", armed, 0),
              SF(6, U64, "frozen", frozen, 0),
              SF(7, I64, "silent_since", silent_since, 0));
#undef T
#define T md_folder
static SCHEMA(SF(1, STR, "service", service, 0), SF(2, STR, "path", path, 0), SF(3, U64, "slot", slot, 0));
#undef T
static const char *const reboot_states[] = { "waiting", "rebooting", "recovering", "done",
	                                     "skipped", "cancelled", "failed" };
const struct sch_enum md_reboot_state_names = { reboot_states, MD_REBOOT_STATE_MAX };
#define T md_reboot
SCHEMA(SF_ENUM(1, "State", state, &md_reboot_state_names, SCH_ALWAYS),
       SF(2, STR, "Message", message, 0),
       SF(3, TIME, "Since", since, 0),
       SF(4, BOOL, "IfRequired", if_required, 0),
       SF(5, BOOL, "ByWindow", by_window, 0),
       SF(6, STR, "boot", boot, SCH_INTERNAL),
       SF(7, MAP, "serving", serving, SCH_INTERNAL));
#undef T
#define T md_node
SCHEMA(SF_OBJ(1, "", meta, &md_meta_schema, SCH_INLINE | SCH_READONLY),
       SF_OBJ(2, "Spec", spec, &md_node_spec_schema, SCH_ALWAYS),
       SF_OBJ(3, "Description", description, &md_node_description_schema, SCH_ALWAYS),
       SF_OBJ(4, "Status", status, &md_node_status_schema, SCH_ALWAYS),
       SF_PTR(5, "ManagerStatus", manager, &md_manager_status_schema, 0),
       SF(6, I64, "demoted", demoted, SCH_INTERNAL),
       SF(7, BOOL, "volumes_known", volumes_known, SCH_INTERNAL | SCH_SINCE(6)),
       SF(8, ID, "proxy_network", proxy_network, SCH_INTERNAL | SCH_SINCE(8)),
       SF(9, STR, "proxy_addr", proxy_addr, SCH_INTERNAL | SCH_SINCE(8)),
       SF(10, BOOL, "lost_manager", lost_manager, SCH_INTERNAL | SCH_SINCE(MD_STAMPS_LEVEL)),
       SF_OBJ(13, "fence", fence, &md_fence_schema, SCH_INTERNAL | SCH_SINCE(MD_PROOF_LEVEL)),
       SF_LIST(50, "folders", folders, &md_folder_schema, SCH_INTERNAL | SCH_SINCE(MD_REBOOT_LEVEL)),
       SF_PTR(14, "Reboot", reboot, &md_reboot_schema, SCH_SINCE(MD_REBOOT_LEVEL)),
       SF(15, BOOL, "unheard", unheard, SCH_INTERNAL | SCH_SINCE(MD_REBOOT_LEVEL)));
#undef T

/* ---- network ---- */

#define T md_ipam_config
SCHEMA(SF(1, STR, "Subnet", subnet, 0),
       SF(2, STR, "IPRange", ip_range, 0),
       SF(3, STR, "Gateway", gateway, 0),
       SF(4, MAP, "AuxiliaryAddresses", reserved, 0));
#undef T
#define T md_ipam_options
SCHEMA(SF_OBJ(1, "Driver", driver, &md_driver_schema, SCH_ALWAYS),
       SF_LIST(2, "Configs", configs, &md_ipam_config_schema, 0));
#undef T
#define T md_network_spec
SCHEMA(SF(1, STR, "Name", name, SCH_ALWAYS),
       SF(2, MAP, "Labels", labels, SCH_ALWAYS),
       SF_OBJ(3, "DriverConfiguration", driver, &md_driver_schema, SCH_ALWAYS),
       SF(4, BOOL, "IPv6Enabled", ipv6_enabled, SCH_SINCE(3)),
       SF(5, BOOL, "Internal", internal, 0),
       SF(6, BOOL, "Attachable", attachable, 0),
       SF(7, BOOL, "Ingress", ingress, 0),
       SF_PTR(8, "IPAMOptions", ipam, &md_ipam_options_schema, 0),
       SF(9, STR, "Scope", scope, 0),
       SF(10, BOOL, "ipv4_disabled", ipv4_disabled, SCH_INTERNAL | SCH_SINCE(4)),
       SF(11, BOOL, "config_only", config_only, SCH_INTERNAL | SCH_SINCE(MD_NETWORKING_LEVEL)),
       SF(12, STR, "config_from", config_from, SCH_INTERNAL | SCH_SINCE(MD_NETWORKING_LEVEL)));
#undef T
#define T md_network
SCHEMA(SF_OBJ(1, "", meta, &md_meta_schema, SCH_INLINE | SCH_READONLY),
       SF_OBJ(2, "Spec", spec, &md_network_spec_schema, SCH_ALWAYS),
       SF(3, U32, "vni", vni, SCH_INTERNAL),
       /* 5 was used by an earlier version. */
       SF_OBJ(4, "IPAMOptions", ipam, &md_ipam_options_schema, SCH_ALWAYS),
       SF(6, STR, "filling", filling, SCH_INTERNAL | SCH_SINCE(3)));
#undef T

/* ---- service ---- */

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
              SF_PTR(4, "DriverConfig", driver, &md_driver_schema, 0));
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
       SF_PTR(6, "BindOptions", bind, &md_bind_options_schema, 0),
       SF_PTR(7, "VolumeOptions", volume, &md_volume_options_schema, 0),
       SF_PTR(8, "TmpfsOptions", tmpfs, &md_tmpfs_options_schema, 0));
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
static SCHEMA(SF_PTR(1, "CredentialSpec", credential_spec, &md_credential_spec_schema, SCH_NULL),
              SF_PTR(2, "SELinuxContext", selinux, &md_selinux_schema, SCH_NULL),
              SF_PTR(3, "Seccomp", seccomp, &md_seccomp_schema, 0),
              SF_PTR(4, "AppArmor", apparmor, &md_apparmor_schema, 0),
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
static SCHEMA(SF_PTR(1, "File", file, &md_file_target_schema, 0),
              SF(2, ID, "SecretID", secret, 0),
              SF(3, STR, "SecretName", secret_name, 0));
#undef T
#define T md_config_ref
static SCHEMA(SF_PTR(1, "File", file, &md_file_target_schema, 0),
              SF_PTR(2, "Runtime", runtime, &md_empty_schema, 0),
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
       SF_PTR(10, "Privileges", privileges, &md_privileges_schema, 0),
       SF(23, OPT_BOOL, "Init", init, 0),
       SF(11, STR, "StopSignal", stop_signal, 0),
       SF(12, BOOL, "TTY", tty, 0),
       SF(13, BOOL, "OpenStdin", open_stdin, 0),
       SF(14, BOOL, "ReadOnly", read_only, 0),
       SF_LIST(15, "Mounts", mounts, &md_mount_schema, 0),
       SF(16, OPT_I64, "StopGracePeriod", stop_grace_period, 0),
       SF_PTR(17, "Healthcheck", health, &md_health_schema, 0),
       SF(18, STRS, "Hosts", hosts, 0),
       SF_PTR(19, "DNSConfig", dns, &md_dns_config_schema, 0),
       SF_LIST(20, "Secrets", secrets, &md_secret_ref_schema, 0),
       SF_LIST(21, "Configs", configs, &md_config_ref_schema, 0),
       SF(22, STR, "Isolation", isolation, 0),
       SF(24, MAP, "Sysctls", sysctls, 0),
       SF(25, STRS, "CapabilityAdd", cap_add, 0),
       SF(26, STRS, "CapabilityDrop", cap_drop, 0),
       SF_LIST(27, "Ulimits", ulimits, &md_ulimit_schema, 0),
       SF(28, I64, "OomScoreAdj", oom_score_adj, 0),
       SF(29, STR, "pull_auth", pull_auth, SCH_INTERNAL));
#undef T
#define T md_limit
static SCHEMA(SF(1, I64, "NanoCPUs", nano_cpus, 0),
              SF(2, I64, "MemoryBytes", memory_bytes, 0),
              SF(3, I64, "Pids", pids, 0));
#undef T
#define T md_resource_requirements
SCHEMA(SF_PTR(1, "Limits", limits, &md_limit_schema, 0),
       SF_PTR(2, "Reservations", reservations, &md_resources_schema, 0));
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
static SCHEMA(SF_PTR(1, "Spread", spread, &md_spread_schema, 0));
#undef T
#define T md_placement
SCHEMA(SF(1, STRS, "Constraints", constraints, 0),
       SF_LIST(2, "Preferences", preferences, &md_preference_schema, 0),
       SF(3, U64, "MaxReplicas", max_replicas, 0),
       SF_LIST(4, "Platforms", platforms, &md_platform_schema, 0));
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
              SF_LIST(7, "Devices", devices, &md_device_schema, 0),
              SF(8, STRS, "DeviceCgroupRules", device_rules, 0),
              SF(9, I64, "CpuShares", cpu_shares, 0),
              SF(10, I64, "MemorySwap", memory_swap, 0),
              SF(11, I64, "MemoryReservation", memory_reservation, 0),
              SF(12, STR, "CpusetCpus", cpuset_cpus, 0),
              SF(13, STR, "CpusetMems", cpuset_mems, 0),
              SF(14, BOOL, "OwnPaths", own_paths, SCH_SINCE(3)),
              SF(15, STRS, "MaskedPaths", masked, SCH_SINCE(3)),
              SF(16, STRS, "ReadonlyPaths", readonly, SCH_SINCE(3)),
              SF(17, MAP, "Annotations", annotations, SCH_SINCE(3)),
              SF(18, STR, "Domainname", domainname, SCH_SINCE(3)));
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
              SF_PTR(23, "Privileges", privileges, &md_privilege_spec_schema, SCH_INTERNAL),
              SF(24, STR, "HostConfig", host_config, SCH_INTERNAL));
#undef T
#define T md_task_spec
SCHEMA(SF_PTR(1, "ContainerSpec", container, &md_container_spec_schema, 0),
       SF_PTR(2, "NetworkAttachmentSpec", attachment, &md_attachment_spec_schema, 0),
       SF_PTR(3, "Resources", resources, &md_resource_requirements_schema, 0),
       SF_PTR(4, "RestartPolicy", restart, &md_restart_policy_schema, 0),
       SF_PTR(5, "Placement", placement, &md_placement_schema, 0),
       SF_LIST(6, "Networks", networks, &md_network_config_schema, 0),
       SF_PTR(7, "LogDriver", log_driver, &md_driver_schema, 0),
       SF(8, U64, "ForceUpdate", force_update, SCH_ALWAYS),
       SF(9, STR, "Runtime", runtime, 0));
#undef T
#define T md_replicated
static SCHEMA(SF(1, OPT_U64, "Replicas", replicas, 0));
#undef T
#define T md_replicated_job
static SCHEMA(SF(1, OPT_U64, "MaxConcurrent", max_concurrent, 0),
              SF(2, OPT_U64, "TotalCompletions", total_completions, 0));
#undef T
#define T md_mode
static SCHEMA(SF_PTR(1, "Replicated", replicated, &md_replicated_schema, 0),
              SF_PTR(2, "Global", global, &md_empty_schema, 0),
              SF_PTR(3, "ReplicatedJob", replicated_job, &md_replicated_job_schema, 0),
              SF_PTR(4, "GlobalJob", global_job, &md_empty_schema, 0));
#undef T
#define T md_update_config
SCHEMA(SF(1, U64, "Parallelism", parallelism, SCH_ALWAYS),
       SF(2, I64, "Delay", delay, 0),
       SF_ENUM(3, "FailureAction", failure_action, &md_failure_action_names, 0),
       SF(4, I64, "Monitor", monitor, 0),
       SF(5, F64, "MaxFailureRatio", max_failure_ratio, SCH_ALWAYS),
       SF_ENUM(6, "Order", order, &md_update_order_names, SCH_ALWAYS));
#undef T
#define T md_port
SCHEMA(SF(1, STR, "Name", name, 0),
       SF_ENUM(2, "Protocol", protocol, &md_protocol_names, 0),
       SF(3, U32, "TargetPort", target, 0),
       SF(4, U32, "PublishedPort", published, 0),
       SF_ENUM(5, "PublishMode", mode, &md_publish_mode_names, 0),
       SF(6, STR, "HostIP", host_ip, SCH_INTERNAL));
#undef T
#define T md_endpoint_spec
SCHEMA(SF_ENUM(1, "Mode", mode, &md_endpoint_mode_names, 0), SF_LIST(2, "Ports", ports, &md_port_schema, 0));
#undef T
#define T md_service_spec
SCHEMA(SF(1, STR, "Name", name, SCH_ALWAYS),
       SF(2, MAP, "Labels", labels, SCH_ALWAYS),
       SF_OBJ(3, "TaskTemplate", task, &md_task_spec_schema, SCH_ALWAYS),
       SF_OBJ(4, "Mode", mode, &md_mode_schema, SCH_ALWAYS),
       SF_PTR(5, "UpdateConfig", update, &md_update_config_schema, 0),
       SF_PTR(6, "RollbackConfig", rollback, &md_update_config_schema, 0),
       SF_LIST(7, "Networks", networks, &md_network_config_schema, 0),
       SF_PTR(8, "EndpointSpec", endpoint, &md_endpoint_spec_schema, 0));
#undef T
#define T md_vip
static SCHEMA(SF(1, ID, "NetworkID", network, 0), SF(2, STR, "Addr", addr, 0));
#undef T
#define T md_endpoint
SCHEMA(SF_OBJ(1, "Spec", spec, &md_endpoint_spec_schema, SCH_ALWAYS),
       SF_LIST(2, "Ports", ports, &md_port_schema, 0),
       SF_LIST(3, "VirtualIPs", vips, &md_vip_schema, 0));
#undef T
#define T md_update_status
static SCHEMA(SF_ENUM(1, "State", state, &md_update_state_names, 0),
              SF(2, TIME, "StartedAt", started_at, 0),
              SF(3, TIME, "CompletedAt", completed_at, 0),
              SF(4, STR, "Message", message, 0));
#undef T
#define T md_job_status
static SCHEMA(SF_OBJ(1, "JobIteration", iteration, &md_version_schema, SCH_ALWAYS),
              SF(2, TIME, "LastExecution", last_execution, 0),
              SF(3, TIME, "NextExecution", next_execution, SCH_SINCE(3)),
              SF(4, U8, "clock", clock, SCH_INTERNAL | SCH_SINCE(3)),
              SF(5, STR, "schedule", schedule, SCH_INTERNAL | SCH_SINCE(3)),
              SF(6, I64, "counted", counted, SCH_INTERNAL | SCH_SINCE(3)),
              SF(7, U64, "Missed", missed, SCH_SINCE(6)),
              SF(8, TIME, "LastMissed", last_missed, SCH_SINCE(6)),
              SF(9, STR, "MissedReason", missed_reason, SCH_SINCE(6)),
              SF(10, STR, "Error", error, SCH_SINCE(6)));
#undef T
#define T md_scale
SCHEMA(SF(1, U64, "target", target, 0),
       SF(2, U64, "before", before, 0),
       SF(3, I64, "since", since, 0),
       SF(4, STR, "why", why, 0),
       SF(5, U64, "floor", floor, 0),
       SF(6, I64, "floor_until", floor_until, 0),
       SF(7, STR, "withheld", withheld, SCH_SINCE(8)));
#undef T
#define T md_slot_volume
static SCHEMA(SF(1, U64, "slot", slot, 0), SF(2, STR, "target", target, 0), SF(3, STR, "name", name, 0));
#undef T
#define T md_earlier_spec
static SCHEMA(SF(1, U64, "number", number, 0), SF(2, I64, "since", since, 0), SF(3, BYTES, "spec", spec, 0));
#undef T
#define T md_service
SCHEMA(SF_OBJ(1, "", meta, &md_meta_schema, SCH_INLINE | SCH_READONLY),
       SF_OBJ(2, "Spec", spec, &md_service_spec_schema, SCH_ALWAYS),
       SF_PTR(3, "PreviousSpec", previous_spec, &md_service_spec_schema, 0),
       SF_OBJ(4, "Endpoint", endpoint, &md_endpoint_schema, SCH_ALWAYS),
       SF_PTR(5, "UpdateStatus", update_status, &md_update_status_schema, 0),
       SF_PTR(6, "JobStatus", job_status, &md_job_status_schema, 0),
       SF_OBJ(7, "spec_version", spec_version, &md_version_schema, SCH_INTERNAL),
       SF_PTR(8, "previous_spec_version", previous_spec_version, &md_version_schema, SCH_INTERNAL),
       /* 9 was used by an earlier version. */
       SF(10, U64, "rebalance", rebalance, SCH_INTERNAL),
       SF_PTR(11, "mesh.autoscale", scale, &md_scale_schema, SCH_INTERNAL | SCH_SINCE(3)),
       SF_LIST(12, "slot_volumes", slot_volumes, &md_slot_volume_schema, SCH_INTERNAL | SCH_SINCE(6)),
       SF_LIST(13, "earlier_specs", earlier, &md_earlier_spec_schema, SCH_INTERNAL | SCH_SINCE(7)),
       SF(14, U64, "spec_number", spec_number, SCH_INTERNAL | SCH_SINCE(7)),
       SF(15, I64, "spec_since", spec_since, SCH_INTERNAL | SCH_SINCE(7)));
#undef T

/* ---- task ---- */

#define T md_container_status
static SCHEMA(SF(1, STR, "ContainerID", container_id, SCH_ALWAYS),
              SF(2, I64, "PID", pid, SCH_ALWAYS),
              SF(3, I64, "ExitCode", exit_code, SCH_ALWAYS));
#undef T
#define T md_port_status
static SCHEMA(SF_LIST(1, "Ports", ports, &md_port_schema, 0));
#undef T
#define T md_task_status
SCHEMA(SF(1, TIME, "Timestamp", timestamp, SCH_ALWAYS),
       SF_ENUM(2, "State", state, &md_task_state_names, SCH_ALWAYS),
       SF(3, STR, "Message", message, 0),
       SF(4, STR, "Err", err, 0),
       SF_PTR(5, "ContainerStatus", container, &md_container_status_schema, 0),
       SF_OBJ(6, "PortStatus", ports, &md_port_status_schema, SCH_ALWAYS),
       SF_ENUM(7, "traffic", traffic, &md_traffic_names, SCH_INTERNAL),
       SF(8, STR, "silent", silent, SCH_INTERNAL),
       SF(9, MAP, "anonymous", anonymous, SCH_INTERNAL | SCH_SINCE(6)),
       SF(50, STRS, "folders", folders, SCH_INTERNAL | SCH_SINCE(MD_REBOOT_LEVEL)),
       SF_LIST(12, "listens", listens, &md_port_schema, SCH_INTERNAL | SCH_SINCE(MD_LISTENS_LEVEL)),
       SF(13, STR, "ingress_ports", ingress_ports, SCH_INTERNAL | SCH_SINCE(MD_RELEASES_LEVEL)),
       SF(14, U32, "cause", cause, SCH_INTERNAL | SCH_SINCE(MD_CAUSES_LEVEL)),
 SF_LIST(15, "faults", faults, &dp_port_state_schema, SCH_INTERNAL | SCH_SINCE(MD_BALANCE_LEVEL)));
#undef T
#define T md_attachment
SCHEMA(SF(1, ID, "NetworkID", network, 0),
       SF(2, STRS, "Addresses", addresses, 0),
       SF(3, STRS, "Aliases", aliases, 0),
       SF_PTR(4, "lan", lan, &dp_lan_schema, SCH_INTERNAL | SCH_SINCE(MD_NETWORKING_LEVEL)));
#undef T
#define T md_pass
SCHEMA(SF(1, U64, "series", series, 0), SF(2, U64, "number", number, 0));
#undef T
#define T md_stamp
SCHEMA(SF(1, STR, "name", name, 0),
       SF(2, I64, "id", id, 0),
       SF(3, U64, "least", least, 0),
       SF(4, U64, "generation", generation, 0),
       SF(5, ID, "cluster", cluster, 0),
       SF(6, BOOL, "old", old, 0),
       SF(7, BOOL, "moved", moved, 0),
       SF(8, BOOL, "standby", standby, 0),
       SF(9, BOOL, "diverged", diverged, 0),
       SF(10, STRS, "services", services, 0),
       SF_OBJ(11, "pass", pass, &md_pass_schema, 0));
#undef T
#define T md_task
SCHEMA(SF_OBJ(1, "", meta, &md_meta_schema, SCH_INLINE | SCH_READONLY),
       SF(2, STR, "Name", name, 0),
       SF(3, MAP, "Labels", labels, SCH_ALWAYS),
       SF_OBJ(4, "Spec", spec, &md_task_spec_schema, SCH_ALWAYS),
       SF(5, ID, "ServiceID", service, 0),
       SF(6, U64, "Slot", slot, 0),
       SF(7, ID, "NodeID", node, 0),
       SF_OBJ(8, "Status", status, &md_task_status_schema, SCH_ALWAYS),
       SF_ENUM(9, "DesiredState", desired_state, &md_task_state_names, SCH_ALWAYS),
       /* control/api writes NetworksAttachments, which has the whole network in each attachment. */
       SF_LIST(10, "attachments", attachments, &md_attachment_schema, SCH_INTERNAL),
       SF_LIST(11, "GenericResources", generic, &md_generic_schema, 0),
       SF_PTR(12, "JobIteration", job_iteration, &md_version_schema, 0),
       SF(13, STR, "service_name", service_name, SCH_INTERNAL),
       SF(14, MAP, "service_labels", service_labels, SCH_INTERNAL),
       SF_OBJ(15, "endpoint", endpoint, &md_endpoint_spec_schema, SCH_INTERNAL),
       SF_OBJ(16, "spec_version", spec_version, &md_version_schema, SCH_INTERNAL),
       SF(17, BOOL, "drained", drained, SCH_INTERNAL),
       SF(19, BOOL, "moving", moving, SCH_INTERNAL),
       SF(18, BOOL, "known", known, SCH_INTERNAL),
       SF(25, STR, "volume_note", volume_note, SCH_INTERNAL | SCH_SINCE(6)),
       SF(30, ID, "move", move, SCH_INTERNAL | SCH_SINCE(6)),
       SF(26, MAP, "anonymous", anonymous, SCH_INTERNAL | SCH_SINCE(6)),
       SF_LIST(33, "awaited", awaited, &md_port_schema, SCH_INTERNAL | SCH_SINCE(MD_LISTENS_LEVEL)),
       SF(34, U32, "awaited_s", awaited_s, SCH_INTERNAL | SCH_SINCE(MD_LISTENS_LEVEL)),
       SF_LIST(35, "copies", copies, &md_stamp_schema, SCH_INTERNAL | SCH_SINCE(MD_STAMPS_LEVEL)),
       SF(36, STR, "no_room", no_room, SCH_INTERNAL | SCH_SINCE(MD_RELEASES_LEVEL)),
       SF(40, U32, "earlier_http_port", earlier_http_port, SCH_INTERNAL | SCH_SINCE(MD_RELEASES_LEVEL)),
       SF_LIST(41, "ejected", ejected, &dp_port_state_schema, SCH_INTERNAL | SCH_SINCE(MD_BALANCE_LEVEL)),
       SF(42, U32, "weight", weight, SCH_INTERNAL | SCH_SINCE(MD_BALANCE_LEVEL)),
       SF(43, BOOL, "stays", stays, SCH_INTERNAL | SCH_SINCE(MD_REBOOT_LEVEL)),
       SF(44, ID, "home", home, SCH_INTERNAL | SCH_SINCE(MD_REBOOT_LEVEL)),
       SF(45, U32, "homing", homing, SCH_INTERNAL | SCH_SINCE(MD_REBOOT_LEVEL)));
#undef T
#define T md_former
SCHEMA(SF_OBJ(1, "", meta, &md_meta_schema, SCH_INLINE | SCH_READONLY),
       SF(2, ID, "ServiceID", service, 0),
       SF_LIST(3, "Attachments", attachments, &md_attachment_schema, 0),
       SF(4, TIME, "ExpiresAt", until, SCH_SINCE(MD_FORMER_LEVEL)));
#undef T

/* ---- secret, config ---- */

#define T md_secret_spec
SCHEMA(SF(1, STR, "Name", name, SCH_ALWAYS),
       SF(2, MAP, "Labels", labels, SCH_ALWAYS),
       SF(3, BYTES, "Data", data, SCH_SECRET),
       SF_PTR(4, "Driver", driver, &md_driver_schema, 0),
       SF_PTR(5, "Templating", templating, &md_driver_schema, 0));
#undef T
#define T md_secret
SCHEMA(SF_OBJ(1, "", meta, &md_meta_schema, SCH_INLINE | SCH_READONLY),
       SF_OBJ(2, "Spec", spec, &md_secret_spec_schema, SCH_ALWAYS),
       SF_PTR(3, "certificate", certificate, &md_certificate_schema, SCH_INTERNAL | SCH_SINCE(8)),
       SF_PTR(4, "account", account, &md_acme_account_schema, SCH_INTERNAL | SCH_SINCE(8)));
#undef T
#define T md_config_spec
SCHEMA(SF(1, STR, "Name", name, SCH_ALWAYS),
       SF(2, MAP, "Labels", labels, SCH_ALWAYS),
       SF(3, BYTES, "Data", data, 0),
       SF_PTR(4, "Templating", templating, &md_driver_schema, 0));
#undef T
#define T md_config
SCHEMA(SF_OBJ(1, "", meta, &md_meta_schema, SCH_INLINE | SCH_READONLY),
       SF_OBJ(2, "Spec", spec, &md_config_spec_schema, SCH_ALWAYS));
#undef T

/* ---- bans ---- */

#define T md_ban
SCHEMA(SF(1, STR, "Address", address, SCH_ALWAYS), SF(2, TIME, "ExpiresAt", until, 0));
#undef T
#define T md_bans
SCHEMA(SF_OBJ(1, "", meta, &md_meta_schema, SCH_INLINE | SCH_READONLY),
       SF_LIST(2, "Bans", bans, &md_ban_schema, SCH_SINCE(MD_BANS_LEVEL)));
#undef T

/* ---- cluster ---- */

#define T md_orchestration
static SCHEMA(SF(1, OPT_I64, "TaskHistoryRetentionLimit", task_history, 0));
#undef T
#define T md_raft_config
static SCHEMA(SF(1, U64, "SnapshotInterval", snapshot_interval, 0),
              SF(2, OPT_U64, "KeepOldSnapshots", keep_old_snapshots, 0),
              SF(3, U64, "LogEntriesForSlowFollowers", log_entries_for_slow_followers, 0),
              SF(4, I64, "ElectionTick", election_tick, SCH_ALWAYS),
              SF(5, I64, "HeartbeatTick", heartbeat_tick, SCH_ALWAYS));
#undef T
#define T md_dispatcher_config
static SCHEMA(SF(1, I64, "HeartbeatPeriod", heartbeat_period, 0));
#undef T
#define T md_external_ca
static SCHEMA(SF(1, STR, "Protocol", protocol, 0),
              SF(2, STR, "URL", url, 0),
              SF(3, MAP, "Options", options, 0),
              SF(4, STR, "CACert", ca_cert, 0));
#undef T
#define T md_ca_config
static SCHEMA(SF(1, I64, "NodeCertExpiry", node_cert_expiry, 0),
              SF_LIST(2, "ExternalCAs", external_cas, &md_external_ca_schema, 0),
              SF(3, STR, "SigningCACert", signing_ca_cert, 0),
              SF(4, STR, "SigningCAKey", signing_ca_key, SCH_SECRET),
              SF(5, U64, "ForceRotate", force_rotate, 0));
#undef T
#define T md_task_defaults
static SCHEMA(SF_PTR(1, "LogDriver", log_driver, &md_driver_schema, 0));
#undef T
#define T md_encryption_config
static SCHEMA(SF(1, BOOL, "AutoLockManagers", autolock, SCH_ALWAYS), SF(2, BOOL, "Networks", networks, SCH_SINCE(3)));
#undef T
#define T md_cluster_spec
SCHEMA(SF(1, STR, "Name", name, SCH_ALWAYS),
       SF(2, MAP, "Labels", labels, SCH_ALWAYS),
       SF_OBJ(3, "Orchestration", orchestration, &md_orchestration_schema, SCH_ALWAYS),
       SF_OBJ(4, "Raft", raft, &md_raft_config_schema, SCH_ALWAYS),
       SF_OBJ(5, "Dispatcher", dispatcher, &md_dispatcher_config_schema, SCH_ALWAYS),
       SF_OBJ(6, "CAConfig", ca, &md_ca_config_schema, SCH_ALWAYS),
       SF_OBJ(7, "TaskDefaults", task_defaults, &md_task_defaults_schema, SCH_ALWAYS),
       SF_OBJ(8, "EncryptionConfig", encryption, &md_encryption_config_schema, SCH_ALWAYS));
#undef T
#define T md_join_tokens
SCHEMA(SF(1, STR, "Worker", worker, SCH_ALWAYS), SF(2, STR, "Manager", manager, SCH_ALWAYS));
#undef T
#define T md_past_manager
static SCHEMA(SF(1, ID, "node", node, 0), SF(2, I64, "until", until, 0));
#undef T
#define T md_user
SCHEMA(SF(1, STR, "Name", name, SCH_ALWAYS),
       SF(2, BOOL, "ReadOnly", read_only, SCH_ALWAYS),
       SF(3, TIME, "CreatedAt", created_at, SCH_ALWAYS),
       SF(4, TIME, "ExpiresAt", expires_at, SCH_ALWAYS),
       SF(5, BYTES, "key", key, SCH_INTERNAL),
       SF(6, BOOL, "OldRoot", old_root, SCH_SINCE(3)));
#undef T
#define T md_cluster
SCHEMA(SF_OBJ(1, "", meta, &md_meta_schema, SCH_INLINE | SCH_READONLY),
       SF_OBJ(2, "Spec", spec, &md_cluster_spec_schema, SCH_ALWAYS),
       SF_OBJ(3, "TLSInfo", tls, &md_tls_info_schema, SCH_ALWAYS),
       SF(4, BOOL, "RootRotationInProgress", root_rotation_in_progress, SCH_ALWAYS),
       SF(5, STRS, "DefaultAddrPool", default_addr_pool, SCH_NULL),
       SF(6, U32, "SubnetSize", subnet_size, SCH_ALWAYS),
       SF(7, U32, "DataPathPort", data_path_port, SCH_ALWAYS),
       /* Only GET /swarm has JoinTokens, and writes them itself. */
       SF_OBJ(8, "JoinTokens", tokens, &md_join_tokens_schema, SCH_INTERNAL),
       SF(9, BYTES, "root_cert", root_cert, SCH_INTERNAL),
       SF(10, BYTES, "root_key", root_key, SCH_INTERNAL),
       SF(11, BYTES, "unlock_key", unlock_key, SCH_INTERNAL),
       SF(12, STRS, "eras", epochs, SCH_INTERNAL),
       SF_LIST(13, "past_managers", past_managers, &md_past_manager_schema, SCH_INTERNAL),
       SF(14, BYTES, "next_root_key", next_root_key, SCH_INTERNAL | SCH_SINCE(2)),
       SF(15, U32, "level", level, SCH_INTERNAL),
       SF_LIST(16, "people", users, &md_user_schema, SCH_INTERNAL | SCH_SINCE(2)),
       SF(17, I64, "volumes_since", volumes_since, SCH_INTERNAL | SCH_SINCE(6)),
       SF_PTR(18, "acme", acme, &md_acme_settings_schema, SCH_INTERNAL | SCH_SINCE(8)),
       SF_PTR(19, "door", door, &md_door_setup_schema, SCH_INTERNAL | SCH_SINCE(MD_RELEASES_LEVEL)));
#undef T
