/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    the data plane of this node: makes the kernel match a desired state, wires tasks to their
 *          networks, answers their names. Knows no service specs; everything it needs is in state.h.
 * Thread:  runs on a thread of its own. The functions below only queue work and return at once, from any
 *          one thread; reports come back on the data plane's thread through config.report, which must
 *          hand them on (control wraps it in a uv_async) and not block.
 * Loop:    observe -> plan -> apply -> report. Level-triggered and idempotent: opening it after a crash
 *          adopts what carries our mark and removes what nothing wants any more.
 * Opening: takes a tenth of a second and more, on the thread. What is asked meanwhile waits in the queue; if the data
 *          plane cannot be opened, all of it is refused until dp_close.
 * Life:    programs, maps, devices and routes outlive dp_close; dp_destroy removes them all.
 */
#pragma once

#include <sys/types.h>

#include "base/core/map.h"
#include "dataplane/probe/probe.h"
#include "dataplane/report/queues.h"
#include "dataplane/report/stats.h"
#include "dataplane/report/trace.h"
#include "dataplane/state/outcomes.h"
#include "dataplane/state/proxied.h"
#include "dataplane/state/recent.h"

struct dp;

enum dp_report_kind {
	DP_OPENED,  /* the first report: dp_opened() returns at once and says whether it is open */
	DP_APPLIED, /* version: everything up to it is in force in the kernel and in DNS */
	/*
	 * task: its interfaces, addresses, routes and resolver are ready; text is its address on the node's own network
	 * or empty. Or code and text say why not.
	 */
	DP_ATTACHED,
	DP_DETACHED,    /* task: its interfaces are gone */
	DP_LISTENING,   /* task: serves and late say how its watched ports are; text: the silent ones (substitutes.h) */
	DP_FLOWS_ENDED, /* task: no connection is open to it any more */
	DP_DELIVERED,   /* task: see dp_deliver */
	DP_HOST,        /* the host's own listening ports, addresses or links changed: host is set */
	DP_EVENTS,      /* events: watched packets; or code and text: watcher number "version" cannot watch here */
	DP_CALLED,      /* service: has clients and sleeps; said again every second until it serves. From any thread */
	DP_DEGRADED,    /* text: what does not work and what to do; empty text: whole again */
	DP_PROBED,      /* node, which the leader misses (dp_node.missed): probed says what is known of it now */
	DP_SILENT,      /* node: new connections avoid its tasks from now on (probed is DP_ANSWER_NONE), or no longer */
	DP_INGRESS_PORTS, /* task; text: the TCP ports that accept on its ingress address (substitutes.h), or "none" */
	DP_PORT_FAULTS,   /* task; faults: its ports that are open or at fault, while its service has other tasks */
	DP_FLOWS_OPEN,    /* task; text: what DP_FLOWS_ENDED waits for, as "2 connections of scraper.1" */
	DP_PROXIED,       /* answers each dp_set_proxied, when the kernel has its list */
};

struct dp_host_port {
	uint32_t inode; /* of the socket; 0: unknown */
	uint16_t port;
	uint8_t protocol;                   /* IPPROTO_* */
	char process[32];                   /* best effort, may be empty */
	char address[IP_ADDR_TEXT_MAX + 3]; /* see dataplane/state/listener.h; the size leaves no padding */
};
/* Of WireGuard (rekey.h). */
struct dp_keys {
	uint8_t first[32], second[32]; /* public; all zero: no such device */
	uint32_t turn, step;           /* of their renewal */
	int64_t made, since;           /* when the first one was made, and the step began; ns since 1970 */
};
static inline bool dp_keys_exist(const struct dp_keys *k)
{
	static const uint8_t none[sizeof(k->first)];
	return memcmp(k->first, none, sizeof(none)) != 0;
}
/* How a node behind NAT reaches another: at addr and port, or through relay. Neither: nothing answers. */
struct dp_path {
	node_id node, relay;
	struct ip_addr addr;
	uint16_t port;
};
struct dp_paths VEC(struct dp_path);
#define DP_NODE_PORT 7946 /* TCP, of daemons. Docker's nodes use it, so firewalls for a swarm have it open */

struct dp_address_statuses {
	struct dp_address_status *v;
	size_t n;
};

/* What the machine itself looks like, for "port already in use" and "subnet overlaps the underlay". */
struct dp_host {
	struct VEC(struct dp_host_port) ports;
	struct str_list addrs;       /* "172.31.1.11/24", every address of the host's own links */
	struct str_list subnets;     /* routes of the host that are not ours: "172.31.1.0/24" */
	struct str_list links;       /* those that can be parents of macvlan and ipvlan networks */
	struct str_list lan_drivers; /* which of "macvlan", "ipvlan" and "vlan" the kernel has */
	struct dp_keys keys;         /* of the devices that encrypt; the first is all zero: this node cannot, */
	char clear_why[160];         /* and why */
	struct dp_pairs pairs;
	struct dp_paths paths;
	char bulk_tcp[1024];                  /* how it goes to the other nodes, and why */
	char fast_path[200];                  /* whether the nft driver takes it, and why; "" with the other driver */
	struct dp_address_statuses addresses; /* of the cluster; addrs has none of them */
};

enum dp_answer { DP_ANSWER_UNKNOWN, DP_ANSWER_COMES, DP_ANSWER_NONE };

struct dp_report {
	enum dp_report_kind kind;
	uint64_t version;
	task_id task;
	service_id service;
	node_id node;
	enum dp_answer probed;
	int code; /* 0 or negative */
	char text[256];
	bool serves; /* DP_LISTENING: it may take clients: no other task answers on the ports that are silent here */
	bool late;   /* DP_LISTENING: some ports are still silent after 5 s. DP_SILENT: the node is lost */
	struct dp_listeners listens;                     /* DP_LISTENING */
	struct dp_port_state faults[DP_PORT_STATES_MAX]; /* DP_PORT_FAULTS; port 0 follows the last */
	struct dp_host *host;                            /* DP_HOST; the receiver takes it (dp_host_free) */
	struct dp_events *events; /* DP_EVENTS; the receiver takes it (sch_free, dp_events_schema) */
};
void dp_host_fini(struct dp_host *h);
void dp_host_free(struct dp_host *h);
/*
 * The host's links and routes as they are now, without a data plane; ports stay empty. Any thread. name, run_dir:
 * as in dp_config.
 */
[[nodiscard]] int dp_host_read(const char *name, const char *run_dir, struct dp_host **out, struct mesh_err *err);

#define DP_ANSWERING_MAX 4
/*
 * The open TCP connections to the programs in the network namespace of pid. Any thread; blocks for a walk over all
 * connections of the machine.
 */
struct dp_accepted {
	uint64_t open;
	uint64_t others;     /* connections that the programs have opened themselves */
	uint64_t waiting;    /* those on which something has come, and nothing was sent since */
	uint64_t unanswered; /* the same, also where that was long ago */
	uint64_t in_use;     /* those on which data has come or left in the last five seconds */
	uint64_t at_work;    /* those that wait, or on which data has come or left just now */
	uint64_t rtt_ns;     /* the mean of their shortest round trips; 0: there is none */
	uint32_t stalled;    /* those with a request that has had no answer for 2 s to 10 min */
	int64_t stalled_ns;  /* the age of the oldest of these requests */
	int64_t answered_ns; /* the age of the last answer on them, plus a millisecond; 0: none has one */
	uint16_t answering[DP_ANSWERING_MAX]; /* ports at which one of them has ever got data; 0 ends the list */
	bool given_up; /* all clients have closed theirs, some before the program had accepted them */
};
[[nodiscard]] int dp_accepted(pid_t pid, struct dp_accepted *out);

/*
 * Appends the connections of the programs in the network namespace of pid: open ones, and those that the kernel still
 * remembers, for a minute at the end that closed first. Of UDP, connected sockets. Nothing if it is the namespace of the
 * calling thread. Any thread; blocks like dp_accepted.
 */
struct dp_call {
	struct ip_addr from, to;
	uint16_t port; /* of the called end */
};
struct dp_calls VEC(struct dp_call);
[[nodiscard]] int dp_calls(pid_t pid, struct dp_calls *out);

/*
 * Appends the sockets on which the programs in the network namespace of pid listen, without the resolver's.
 * MESH_E_UNSUPPORTED if it is the namespace of the calling thread. Any thread.
 */
struct dp_listen_socket {
	struct ip_addr addr;
	uint16_t port;
	uint8_t protocol; /* IPPROTO_* */
	bool v6only;
};
struct dp_listen_sockets VEC(struct dp_listen_socket);
[[nodiscard]] int dp_listening(pid_t pid, struct dp_listen_sockets *out);

/*
 * Aborts the TCP connections that banned clients have with programs of this machine on these ports. bans: id -> struct
 * dp_bans. MESH_E_UNSUPPORTED on a kernel that cannot. Any thread; blocks like dp_accepted.
 */
[[nodiscard]] int dp_close_banned(const struct map *bans, const uint16_t *ports, size_t n_ports);

/* A non-blocking socket in the network namespace of pid, 0 for the calling thread's; or -errno. Any thread. */
[[nodiscard]] int dp_socket(pid_t pid, int family, int type);
/* The same, connecting to an address. protocol: IPPROTO_TCP or IPPROTO_UDP. */
[[nodiscard]] int dp_connect(pid_t pid, int protocol, const struct ip_addr *ip, uint16_t port);
/*
 * The same, connecting to the program that listens there on port, at whichever address. -ECONNREFUSED: none does, and
 * others has the sockets of that protocol.
 */
[[nodiscard]] int dp_dial(pid_t pid, int protocol, uint16_t port, struct dp_listen_sockets *others);

/* Derives the secret of two nodes from one's private key and the other's public one; empty if it cannot. Any thread. */
typedef void (*dp_pair_secret_fn)(const struct bytes *key, const struct bytes *other_public, struct bytes *out);

struct dp_config {
	const char *name;           /* our mark in kernel-visible names, at most 8 characters ("mesh") */
	const char *state_dir;      /* private, persistent: /var/lib/mesh/... */
	const char *run_dir;        /* private, gone at reboot: BPF pins live in run_dir/bpf (a bpffs we mount) */
	const char *cgroup;         /* absolute cgroup v2 directory that holds all our tasks (made when absent) */
	const char *data_path_addr; /* underlay address to use, NULL = address of the default route's link */
	const char *public_addr;    /* IPv4 address that a router translates to that one; NULL or empty: none */
	uint16_t vxlan_port;        /* 4789 */
	const char *driver;         /* "auto", "ebpf", "nft" */
	uint32_t flows_max;         /* entries of each flow table, 0 = by the machine's memory */
	int64_t key_lifetime_s;     /* after which WireGuard's keys are renewed, 0 = never */
	const char *forwarding; /* "all": as a router; "own": only for containers; "auto", NULL: "own" if it was off */
	bool xdp;               /* ebpf driver: run XDP on uplinks whose driver can */
	bool tcp_shortcut;      /* ebpf driver: bulk TCP may go between nodes without a tunnel */
	const char *local_subnet; /* "172.18.0.0/16": for tasks on no network, if it is free */
	const char *shim;         /* path of mesh-shim; NULL: programs on IPv4 only get no IPv6 clients */
	struct bytes hello_key;   /* private; signs what this node tells others about the cluster's addresses */
	dp_pair_secret_fn pair_secret;
	void (*report)(void *arg, struct dp_report *r);
	void *arg;
};

/*
 * Starts the thread, which probes the kernel, mounts what is needed, adopts what an earlier run left, and reports
 * DP_OPENED.
 */
[[nodiscard]] int dp_open(const struct dp_config *c, struct dp **out, struct mesh_err *err);
/*
 * Waits until d is open; else says why it cannot be: -EPERM without CAP_NET_ADMIN/CAP_BPF, MESH_E_UNSUPPORTED names the
 * kernel feature that is missing.
 */
[[nodiscard]] int dp_opened(struct dp *d, struct mesh_err *err);
/* Stops the thread; leaves the kernel as it is. */
void dp_close(struct dp *d);
/* Stops the thread and removes every trace from the kernel: leaving the swarm. */
void dp_destroy(struct dp *d);

/* Of an open one: "ebpf" or "nft", why, and what it cannot do; valid as long as d, shorter than DP_DRIVER_TEXT. */
#define DP_DRIVER_TEXT 448
const char *dp_driver_text(const struct dp *d);
/* Why it is not the ebpf driver. */
enum cause dp_driver_cause(const struct dp *d);
/* Returns why the ebpf driver did not start, or "". */
const char *dp_driver_failure(const struct dp *d);

/* Takes delta. Several queued deltas may be applied in one pass; the last version is reported. */
void dp_submit(struct dp *d, struct dp_delta *delta);

/*
 * From now on this node takes no address of the cluster, and hands those that it holds to others, also without a leader.
 * DP_HOST says when it holds none; it keeps what nobody can take. machine_stops: routing daemons stop announcing it.
 */
void dp_addresses_resign(struct dp *d, bool machine_stops);
/*
 * From now on nodes with a lesser fault get this one's addresses. certain: the routed ones too, whose open connections
 * cannot follow. unknown: no proxy can start yet, so this node takes no address if its saved state has one.
 */
void dp_addresses_proxy_fault(struct dp *d, enum dp_fault fault, bool certain, bool unknown);

/* How a task is connected: the data plane owns the host side, the shim the namespace. */
struct dp_attach_net {
	network_id network; /* must have come with a delta; the local network for an empty id */
	char *addr;         /* "10.0.1.5/24"; empty with an empty network id: one is chosen from local_subnet */
	uint8_t mac[6];     /* of the task's interface; all zero: follows from the address */
};
struct dp_attach_lan {
	network_id network;
	struct dp_lan link;
	struct str_list addrs; /* "192.0.2.5/24", "2001:db8::5/64" */
	uint8_t mac[6];        /* as in dp_attach_net */
};
struct dp_host_publish { /* mode=host: this node's port straight to this task */
	int protocol;
	uint32_t published, target;
	bool only4; /* not on IPv6 */
};
/*
 * Port of the resolver's sockets in a task. Queries to port 53 of 127.0.0.11 are redirected to it, which leaves port 53
 * of all addresses to the task's own programs. IANA has not assigned this port, and no system gives it to a client by
 * itself.
 */
#define DP_DNS_PORT 10

/* The gateway of the VPN and its peers are attached like tasks, all in one network namespace. */
enum dp_attach_kind { DP_ATTACH_TASK, DP_ATTACH_GATEWAY, DP_ATTACH_PEER };

struct dp_attach {
	enum dp_attach_kind kind;
	task_id task;
	service_id service;                  /* empty for standalone containers */
	pid_t pid;                           /* any process in the task's network namespace: its shim */
	int dns_udp_fd, dns_tcp_fd;          /* the shim's sockets at 127.0.0.11:DP_DNS_PORT, as fds of pid; -1: none */
	SCH_LIST(struct dp_attach_net) nets; /* eth0, eth1, ... in this order */
	SCH_LIST(struct dp_attach_lan) lans;
	SCH_LIST(struct dp_host_publish) host_ports;
	struct str_list nameservers; /* forwarders instead of the host's, may be empty */
	struct str_list dns_options; /* its own options for resolv.conf */
	struct str_map links;        /* further names for this task alone: alias, name on the network */
	bool publishes;              /* ports of this node lead to it, which are to be open on IPv6 too */
	bool shared;                 /* other tasks may have interfaces in the same namespace */
	bool member;                 /* connections of a shared namespace come from its addresses */
	bool router;                 /* as in dp_endpoint */
	bool internal;               /* For this task all its nets are internal ones, also the node's local one. */
	/* The addresses of the cluster from which it reaches the outside. With one, the other protocol has no way out. */
	struct dp_egress egress;
};
void dp_attach_free(struct dp_attach *a);

/*
 * Takes a. Answered by DP_ATTACHED. For a task that is attached already it changes the networks; interfaces on those
 * that stay are not touched.
 */
void dp_attach_task(struct dp *d, struct dp_attach *a);
/* Answered by DP_DETACHED. Other tasks of its service get its clients from now on. */
void dp_detach_task(struct dp *d, task_id task);
/* After a restart: every task that is still wanted has been attached again; the rest may go. */
void dp_attach_done(struct dp *d);
/* While the node has no leader, no task is ejected: nobody would say that it accepts again. */
void dp_set_leaderless(struct dp *d, bool leaderless);
/*
 * Takes what list holds. From now on the proxy gets the new connections to these ports and no others, also after a restart.
 * It is the task with this node's id.
 */
void dp_set_proxied(struct dp *d, struct dp_proxied_list *list);
/* Takes what list holds. These requests count as packets that a policy has dropped. */
void dp_add_refused(struct dp *d, struct dp_refused_list *list);
/*
 * Sends DP_LISTENING when the task may take clients (dataplane/parts/listeners/ready.h), and whenever the ports that it listens on
 * change: for ten minutes, and as long as a published one is silent.
 */
void dp_watch_listen(struct dp *d, task_id task, const struct dp_port *ports, size_t n);
/*
 * Sends DP_FLOWS_ENDED once no connection to the task is open, or after two seconds when no other task takes new ones.
 * After a second of waiting, it sends DP_FLOWS_OPEN every two seconds.
 */
void dp_watch_flows(struct dp *d, task_id task);
/*
 * For a task whose program has ended: other tasks get its new clients, and DP_DELIVERED comes when its peers have
 * acknowledged what it wrote. reset: connections that have not delivered are reset now.
 */
void dp_deliver(struct dp *d, task_id task, bool reset);

/* Takes what f holds. Sends DP_EVENTS from now on, for watcher (0 .. DP_WATCHERS_MAX - 1). */
void dp_watch(struct dp *d, unsigned watcher, struct dp_filter *f);
void dp_unwatch(struct dp *d, unsigned watcher);

/*
 * Settings of this machine, other than its nftables rules, that can stop published ports or tasks. Blocks some
 * milliseconds.
 */
struct dp_machine {
	bool forwarding;          /* net.ipv4.ip_forward */
	unsigned forwarding_lost; /* how often somebody turned it off since the start */
	bool pins_end;            /* the eBPF driver's tables go when the daemon ends (dataplane/drivers/pins.h) */
	bool has_legacy;          /* iptables-legacy has a table "filter" */
	bool subnet_taken;        /* another program routes the subnet in which tasks on no network run */
	pid_t leaves[2];          /* a task that this node's stack leads out, by IPv4 and IPv6; 0: none */
	unsigned mtu;             /* of the narrowest route to another node */
	unsigned ports, ports_reserved; /* ephemeral ports, and how many of them are reserved */
};
void dp_machine_get(const struct dp *d, struct dp_machine *out);
/* Gets the driver's tables and the kernel's conntrack as they were some seconds ago. Any thread; it walks no table. */
void dp_fills_get(struct dp *d, struct dp_fills *out);
/* The mark of forwarded packets of tasks that our rules accept, by which the rules of others can accept them, too. */
#define DP_FORWARD_MARK 0x6d000000U
#define DP_FORWARD_MASK 0xff000000U

/*
 * Other nodes that this one has to exchange encrypted packets with, and when the two last agreed on a session key. call:
 * tries to agree with those where that is long ago. name, run_dir: as in dp_config. -ENODEV: there is no device that encrypts.
 * Any thread; blocks for some round trips to the kernel or to wireguard-go.
 */
struct dp_secret {
	struct ip_addr node; /* its IPv4 address or its name (base/net/underlay.h) */
	bool agreed;         /* within the last three minutes, after which a session ends */
};
struct dp_secrets VEC(struct dp_secret);
[[nodiscard]] int dp_secrets_read(const char *name, const char *run_dir, bool call, struct dp_secrets *out);

/* The link by which this machine reaches an address, and the work that its card takes over. */
struct dp_card {
	char name[16];
	uint32_t mtu; /* of the route */
	bool segments_tcp, segments_tunnels, merges;
	bool can_segment_tcp, can_segment_tunnels, can_merge; /* "ethtool -K" would turn it on */
	uint32_t queues;                                      /* for receiving; 0: the card does not tell */
	bool ignores_udp_ports; /* it is known to choose the queue of a datagram without them */
};
/* Any thread; blocks for some calls of the kernel. */
[[nodiscard]] int dp_card_to(const struct ip_addr *to, struct dp_card *out);
/* As in dp_config. */
const char *dp_cgroup(const struct dp *d);

/* A prober for the caller's thread, of an open data plane. */
[[nodiscard]] int dp_prober_open(const struct dp *d, struct prober **out, struct mesh_err *err);
/* What another process needs for such a prober: "SOURCE SELF PORT DEVICE". */
#define DP_TUNNEL_TEXT_MAX 160
void dp_tunnel_format(const struct dp *d, char out[DP_TUNNEL_TEXT_MAX]);

/* Copies the calls, the unresolved names and the lookups, of an open data plane. Any thread. */
void dp_outcomes_get(struct dp *d, struct node_outcomes *out);
/* Copies only the lookups. */
void dp_lookups_get(struct dp *d, struct node_lookups *out);
/* Appends the calls of the last minute. Any thread. */
void dp_recent_calls_get(struct dp *d, struct dp_recent_calls *out);

/* Copies what policies have refused on this node since that wall time (report/refusals.h). Any thread. */
struct refusals_window;
void dp_refusals_get(struct dp *d, int64_t since, struct refusals_window *out);

/*
 * Appends the names for which the resolver has given the service's tasks this address outside the cluster, as far as it
 * remembers. They are printable, and prove nothing. Any thread.
 */
#define DP_NAME_MAX 256
void dp_asked_names(struct dp *d, const service_id *service, const struct ip_addr *addr, struct str_list *out);
/* Appends the addresses that the service was given for a name. Any thread. */
struct dp_given_address {
	struct ip_addr addr;
	bool open; /* A rule for a host name lets the service call it at that port now. */
};
struct dp_given_addresses VEC(struct dp_given_address);
void dp_given_addresses(struct dp *d, const service_id *service, const char *name, uint16_t port,
                        struct dp_given_addresses *out);

/* Copies what the VPN's gateway on this node has seen, a second ago at most (state/gateway.h). Any thread. */
struct dp_gateway_status;
void dp_gateway_get(struct dp *d, struct dp_gateway_status *out);

/* Statistics. Thread-safe; waits half a second at most, then gives the last figures. out must be cleared. */
void dp_stats_get(struct dp *d, struct dp_stats *out);
