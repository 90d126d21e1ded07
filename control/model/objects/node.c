/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/objects/node.h"

#include "base/core/mem.h"
#include "control/model/nodes/reboot.h"
#include "control/model/objects/endpoint.h"
#include "control/model/objects/network.h"
#include "dataplane/state/state.h"

MD_NAMES(md_node_role_names, "worker", "manager");
MD_NAMES(md_availability_names, "active", "pause", "drain");
MD_NAMES(md_node_state_names, "unknown", "down", "ready", "disconnected");
MD_NAMES(md_reachability_names, "unknown", "unreachable", "reachable");
MD_NAMES(md_disk_state_names, "ok", "nearly full", "full");

#define T md_plugin
static SCHEMA(SF(1, STR, "Type", type, 0), SF(2, STR, "Name", name, 0));
#undef T

#define T md_engine
static SCHEMA(SF(1, STR, "EngineVersion", engine_version, 0),
              SF(2, MAP, "Labels", labels, 0),
              SF_LIST(3, "Plugins", plugins, md_plugin, 0));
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

#define T md_disk
SCHEMA(SF_ENUM(1, "State", state, &md_disk_state_names, SCH_ALWAYS), SF(2, STR, "Reason", why, 0));
#undef T

#define T md_node_description
SCHEMA(SF(1, STR, "Hostname", hostname, 0),
       SF_OBJ(2, "Platform", platform, md_platform, SCH_ALWAYS),
       SF_OBJ(3, "Resources", resources, md_resources, SCH_ALWAYS),
       SF_OBJ(4, "Engine", engine, md_engine, SCH_ALWAYS),
       SF_OBJ(5, "TLSInfo", tls, md_tls_info, SCH_ALWAYS),
       SF(6, STR, "data_plane", data_plane, SCH_INTERNAL),
       SF(7, STR, "data_path_addr", data_path_addr, SCH_INTERNAL),
       SF(8, STRS, "host_addrs", host_addrs, SCH_INTERNAL),
       SF_LIST(9, "host_ports", host_ports, md_host_port, SCH_INTERNAL),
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
       SF_LIST(21, "Paths", paths, md_path, 0),
       SF_PTR(22, "Disk", disk, md_disk, 0),
       SF(23, U64, "disk_free", disk_free, SCH_INTERNAL),
       SF_LIST(24, "addresses", addresses, dp_address_status, SCH_INTERNAL),
       SF(25, MAP, "address_errors", address_errors, SCH_INTERNAL),
       SF(26, STR, "proxy_problem", proxy_problem, SCH_INTERNAL),
       SF(30, STRS, "links", links, SCH_INTERNAL),
       SF_LIST(31, "network_configs", network_configs, md_network_spec,
               SCH_INTERNAL),
       SF(32, STR, "bulk_tcp", bulk_tcp, SCH_INTERNAL),
       SF(33, STR, "fast_path", fast_path, SCH_INTERNAL), /* it needs no level: each session reports it again */
       SF(34, STR, "boot", boot, SCH_INTERNAL),
       SF(60, U32, "driver_cause", driver_cause, SCH_INTERNAL),
       SF(61, STR, "driver_failure", driver_failure, SCH_INTERNAL),
       SF(35, BOOL, "RebootRequired", reboot_required, 0),
       SF(70, STRS, "ReplacedLibraries", replaced, 0),
       SF(71, TIME, "replaced_at", replaced_at, SCH_INTERNAL),
       SF(72, BOOL, "no_unit", no_unit, SCH_INTERNAL),
       SF_OBJ(73, "pairs", pairs, dp_pairs, SCH_INTERNAL),
       SF(74, MAP, "peer_endpoints", peer_endpoints, SCH_INTERNAL));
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
       SF(60, U32, "cause", cause, SCH_INTERNAL),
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
SCHEMA(SF(1, STR, "service", service, 0), SF(2, STR, "path", path, 0), SF(3, U64, "slot", slot, 0));
#undef T

static const char *const reboot_states[] = { "waiting", "rebooting", "recovering", "done",
	                                     "skipped", "cancelled", "failed" };
const struct sch_enum md_reboot_state_names = { reboot_states, MD_REBOOT_STATE_MAX };
#define T md_reboot_count
SCHEMA(SF(1, ID, "service", service, 0), SF(2, U64, "up", up, 0), SF(3, U64, "ready", ready, 0));
#undef T

#define T md_reboot
SCHEMA(SF_ENUM(1, "State", state, &md_reboot_state_names, SCH_ALWAYS),
       SF(2, STR, "Message", message, 0),
       SF(3, TIME, "Since", since, 0),
       SF(4, BOOL, "IfRequired", if_required, 0),
       SF(5, BOOL, "ByWindow", by_window, 0),
       SF(6, STR, "boot", boot, SCH_INTERNAL),
       SF(7, MAP, "serving", old_counts, SCH_INTERNAL),
       SF_LIST(9, "counts", counts, md_reboot_count, SCH_INTERNAL),
       SF(8, STR, "Missed", missed, 0));
#undef T

#define T md_node
SCHEMA(SF_OBJ(1, "", meta, md_meta, SCH_INLINE | SCH_READONLY),
       SF_OBJ(2, "Spec", spec, md_node_spec, SCH_ALWAYS),
       SF_OBJ(3, "Description", description, md_node_description, SCH_ALWAYS),
       SF_OBJ(4, "Status", status, md_node_status, SCH_ALWAYS),
       SF_PTR(5, "ManagerStatus", manager, md_manager_status, 0),
       SF(6, I64, "demoted", demoted, SCH_INTERNAL),
       SF(7, BOOL, "volumes_known", volumes_known, SCH_INTERNAL),
       SF(8, ID, "proxy_network", proxy_network, SCH_INTERNAL),
       SF(9, STR, "proxy_addr", proxy_addr, SCH_INTERNAL),
       SF(10, BOOL, "lost_manager", lost_manager, SCH_INTERNAL),
       SF_OBJ(13, "fence", fence, md_fence, SCH_INTERNAL),
       SF_LIST(50, "folders", folders, md_folder, SCH_INTERNAL),
       SF_PTR(14, "Reboot", reboot, md_reboot, 0),
       SF(15, BOOL, "unheard", unheard, SCH_INTERNAL),
 SF(16, U32, "joined_turn", joined_turn, SCH_INTERNAL | SCH_SINCE(24)),
 SF(17, BOOL, "joining", joining, SCH_INTERNAL | SCH_SINCE(24)));
#undef T

const struct md_host_port *md_host_port_find(const struct md_node_description *d, uint32_t port)
{
	for (size_t i = 0; i < d->host_ports.n; i++)
		if (md_port_key(d->host_ports.v[i].protocol, d->host_ports.v[i].port) == port)
			return &d->host_ports.v[i];
	return NULL;
}

const char *md_node_name(const struct md_node *n)
{
	return n->description.hostname ? n->description.hostname : n->meta.id;
}
