/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a node: its spec, its description of itself, and its status. */
#pragma once

#include "control/model/objects/common.h"
#include "control/model/objects/endpoint.h"
#include "dataplane/state/pairs.h"

enum md_node_role : int { MD_ROLE_WORKER, MD_ROLE_MANAGER, MD_ROLE_MAX };
enum md_availability : int { MD_AVAIL_ACTIVE, MD_AVAIL_PAUSE, MD_AVAIL_DRAIN, MD_AVAIL_MAX };
enum md_node_state : int { MD_NODE_UNKNOWN, MD_NODE_DOWN, MD_NODE_READY, MD_NODE_DISCONNECTED, MD_NODE_STATE_MAX };
enum md_reachability : int { MD_REACH_UNKNOWN, MD_REACH_UNREACHABLE, MD_REACH_REACHABLE, MD_REACH_MAX };

struct md_plugin {
	char *type, *name;
};
struct md_engine {
	char *engine_version;
	struct str_map labels;
	SCH_LIST(struct md_plugin) plugins;
};
/* internal: a port on which a program of the host listens; no service can be published on it. */
struct md_host_port {
	uint16_t port;
	enum md_protocol protocol;
	char *process; /* its name if known, may be NULL */
	char *address; /* see dataplane/state/listener.h; NULL: any */
};
/* How a node behind NAT reaches another. */
struct md_path {
	node_id node;
	char *kind;    /* "direct", "relay", "none" */
	char *addr;    /* direct: address:port */
	node_id relay; /* the node in between */
};
/* A nearly full node gets no new tasks, and a full one none at all (control/manager/scheduler/scheduler.h). */
enum md_disk_state : int { MD_DISK_OK, MD_DISK_NEARLY_FULL, MD_DISK_FULL, MD_DISK_STATE_MAX };
struct md_disk {
	enum md_disk_state state;
	char *why; /* "120MB of 40GB are free in /var/lib/mesh", when the state began */
};
struct dp_address_status;
struct md_network_spec;
struct md_node_description {
	char *hostname;
	struct md_platform platform;
	struct md_resources resources;
	struct md_engine engine;
	struct md_tls_info tls;
	char *data_plane;                         /* internal: driver in use and why, "ebpf" / "nft: <reason>" */
	enum cause driver_cause;                  /* internal: why the driver is nft */
	char *driver_failure;                     /* internal: why the ebpf driver did not start */
	char *data_path_addr;                     /* internal: address for VXLAN packets to this node */
	struct str_list host_addrs;               /* internal: all addresses of the host, for published ports */
	SCH_LIST(struct md_host_port) host_ports; /* internal */
	struct str_list underlay;                 /* internal: subnets of the host's links, "172.31.0.0/24" */
	bool leaving;                             /* the machine shuts down in order, or has done so */
	uint32_t level;         /* internal: of the stored state that its meshd understands; 0: 2 at most */
	struct bytes wireguard; /* internal: public key of its device that encrypts; empty: it cannot encrypt */
	char *clear_why;        /* internal: why it cannot */
	/* Internal, of the renewal of its keys (dataplane/parts/wireguard/rekey.h). */
	struct bytes second_key;
	uint32_t key_turn, key_step;    /* key_step: one more; 0: its release cannot */
	int64_t key_made, key_since;    /* when the key was made, and the step began */
	struct bytes hello_key;         /* internal: public, for paths through NAT */
	SCH_LIST(struct md_path) paths; /* of a node behind NAT */
	struct md_disk *disk;           /* NULL: it has room */
	uint64_t disk_free; /* internal: about how many bytes volumes can take until the disk is nearly full */
	SCH_LIST(struct dp_address_status) addresses; /* internal: those of the cluster (address.h) */
	struct str_map address_errors;                /* internal: address -> why --address-program has failed for it */
	char *proxy_problem;   /* internal: why its proxy does not answer as it should, and what to do */
	struct str_list links; /* internal: the links that can be parents of macvlan and ipvlan networks */
	SCH_LIST(struct md_network_spec) network_configs; /* internal: its config-only networks */
	char *fast_path;                                  /* internal: whether the nft driver takes it, and why */
	char *bulk_tcp;                                   /* internal: how it goes to the other nodes, and why */
	char *boot; /* internal: a word that changes with each boot of the machine */
	bool reboot_required;
	bool no_unit;                  /* Its meshd is no unit of systemd. */
	struct str_list replaced;      /* Its programs still use these replaced libraries: "libssl.so.3 in haproxy". */
	int64_t replaced_at;           /* The first of them was replaced at this time. */
	struct dp_pairs pairs;         /* internal: how far it is with the encryption to the other nodes */
	struct str_map peer_endpoints; /* internal: as md_vpn.endpoints, from the gateway's node */
};
struct md_node_spec {
	char *name;
	struct str_map labels;
	enum md_node_role role;
	enum md_availability availability;
};
struct md_node_status {
	enum md_node_state state;
	char *message;
	char *addr;
	enum cause cause; /* internal: of the message */
};
struct md_manager_status {
	bool leader;
	enum md_reachability reachability;
	char *addr;       /* host:port */
	uint64_t raft_id; /* internal */
};
/* internal: the node freezes the tasks of these volumes when most nodes are silent (docs/internals/volumes.md). */
#define MD_WITNESSES_MAX 14
struct md_fence {
	uint64_t generation;       /* of volumes, witnesses and released */
	struct str_list volumes;   /* empty: there is no fence */
	struct str_list witnesses; /* ids of the other nodes that count */
	uint64_t released;         /* the generation whose freeze has ended */
	uint64_t armed, frozen;    /* the generations that the node has reported; 0: none */
	int64_t silent_since;      /* it has run no such task since; 0: that is not proven */
};
/* Version 0.3.0 has stored the folders that bind services like this. Only control/migrate/volumes.c reads them. */
struct md_folder {
	char *service, *path; /* service: its name */
	uint64_t slot;
};
struct md_node {
	struct md_meta meta;
	struct md_node_spec spec;
	struct md_node_description description;
	struct md_node_status status;
	struct md_manager_status *manager; /* managers only */
	int64_t demoted;                   /* internal: when it stopped being a manager, ns; 0: never */
	bool volumes_known;                /* internal: it has reported its volumes (volumes.h) */
	bool lost_manager; /* internal: it was a manager in the state from which the swarm was restored */
	/* Internal: where its proxy is on the ingress network, while a service has a route. */
	network_id proxy_network;
	char *proxy_addr; /* "10.255.240.7" */
	struct md_fence fence;
	SCH_LIST(struct md_folder) folders;
	struct md_reboot *reboot; /* nodes/reboot.h; NULL: none was asked for */
	bool unheard;             /* internal: no leader has heard it since a manager has booted */
	uint32_t joined_turn; /* internal: md_encrypt_turn() when it has joined; 0: the cluster had no such setting */
	bool joining;         /* internal: its join waits until the encryption to the other nodes works */
};

extern const struct sch_enum md_node_role_names, md_availability_names, md_node_state_names, md_reachability_names,
	md_disk_state_names;
extern const struct schema md_host_port_schema, md_path_schema, md_disk_schema, md_node_description_schema,
	md_node_spec_schema, md_node_status_schema, md_manager_status_schema, md_folder_schema, md_node_schema;

/* Where the other nodes send its tunnel's packets; NULL or empty: not known. */
static inline const char *md_node_data_path(const struct md_node *n)
{
	const char *addr = n->description.data_path_addr;
	return addr && *addr ? addr : n->status.addr;
}
/* The process that listens on a port (md_port_key) on the node itself; NULL: none. */
const struct md_host_port *md_host_port_find(const struct md_node_description *d, uint32_t port);
/* The node's availability; a machine that shuts down takes no task, and keeps none. */
static inline int md_node_available(const struct md_node *n)
{
	return n->description.leaving ? MD_AVAIL_DRAIN : n->spec.availability;
}
/* The hostname of a node, or its id if it has reported none. */
const char *md_node_name(const struct md_node *n);
