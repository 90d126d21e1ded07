/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the objects of a cluster as plain structs: the Docker Engine API's Node, Service, Task, Network, Secret,
 *         Config and Swarm, with its names, defaults and enums. One schema table per struct (base/core/schema.h) drives
 *         JSON, the binary encoding, copies and comparison.
 * Owner:  an object owns what it points to; sch_clear(&md_x_schema, &x) frees it.
 * Units:  times int64 ns since 1970, durations int64 ns, sizes bytes, CPUs in 1e-9 (NanoCPUs).
 * Source: Docker Engine API 1.41 to 1.47. Fields marked "internal" are meshd's own and never appear in JSON.
 */
#pragma once

#include "base/core/id.h"
#include "base/core/schema.h"
#include "dataplane/state/port_fault.h"

/* ---- enums: value, then the API's text (tables in model.c, md_*_names) ------------------------ */

/* A task only moves forward in this order. */
enum md_task_state {
	MD_TASK_NEW,
	MD_TASK_ALLOCATED, /* has its addresses and ports */
	MD_TASK_PENDING,
	MD_TASK_ASSIGNED,
	MD_TASK_ACCEPTED,
	MD_TASK_PREPARING,
	MD_TASK_READY,
	MD_TASK_STARTING,
	MD_TASK_RUNNING,
	MD_TASK_COMPLETE,
	MD_TASK_SHUTDOWN,
	MD_TASK_FAILED,
	MD_TASK_REJECTED,
	MD_TASK_REMOVE,
	MD_TASK_ORPHANED,
	MD_TASK_STATE_MAX
};
enum md_node_role { MD_ROLE_WORKER, MD_ROLE_MANAGER, MD_ROLE_MAX };
enum md_availability { MD_AVAIL_ACTIVE, MD_AVAIL_PAUSE, MD_AVAIL_DRAIN, MD_AVAIL_MAX };
enum md_node_state { MD_NODE_UNKNOWN, MD_NODE_DOWN, MD_NODE_READY, MD_NODE_DISCONNECTED, MD_NODE_STATE_MAX };
enum md_reachability { MD_REACH_UNKNOWN, MD_REACH_UNREACHABLE, MD_REACH_REACHABLE, MD_REACH_MAX };
enum md_restart_condition { MD_RESTART_UNSET, MD_RESTART_NONE, MD_RESTART_ON_FAILURE, MD_RESTART_ANY, MD_RESTART_MAX };
enum md_failure_action { MD_FAILURE_UNSET, MD_FAILURE_PAUSE, MD_FAILURE_CONTINUE, MD_FAILURE_ROLLBACK, MD_FAILURE_MAX };
enum md_update_order { MD_ORDER_UNSET, MD_ORDER_STOP_FIRST, MD_ORDER_START_FIRST, MD_ORDER_MAX };
enum md_update_state {
	MD_UPDATE_NONE,
	MD_UPDATE_UPDATING,
	MD_UPDATE_PAUSED,
	MD_UPDATE_COMPLETED,
	MD_UPDATE_ROLLBACK_STARTED,
	MD_UPDATE_ROLLBACK_PAUSED,
	MD_UPDATE_ROLLBACK_COMPLETED,
	MD_UPDATE_STATE_MAX
};
enum md_endpoint_mode { MD_ENDPOINT_UNSET, MD_ENDPOINT_VIP, MD_ENDPOINT_DNSRR, MD_ENDPOINT_MODE_MAX };
enum md_protocol { MD_PROTO_UNSET, MD_PROTO_TCP, MD_PROTO_UDP, MD_PROTO_SCTP, MD_PROTO_MAX };
enum md_publish_mode { MD_PUBLISH_UNSET, MD_PUBLISH_INGRESS, MD_PUBLISH_HOST, MD_PUBLISH_MAX };
enum md_mount_type {
	MD_MOUNT_UNSET,
	MD_MOUNT_BIND,
	MD_MOUNT_VOLUME,
	MD_MOUNT_TMPFS,
	MD_MOUNT_NPIPE,
	MD_MOUNT_CLUSTER,
	MD_MOUNT_IMAGE,
	MD_MOUNT_TYPE_MAX
};
enum md_service_mode { MD_MODE_REPLICATED, MD_MODE_GLOBAL, MD_MODE_REPLICATED_JOB, MD_MODE_GLOBAL_JOB, MD_MODE_MAX };
/* internal: is a task ready for traffic (docs/internals/tasks.md#drain)? */
enum md_traffic { MD_TRAFFIC_NONE, MD_TRAFFIC_STARTING, MD_TRAFFIC_SERVING, MD_TRAFFIC_MAX };

extern const struct sch_enum md_task_state_names, md_node_role_names, md_availability_names, md_node_state_names,
	md_reachability_names, md_restart_condition_names, md_failure_action_names, md_update_order_names,
	md_update_state_names, md_endpoint_mode_names, md_protocol_names, md_publish_mode_names, md_mount_type_names,
	md_traffic_names;

/* ---- common ----------------------------------------------------------------------------------- */

struct md_version {
	uint64_t index;
};
/*
 * First member of every stored object.
 * version: what clients send back as ?version=N; changes only with the spec.
 * rev:     internal; the log index of the last change of any kind, set by the store.
 */
struct md_meta {
	char id[MESH_ID_LEN + 1];
	struct md_version version;
	int64_t created_at, updated_at;
	uint64_t rev;
};
struct md_driver {
	char *name;
	struct str_map options;
};
struct md_named_resource { /* the API's two shapes of a generic resource */
	char *kind, *value;
};
struct md_discrete_resource {
	char *kind;
	int64_t value;
};
struct md_generic {
	struct md_named_resource *named;
	struct md_discrete_resource *discrete;
};

/* ---- node ------------------------------------------------------------------------------------- */

struct md_platform {
	char *architecture, *os;
};
struct md_resources {
	int64_t nano_cpus, memory_bytes;
	SCH_LIST(struct md_generic) generic;
};
struct md_plugin {
	char *type, *name;
};
struct md_engine {
	char *engine_version;
	struct str_map labels;
	SCH_LIST(struct md_plugin) plugins;
};
struct md_tls_info {
	char *trust_root;               /* PEM */
	struct bytes issuer_subject;    /* DER */
	struct bytes issuer_public_key; /* DER */
};
/* internal: a port on which a program of the host listens; no service can be published on it. */
struct md_host_port {
	uint16_t port;
	int protocol;  /* enum md_protocol */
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
enum md_disk_state { MD_DISK_OK, MD_DISK_NEARLY_FULL, MD_DISK_FULL, MD_DISK_STATE_MAX };
struct md_disk {
	int state; /* enum md_disk_state */
	char *why; /* "120MB of 40GB are free in /var/lib/mesh", when the state began */
};
extern const struct sch_enum md_disk_state_names;
extern const struct schema md_disk_schema;
#define MD_DISK_LEVEL 6 /* of the store */
struct dp_address_status;
struct md_network_spec;
struct md_node_description {
	char *hostname;
	struct md_platform platform;
	struct md_resources resources;
	struct md_engine engine;
	struct md_tls_info tls;
	char *data_plane;                         /* internal: driver in use and why, "ebpf" / "nft: <reason>" */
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
};
struct md_node_spec {
	char *name;
	struct str_map labels;
	int role;         /* enum md_node_role */
	int availability; /* enum md_availability */
};
struct md_node_status {
	int state; /* enum md_node_state */
	char *message;
	char *addr;
};
struct md_manager_status {
	bool leader;
	int reachability; /* enum md_reachability */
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
/* internal: the source of a bind mount, which the node has made and a task has run with (features/volumes/folders.h). */
struct md_folder {
	char *service, *path; /* service: its name */
	uint64_t slot;
};
#define MD_REBOOT_LEVEL 15 /* of the store, and of the nodes that reboot on order */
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
};
/* Where the other nodes send its tunnel's packets; NULL or empty: not known. */
static inline const char *md_node_data_path(const struct md_node *n)
{
	const char *addr = n->description.data_path_addr;
	return addr && *addr ? addr : n->status.addr;
}

/* ---- network ---------------------------------------------------------------------------------- */

struct md_ipam_config {
	char *subnet, *ip_range, *gateway;
	struct str_map reserved; /* host name: address that no container gets */
};
struct md_ipam_options {
	struct md_driver driver;
	SCH_LIST(struct md_ipam_config) configs;
};
#define MD_NETWORKING_LEVEL 10 /* of the store and the nodes that know macvlan, egress, bandwidth and near tasks */
#define MD_RELEASES_LEVEL 11   /* of the store and the nodes that know releases, and the options of routes */
#define MD_PROOF_LEVEL 13      /* of the store and the nodes that know what control/manager/store/level.c lists */
#define MD_CAUSES_LEVEL 14     /* of the store that has the causes of errors */
struct md_network_spec {
	char *name;
	struct str_map labels;
	struct md_driver driver;
	bool ipv6_enabled, internal, attachable, ingress;
	struct md_ipam_options *ipam;
	char *scope;        /* "swarm" */
	bool ipv4_disabled; /* internal; tasks have IPv6 addresses only */
	bool config_only;   /* internal; it only holds a node's settings for other networks (lan.h) */
	char *config_from;  /* internal; the name of such a network */
};
struct md_network {
	struct md_meta meta;
	struct md_network_spec spec;
	/* Set by the allocator. */
	uint32_t vni;                /* internal; shown as an option of DriverState */
	struct md_ipam_options ipam; /* effective subnet and gateway */
	char *filling;               /* why it was said that its addresses run out; NULL: they do not */
};

/* ---- service ---------------------------------------------------------------------------------- */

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
	int type; /* enum md_mount_type */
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
struct md_empty {
	char *unused;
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
struct md_limit {
	int64_t nano_cpus, memory_bytes, pids;
};
struct md_resource_requirements {
	struct md_limit *limits;
	struct md_resources *reservations;
};
struct md_restart_policy {
	int condition; /* enum md_restart_condition */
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
enum md_again { MD_AGAIN_NO, MD_AGAIN_ON_FAILURE, MD_AGAIN_ALWAYS, MD_AGAIN_UNLESS_STOPPED, MD_AGAIN_MAX };
extern const struct sch_enum md_again_names; /* "no", "on-failure", "always", "unless-stopped" */
/* A task without a service: a standalone container (docker run), or an address lease (agent/standalone/leases.h). */
struct md_attachment_spec {
	char *container_id;
	char *name;       /* internal, unique on its node; shown as the container's name */
	bool auto_remove; /* internal: it is deleted when it has ended; of a lease: it is an initial one */
	bool stdin_once;  /* internal: its input ends when the first client's does */
	bool no_network;  /* internal: it has loopback only */
	char *previous;   /* internal: the task of the same container's last run, whose files it takes over */
	/* internal: */
	bool local;         /* its node manages it; false in what earlier releases left to the managers */
	int again;          /* enum md_again */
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
	int failure_action; /* enum md_failure_action */
	int64_t monitor;
	double max_failure_ratio;
	int order; /* enum md_update_order */
};
struct md_port {
	char *name;
	int protocol; /* enum md_protocol */
	uint32_t target, published;
	int mode;      /* enum md_publish_mode */
	char *host_ip; /* internal: the host address on which it is published; standalone containers only */
};
struct md_endpoint_spec {
	int mode; /* enum md_endpoint_mode */
	SCH_LIST(struct md_port) ports;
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
struct md_vip {
	network_id network;
	char *addr; /* "10.0.2.2/24" */
};
struct md_endpoint { /* set by the allocator */
	struct md_endpoint_spec spec;
	SCH_LIST(struct md_port) ports; /* published ports filled in */
	SCH_LIST(struct md_vip) vips;
};
struct md_update_status {
	int state; /* enum md_update_state */
	int64_t started_at, completed_at;
	char *message;
};
/* internal: has the job a label mesh.cron (control/model/labels/cron.h), and has its present iteration begun? */
enum md_job_clock {
	MD_JOB_UNTIMED,
	MD_JOB_RESTS,
	MD_JOB_RUNS,
	MD_JOB_CANCELLED, /* untimed; its run ends at the first failure. Earlier versions take it for MD_JOB_UNTIMED */
};
struct md_job_status {
	struct md_version iteration;
	int64_t last_execution;
	uint8_t clock; /* enum md_job_clock */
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
/* internal: an anonymous volume of a service that can sleep. The next task of the slot takes it over. */
struct md_slot_volume {
	uint64_t slot;
	char *target, *name;
};
struct md_earlier_spec { /* history.h */
	uint64_t number;
	int64_t since;
	struct bytes spec; /* an encoded struct md_service_spec */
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
	SCH_LIST(struct md_earlier_spec) earlier; /* internal: oldest first */
	uint64_t spec_number;                     /* internal: 0 until the history begins */
	int64_t spec_since;                       /* internal */
};

/* ---- task ------------------------------------------------------------------------------------- */

struct md_container_status {
	char *container_id;
	int64_t pid;
	int64_t exit_code;
};
struct md_port_status {
	SCH_LIST(struct md_port) ports;
};
struct md_task_status {
	int64_t timestamp;
	int state; /* enum md_task_state */
	char *message, *err;
	struct md_container_status *container;
	struct md_port_status ports;
	int traffic;                      /* internal, enum md_traffic, reported by its node */
	char *silent;                     /* internal: "1514/tcp 30000-30100/udp", published ports without a listener */
	struct str_map anonymous;         /* internal: path in the container -> name, of its anonymous volumes */
	struct str_list folders;          /* internal: the sources of its bind mounts that meshd has made */
	SCH_LIST(struct md_port) listens; /* internal: protocol and target of the ports that it listens on */
	/* Internal, behind the front door: the TCP ports of its ingress address, like silent, or "none". NULL: not known. */
	char *ingress_ports;
	uint32_t cause; /* internal: enum cause, of err or of its wait; read it with md_task_cause */
	struct dp_port_states
		faults; /* internal: TCP ports that take no connections, and open ones that listens lacks */
};
struct dp_lan;
struct md_attachment { /* a task's attachment to one network, from the allocator */
	network_id network;
	struct str_list addresses; /* "10.0.2.19/24" */
	struct str_list aliases;
	struct dp_lan *
		lan; /* internal: of a macvlan or ipvlan network; it comes with the addresses, once the task has a node */
};
/* internal: one pass to a standby (stamp.h). */
struct md_pass {
	uint64_t series; /* the generation at which the leader made the copy a standby */
	uint64_t number; /* counts from 1 in its series; 0: no pass */
};
struct md_passes {
	struct md_pass *v;
	size_t n;
};
/* internal: what the copy of a volume on one node is (stamp.h). */
struct md_stamp {
	char *name;
	int64_t id;          /* the volume's time of creation, which its copies keep; 0: managers do not know it yet */
	uint64_t least;      /* the generation that the disk was seen to have */
	uint64_t generation; /* grows with each change of the fields below; 0: no manager has decided anything */
	cluster_id cluster;
	bool old, moved, standby, diverged; /* as in struct md_volume_copy */
	struct str_list services;
	struct md_pass pass; /* of a task's stamp: a standby has it, so the disk must have made it */
};
struct md_stamps {
	struct md_stamp *v;
	size_t n;
};
extern const struct schema md_pass_schema, md_stamp_schema;
#define MD_STAMPS_LEVEL 9 /* of the store, and of the nodes that check their disks */
/* What a task's home means to it (control/manager/orchestrator/home.h). */
enum md_homing { MD_HOME_PREFERRED, MD_HOME_RETURNS, MD_HOME_AWAITED };
struct md_task {
	struct md_meta meta;
	char *name; /* "web.1.<id>", filled for display */
	struct str_map labels;
	struct md_task_spec spec;
	service_id service;
	uint64_t slot; /* 0 for global services */
	node_id node;
	struct md_task_status status;
	int desired_state; /* enum md_task_state */
	SCH_LIST(struct md_attachment) attachments;
	SCH_LIST(struct md_generic) generic; /* assigned generic resources */
	struct md_version *job_iteration;
	/* internal: copied from the service when the task is created, for its node */
	char *service_name;
	struct str_map service_labels;
	struct md_endpoint_spec endpoint;
	struct md_version spec_version;
	struct str_map anonymous; /* the anonymous volumes that it takes over from its slot: path -> name */
	bool moving;              /* a new task of its slot, on another node, replaces it once that runs */
	bool drained;             /* every live node has acknowledged that no new connection goes to it */
	bool known;               /* every live node has acknowledged that it serves */
	char *volume_note; /* says that its volume starts empty although another node has data, or which copy was chosen */
	char move[MESH_ID_LEN + 1]; /* it is prepared for the end of this move (move.h), and has no data yet */
	/* It is starting until it listens on these ports, for awaited_s at most. Target 0 stands for any port. */
	SCH_LIST(struct md_port) awaited;
	uint32_t awaited_s;
	uint32_t earlier_http_port; /* on which the front door reached the task before it; 0: none */
	struct md_stamps copies;    /* of its volumes: its node starts it only on these */
	char *no_room;              /* why it starts after its predecessor has stopped, despite start-first; or NULL */
	struct dp_port_states ejected; /* the faults of its status for which other tasks get its new connections */
	uint32_t weight;               /* percent of an ordinary share, by mesh.balance; 0: 100 */
	bool stays;                    /* it gets no successor while its machine shuts down */
	node_id home;                  /* where its slot ran before a shutdown; may be empty */
	uint32_t homing;               /* enum md_homing */
};
#define MD_BALANCE_LEVEL 14 /* of the store, and of the nodes that eject tasks, weigh them and carry SCTP */
#define MD_VOLUMES_LEVEL 6  /* of the store, and of the nodes that report their volumes */
#define MD_LISTENS_LEVEL 7  /* of the store */

#define MD_FORMER_LEVEL 7 /* of the store, and of the nodes that redirect connections */
/* The addresses of a task that was stopped on purpose (control/manager/allocator/former.h). It has the task's id. */
struct md_former {
	struct md_meta meta;
	service_id service;
	SCH_LIST(struct md_attachment) attachments;
	int64_t until;
};
extern const struct schema md_former_schema;

/* ---- secret, config --------------------------------------------------------------------------- */

struct md_secret_spec {
	char *name;
	struct str_map labels;
	struct bytes data; /* never written to JSON */
	struct md_driver *driver, *templating;
};
struct md_secret {
	struct md_meta meta;
	struct md_secret_spec spec;
	/* Of secrets that the leader keeps (certificate.h); else NULL. */
	struct md_certificate *certificate;
	struct md_acme_account *account; /* internal */
};
struct md_config_spec {
	char *name;
	struct str_map labels;
	struct bytes data;
	struct md_driver *templating;
};
struct md_config {
	struct md_meta meta;
	struct md_config_spec spec;
};

/* ---- bans ------------------------------------------------------------------------------------- */

#define MD_BANS_LEVEL 5 /* of the store, and of the nodes that enforce them */
/* A client that may use no published port. */
struct md_ban {
	char *address; /* or range, as ban_format() writes it */
	int64_t until; /* 0: for ever */
};
/* Some of the cluster's bans (control/features/policy/bans.h). */
struct md_bans {
	struct md_meta meta;
	SCH_LIST(struct md_ban) bans;
};
extern const struct schema md_ban_schema, md_bans_schema;

/* ---- cluster ("swarm") ------------------------------------------------------------------------ */

struct md_orchestration {
	struct opt_i64 task_history;
};
struct md_raft_config {
	uint64_t snapshot_interval;
	struct opt_u64 keep_old_snapshots;
	uint64_t log_entries_for_slow_followers;
	int64_t election_tick, heartbeat_tick;
};
struct md_dispatcher_config {
	int64_t heartbeat_period;
};
struct md_external_ca {
	char *protocol, *url, *ca_cert;
	struct str_map options;
};
struct md_ca_config {
	int64_t node_cert_expiry;
	SCH_LIST(struct md_external_ca) external_cas;
	char *signing_ca_cert, *signing_ca_key;
	uint64_t force_rotate;
};
struct md_task_defaults {
	struct md_driver *log_driver;
};
struct md_encryption_config {
	bool autolock;
	bool networks; /* new ones are encrypted, whether asked for or not */
};
struct md_cluster_spec {
	char *name;
	struct str_map labels;
	struct md_orchestration orchestration;
	struct md_raft_config raft;
	struct md_dispatcher_config dispatcher;
	struct md_ca_config ca;
	struct md_task_defaults task_defaults;
	struct md_encryption_config encryption;
};
struct md_past_manager { /* a removed node that may still have a valid manager certificate */
	node_id node;
	int64_t until;
};
struct md_user { /* somebody who may use the API from other machines */
	char *name;
	bool read_only;
	int64_t created_at, expires_at;
	struct bytes key; /* public key of the only valid certificate, SubjectPublicKeyInfo */
	bool old_root;    /* another root signs by now: the certificate ends with the rotation */
};
struct md_join_tokens {
	char *worker, *manager;
};
struct md_cluster {
	struct md_meta meta;
	struct md_cluster_spec spec;
	struct md_tls_info tls;
	bool root_rotation_in_progress;
	struct str_list default_addr_pool;
	uint32_t subnet_size;
	uint32_t data_path_port;
	struct md_join_tokens tokens;
	/* internal */
	struct bytes root_cert; /* DER, several during a rotation: the first one signs, all are trusted */
	struct bytes root_key;  /* of the first root; DER, SEC1 */
	struct bytes unlock_key;
	struct str_list
		epochs; /* one more each time the swarm went on from one manager's copy: forced, or from a backup */
	struct bytes next_root_key; /* of the last root, until it starts to sign */
	SCH_LIST(struct md_past_manager) past_managers;
	uint32_t level; /* store_level() in control/manager/store/store.h; 0 is 1 */
	SCH_LIST(struct md_user) users;
	int64_t volumes_since;         /* the upgrade or restore before which nodes may have unknown volumes; 0: none */
	struct md_acme_settings *acme; /* certificate.h; NULL: the defaults */
	struct md_door_setup *door;    /* routes/setup.h; NULL: the defaults */
};

/* ---- schemas ---------------------------------------------------------------------------------- */

extern const struct schema md_meta_schema, md_driver_schema, md_generic_schema, md_node_schema, md_node_spec_schema,
	md_manager_status_schema, md_node_description_schema, md_node_status_schema, md_network_schema,
	md_network_spec_schema, md_ipam_options_schema, md_ipam_config_schema, md_service_schema,
	md_service_spec_schema, md_task_spec_schema, md_container_spec_schema, md_endpoint_spec_schema,
	md_endpoint_schema, md_port_schema, md_task_schema, md_task_status_schema, md_attachment_schema,
	md_secret_schema, md_secret_spec_schema, md_config_schema, md_config_spec_schema, md_cluster_schema,
	md_cluster_spec_schema, md_tls_info_schema, md_host_port_schema, md_mount_schema, md_health_schema,
	md_update_config_schema, md_restart_policy_schema, md_placement_schema, md_resource_requirements_schema,
	md_network_config_schema, md_join_tokens_schema, md_user_schema, md_scale_schema;

/* ---- helpers ---------------------------------------------------------------------------------- */

enum md_service_mode md_service_mode_of(const struct md_service_spec *s);
/* Replicas in the spec; 0 for the other modes. */
uint64_t md_service_replicas(const struct md_service_spec *s);
/* How many tasks a replicated service wants now: the replicas of its spec, or what the leader decided; else 0. */
uint64_t md_service_wanted(const struct md_service *s);
/* Does any port use the routing mesh? */
bool md_endpoint_has_ingress(const struct md_endpoint_spec *e);
/* Are the endpoint specs equal? NULL is an empty one. */
/* Why the task has failed or waits, also if an older release has said so. */
enum cause md_task_cause(const struct md_task *t);
/* Has it failed with an exit code of its program? */
bool md_task_exited(const struct md_task *t);
bool md_endpoint_equal(const struct md_endpoint_spec *a, const struct md_endpoint_spec *b);
/* Has listens this TCP port? Does the task take connections there, even if late, as far as its node knows? */
bool md_status_listens(const struct md_task_status *s, uint32_t port);
bool md_status_answers(const struct md_task_status *s, uint32_t port);
/* The port at which the task has failed and is ejected, or NULL. A short stall, and a standby without its port, have not failed. */
const struct dp_port_state *md_task_ejected(const struct md_task *t);
/* IPPROTO_TCP, IPPROTO_UDP or IPPROTO_SCTP; TCP if unset. */
int md_ip_protocol(int protocol);
/* A port as a number: protocol << 16 | port; TCP if unset. */
static inline uint32_t md_port_key(int protocol, uint32_t port)
{
	return (uint32_t)(protocol ? protocol : MD_PROTO_TCP) << 16 | port;
}
/* The process that listens on a port (md_port_key) on the node itself; NULL: none. */
const struct md_host_port *md_host_port_find(const struct md_node_description *d, uint32_t port);
/*
 * Allocated subnets that users see: from this index on. A network without IPv4 also has an IPv4 subnet: its IPv6 addresses
 * end with addresses of that.
 */
static inline size_t md_network_shown(const struct md_network *n)
{
	return n->spec.ipv4_disabled && n->ipam.configs.n > 1 ? 1 : 0;
}
/* The first of them, "10.0.1.0/24"; NULL: none yet. */
static inline const char *md_network_subnet(const struct md_network *n)
{
	return n->ipam.configs.n ? n->ipam.configs.v[md_network_shown(n)].subnet : NULL;
}
/* The allocated IPv6 subnet; NULL: none. */
static inline const char *md_network_subnet6(const struct md_network *n)
{
	return n->ipam.configs.n > 1 ? n->ipam.configs.v[1].subnet : NULL;
}

/* An address of a network as data planes know it, without prefix: of an IPv6 address, the IPv4 address that it ends with. */
char *md_addr4(const char *addr);
/* Are its packets encrypted between nodes? The engine's option, which has no value there. */
bool md_network_encrypted(const struct md_network_spec *s);

/* The id of the container whose network a standalone one shares, or that an address lease is for; "": none. */
const char *md_task_network_of(const struct md_task *t);
/* How the task was told to attach to a network, by the network's id; NULL: it was not. */
const struct md_network_config *md_task_network(const struct md_task *t, const char *network);
/* Its attachment to a network, by the network's id; NULL: it has none. */
const struct md_attachment *md_task_attachment(const struct md_task *t, const char *network);
/* Has it the capability NET_ADMIN, with which it may be the gateway of other tasks? */
bool md_task_is_router(const struct md_task *t);
/* Has the task ended (COMPLETE or later)? */
static inline bool md_task_ended(const struct md_task *t)
{
	return t->status.state > MD_TASK_RUNNING;
}
/* Should it run, and has it not ended? */
static inline bool md_task_wanted(const struct md_task *t)
{
	return t->desired_state <= MD_TASK_RUNNING && !md_task_ended(t);
}
/* Is it a standalone container (docker run)? */
static inline bool md_task_standalone(const struct md_task *t)
{
	return ID_EMPTY(t->service) && t->spec.attachment != NULL;
}
/* The node's availability; a machine that shuts down takes no task, and keeps none. */
static inline int md_node_available(const struct md_node *n)
{
	return n->description.leaving ? MD_AVAIL_DRAIN : n->spec.availability;
}
/* The container's name in docker: "web.1.<task id>", for global services "web.<node id>.<task id>". Caller frees. */
char *md_task_container_name(const struct md_task *t);
/* Is ref the short form "web.1" that service ps prints? name: the container's. */
bool md_task_slot_named(const struct md_task *t, const char *name, const char *ref);
/* Has the task ended by itself: complete, failed or rejected? */
bool md_task_has_result(const struct md_task *t);
/* The slot of a global service's task is its node. */
bool md_task_same_slot(const struct md_task *a, const struct md_task *b);
bool md_task_failed(const struct md_task *t);
/* NULL: the service is not on that network. */
const struct md_network_config *md_service_network(const struct md_service *svc, const char *network);
/* The hostname of a node, or its id if it has reported none. */
const char *md_node_name(const struct md_node *n);
/* NULL when no user has this name. */
struct md_user *md_cluster_user(const struct md_cluster *c, const char *name);

/* Set unset fields to docker's defaults. */
void md_service_spec_defaults(struct md_service_spec *s);
void md_cluster_spec_defaults(struct md_cluster_spec *s);
