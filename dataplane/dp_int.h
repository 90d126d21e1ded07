/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what the parts of the data plane's thread share. Private to dataplane/dp*.c.
 * Thread: everything here belongs to the data plane's thread, but for the queue and the last statistics (lock).
 */
#pragma once

#include <net/if.h>
#include <pthread.h>
#include <stdatomic.h>

#include "dataplane/address/addresses.h"
#include "dataplane/dns/server.h"
#include "dataplane/dp.h"
#include "dataplane/dp_delivery.h"
#include "dataplane/dp_lan.h"
#include "dataplane/host.h"
#include "dataplane/nat/nat.h"
#include "dataplane/netlink/fib.h"
#include "dataplane/netlink/stale.h"
#include "dataplane/netlink/wireguard.h"
#include "dataplane/rekey.h"
#include "dataplane/nft/steer.h"
#include "dataplane/nft/nft.h"
#include "dataplane/state/substitutes.h"
#include "dataplane/plan/plan.h"
#include "dataplane/proxy/port_proxy.h"
#include "dataplane/reserve.h"
#include "dataplane/task/apply.h"
#include "dataplane/wire.h"

enum cmd_kind {
	CMD_DELTA,
	CMD_ATTACH,
	CMD_DETACH,
	CMD_ATTACH_DONE,
	CMD_WATCH_LISTEN,
	CMD_WATCH_FLOWS,
	CMD_DELIVER,
	CMD_RESET,
	CMD_STATS,
	CMD_WATCH,
	CMD_UNWATCH,
};
struct cmd {
	enum cmd_kind kind;
	struct dp_delta *delta;
	struct dp_attach *attach;
	task_id task;
	struct dp_port *ports;
	size_t n_ports;
	unsigned watcher;
	struct dp_filter filter;
	struct cmd *next;
};

#define OVERLAY_OVERHEAD 50 /* outer Ethernet, IPv4, UDP and VXLAN headers */
#define IPV6_OVERHEAD 20    /* by which an IPv6 header is longer */
#define WIRE_MTU_MIN6 1280  /* below it the kernel gives a device no IPv6 */
#define VNI_MAX 0xffffffu   /* networks above are the node's own */

struct dp_tnet {
	network_id network; /* empty: local */
	uint32_t vni;
	bool internal, ingress, routed;
	struct wire_iface wire;
};

struct dp_task {
	task_id id;
	service_id service; /* as in dp_attach */
	uint32_t number;    /* identifies it to the driver */
	pid_t pid;
	uint64_t netns; /* cookie of its namespace; 0: the kernel does not tell */
	int sd;         /* sock_diag of its namespace */
	bool router;    /* as in dp_endpoint */
	SCH_LIST(struct dp_tnet) nets;
	struct dp_task_lans lans;
	size_t way_out; /* index in nets of the one with the default route; nets.n = none */
	SCH_LIST(struct dp_host_publish) host_ports;
	bool publishes, shared;  /* as in dp_attach */
	struct dp_egress egress; /* as in dp_attach */
	struct port_proxy proxy;
	int64_t proxy_since, proxy_at;     /* first and next look at its listeners; 0: there is no next */
	int proxy_code;                    /* of the last look */
	struct VEC(struct dp_port) listen; /* as given to dp_watch_listen() */
	bool watch_listen, watch_flows;
	struct delivery delivery;
	bool all_heard; /* it has listened on all its published ports */
	bool eager;     /* clients or a warning depend on when it listens */
	int64_t poll_at, poll_every;
	int64_t watched_at, heard_at, flows_at; /* first watch, answer of a port, watch of flows */
	bool serves, late;                      /* as last reported, with listens and said */
	struct dp_listeners listens;
	char said[SILENT_MAX];
	uint64_t ingress_said; /* hash of the last DP_INGRESS_PORTS; 0: there was none */
	bool maybe_stuck;      /* dp_stuck.c has to look at its sockets */
	bool check_policy;     /* also whether its policy forbids them */
	bool shaped;           /* the queues of its interfaces are known to match bits_per_s */
	uint64_t bits_per_s[DP_DIRECTION_MAX];
};

/* An attach that waits for its network to come with a delta. */
struct dp_waiting {
	struct dp_attach *attach;
	int64_t deadline; /* 0: none, because no network state has come yet */
};

/* Gets packets to tasks and back. Every function runs on the data plane's thread, after d's devices were made. */
struct dp_driver {
	const char *name;
	int (*open)(struct dp *d, struct mesh_err *err);
	void (*close)(struct dp *d);                             /* memory only; also when open failed */
	void (*destroy)(struct dp *d);                           /* every trace, and close */
	int (*attach_vxlan)(struct dp *d, struct mesh_err *err); /* after the device was made again */
	void (*renew_wireguard)(struct dp *d); /* nullable; makes the device that encrypts again, without peers */
	int (*attach_uplink)(struct dp *d, int ifindex, struct mesh_err *err);
	void (*detach_uplink)(struct dp *d, int ifindex);
	void (*rerouted)(struct dp *d); /* nullable; routes, addresses or links may have changed */
	void (*poll)(struct dp *d);     /* nullable; every second, for changes without notice */
	int (*attach_task)(struct dp *d, const struct dp_task *t, const struct dp_tnet *n, struct mesh_err *err);
	void (*detach_task)(struct dp *d, int ifindex); /* the device may be gone */
	void (*tunnel_mtu)(struct dp *d, uint32_t mtu); /* nullable; the largest IP packet a tunnel takes */
	void (*hold)(struct dp *d, int ifindex);        /* nullable; where packets to sleeping services go */
	int (*set)(struct dp *d, const struct item *i, struct mesh_err *err);
	int (*flush)(struct dp *d, struct mesh_err *err); /* nullable; writes what set has queued */
	void (*del)(struct dp *d, const struct item *i);
	/* NULL: set and del take effect at once, and masquerading is left to dataplane/nft/nft.h. */
	int (*commit)(struct dp *d, const struct nft_tasks *leaving, struct mesh_err *err);
	bool (*stands)(struct dp *d);                   /* with commit: false makes the next one load all */
	int (*ban)(struct dp *d, struct mesh_err *err); /* puts desired.bans into force; at every pass, after commit */
	void (*sweep)(struct dp *d);                    /* removes what an earlier run left and nothing wants */
	/*
	 * Deletes the state of connections whose task is gone (dp_nobody_has): their next packet goes to another. NULL:
	 * del does.
	 */
	void (*forget)(struct dp *d);
	/*
	 * Answers of tasks here to clients of an address of the cluster that went through the node from, go through the
	 * node to; NULL: this one. A client that only waits for data sends nothing that would tell the new way.
	 */
	void (*redirect)(struct dp *d, const struct ip_addr *address, const struct ip_addr *from,
	                 const struct ip_addr *to);
	bool routes;          /* the host routes what tasks send, also within a network */
	bool policy;          /* it enforces the policies of services (dataplane/state/policy.h) */
	bool pins;            /* its programs and tables are pinned in pin_dir, and work without a daemon */
	bool sees_handshakes; /* counts how they end and how long they take */
	/* Drops, events, tables. Called before backend_stats and refused. */
	void (*stats)(struct dp *d, struct dp_stats *out);
	bool (*backend_stats)(struct dp *d, uint64_t service, const struct ip_addr *ip, struct dp_counters *out);
	uint64_t (*refused)(struct dp *d, uint64_t service);
	/*
	 * Nullable. Is a connection of t to an address without an owner redirected to another task? One that was never
	 * answered (syn) is redirected now, if that is possible.
	 */
	bool (*detour)(struct dp *d, const struct dp_task *t, uint32_t vni, const struct sd_sock *s, bool syn);
	/* NULL: this driver cannot show packets. */
	int (*watch)(struct dp *d, unsigned watcher, const struct dp_filter *f, struct mesh_err *err);
	void (*unwatch)(struct dp *d, unsigned watcher);
	/* Returns how many packets were lost since the last reading. */
	uint64_t (*watch_read)(struct dp *d, void (*fn)(void *arg, const struct dp_packet *s), void *arg);
};
extern const struct dp_driver dp_driver_ebpf, dp_driver_nft;

/* dp_choose.c: the driver for want ("auto", "ebpf", "nft"; NULL: auto) on a kernel that was probed for ebpf. */
struct dp_probed {
	int code;   /* 0: it has all */
	bool tried; /* the kernel has all, but the driver failed to start: code and why are of that */
	const char *why, *kernel;
};
struct dp_choice {
	const struct dp_driver *drv;
	char text[DP_DRIVER_TEXT]; /* for the node's status: which driver, why, what it cannot do */
};
int dp_choose(const char *want, const struct dp_probed *probed, struct dp_choice *out,
              struct mesh_err *err) MESH_MUST_CHECK;

/* XDP on one uplink. */
struct xdp_uplink {
	int ifindex;
	char name[IF_NAMESIZE];
	char why_not[128]; /* empty: it runs */
};

/* A device that encrypts; ifindex 0: there is none. */
struct dp_secret_link {
	int ifindex;
	uint8_t key[WG_KEY];
	struct wg_peers peers;
	bool up;
};
/* Without the first, this node cannot encrypt. The second is there while keys are renewed (rekey.h). */
struct dp_wireguard {
	struct nfnl *l;
	struct dp_secret_link link[2];
	struct rekey rekey;
	int64_t lifetime_s; /* of a key; 0: it stays */
	int64_t renewed;    /* when this daemon last gave the first device another key; ns since 1970 */
	bool heard;         /* what a manager says, since this daemon started */
	struct rekey_at wanted;
	int64_t again_s; /* not before then: a second device could not be made */
};

struct dp {
	/* Copies of the configuration. */
	char *name, *state_dir, *run_dir, *cgroup, *data_path_addr, *pin_dir, *want_driver, *local_subnet, *shim;
	uint16_t vxlan_port;
	uint32_t flows_max;
	bool xdp, tcp_shortcut;
	char *forwarding_mode;
	struct ebpf_network local;
	void (*report)(void *arg, struct dp_report *r);
	void *arg;
	struct bytes hello_key;
	dp_pair_secret_fn pair_secret;
	char driver[DP_DRIVER_TEXT];

	pthread_t thread;
	pthread_mutex_t lock;
	pthread_cond_t changed; /* is_open, is_loaded, stats_round, tail */
	struct cmd *head, *tail;
	bool stop;
	bool is_loaded; /* the driver has opened, or failed to */
	bool is_open;   /* or it could not be opened: open_code, open_err */
	int open_code;
	struct mesh_err open_err;
	unsigned watchers; /* bits */
	unsigned stats_round;
	struct dp_stats stats; /* under lock; the last figures */
	int wakefd, epfd;

	struct wire wire;
	const struct dp_driver *drv;
	struct ebpf *ebpf; /* of the ebpf driver */
	struct fib *fib;   /* the same */
	bool flows_full;   /* as last said */
	bool ipsec;        /* there are IPsec policies: the VXLAN device encapsulates */
	struct VEC(struct xdp_uplink) xdp_uplinks;
	struct stale_watch stale; /* of the ebpf driver */
	struct dp_wireguard wireguard;
	struct steer *steer, *steer6; /* of the nft driver; steer6: for IPv6, NULL until a network has that */
	struct nat *nat;
	struct dns_server *dns;
	struct dp_hold *hold; /* NULL: no service has ever slept here */
	struct dp_alive *alive;
	struct dp_outcomes *outcomes;
	struct dp_shortcuts *shortcuts;        /* NULL: this node has none */
	struct egress *egress;                 /* dataplane/egress/egress.h */
	struct dp_addresses *addresses;        /* NULL: the cluster has never had any */
	atomic_bool proxy_unknown;             /* dp_addresses_proxy_fault() */
	atomic_bool resigns, machine_stops;    /* dp_addresses_resign() */
	atomic_int proxy_fault, certain_fault; /* dp_addresses_proxy_fault() */
	struct nft *nft;
	struct nfnl *foreign; /* reads the nftables rules of others */
	struct dp_keep *keep;
	atomic_bool subnet_taken; /* as in dp_machine */
	atomic_int leaves[2];     /* the same */
	struct dp_firewall *firewall;
	unsigned ruled; /* enum fw_protocols: the machine's firewall decides about their clients */
	atomic_uint forwarding_lost;
	int monitor;
	struct ip_addr underlay;    /* the address on a link at which tunnels end */
	struct ip_addr public_addr; /* what a router translates to that; else none */
	struct ip_addr self;        /* what other nodes know this one as: one of the two, or a name (underlay.h) */
	atomic_uint underlay_mtu;   /* of the narrowest route to a node; other threads read it */
	uint32_t link_mtu;          /* of the link that has the address; it counts while this node is alone */
	uint32_t device_mtu;        /* as dp_follow_mtu() last set it */
	int underlay_ifindex;
	int vxlan_ifindex;

	struct desired desired;
	struct plan_table have;
	struct map problems; /* plan.h */
	struct map tasks;    /* id -> struct dp_task */
	struct map down;     /* ids of tasks that ended here and that the manager still names */
	struct map ended;    /* ids of attached tasks whose program has ended (dp_delivery.h) */
	struct map silent;   /* ids of nodes that do not answer probes */
	struct map zones;    /* network id -> struct dns_zone */
	struct VEC(struct dp_waiting) waiting;
	struct VEC(task_id) attached; /* to be reported after the next pass */
	struct own_ranges host_addrs;
	struct VEC(int) uplinks;
	struct VEC(struct ip_addr) reserved; /* local addresses of tasks from before a restart */
	struct nft_tasks leaving;            /* as of the last pass */
	bool proxies_stand;                  /* the kernel answers neighbour discovery for routed tasks */
	bool has_proxies;                    /* there are such tasks */
	struct port_set avoided;             /* source ports that masquerading does not use */
	struct ip_addr last_local;
	struct task_net task_net;
	struct port_set published;      /* open on this node */
	struct port_set reserved_ports; /* by us, in ip_local_reserved_ports */
	struct host_watch host_watch;
	struct dp_host host;           /* as it is */
	struct dp_host *host_reported; /* as last reported */

	bool no_destroy; /* the kernel cannot close tasks' sockets */
	bool dirty, observe_again, nft_stands, attach_done, swept;
	char degraded[256];
	uint64_t applied; /* last version reported */
	bool version_due;
	int64_t host_at, retry_at;
	int64_t walk_at;     /* dp_may_walk */
	bool maybe_stuck;    /* a task's is set */
	int64_t stuck_at;    /* earliest time to look at them */
	int journal;         /* STATE/dataplane.state, open at its end; -1: the next change writes it anew */
	size_t journal_left; /* bytes until it is rewritten */
	uint64_t passes, ops, op_failures, sockets_closed;
};

/* dp_queue.c. dp_pop: the oldest command, NULL when there is none. */
struct cmd *dp_pop(struct dp *d, bool *stop);
/* Takes the detaches at the front of the queue, so that their devices are deleted together. */
size_t dp_pop_detaches(struct dp *d, task_id *out, size_t n);
/* The command after c (NULL: the first), which stays in the queue. It waits for one; NULL: d->is_loaded. */
const struct cmd *dp_peek(struct dp *d, const struct cmd *c);
void dp_cmd_free(struct cmd *c);
/* Takes c. Answers it for a data plane that could not be opened. */
void dp_refuse(struct dp *d, struct cmd *c, const char *why);
void dp_report_task(struct dp *d, enum dp_report_kind kind, const task_id *task, int code, const char *text);

/* dp_apply.c: makes the kernel and DNS match desired and tasks; reports the version. */
void dp_pass(struct dp *d);
/* Builds the zones of the networks that changed, and swaps them under the resolver. */
void dp_apply_names(struct dp *d);
void dp_zones_fini(struct dp *d);
/* The task's zones, in the order of its interfaces; at most n. Returns how many. */
size_t dp_task_zones(struct dp *d, const struct dp_task *t, struct dns_zone **out, size_t n);

/* dp_outside.c: the tasks that have a way out; makes the host give it to them; removes what that has made. */
void dp_outside_want(const struct dp *d, struct nft_tasks *out);
void dp_outside_pass(struct dp *d, struct str_list *problems);
void dp_outside_remove(struct dp *d);

/* dp_state.c: what the node knows without a manager. */
void dp_state_load(struct dp *d);
/* Takes delta: applies it to desired and saves it. */
void dp_state_apply(struct dp *d, struct dp_delta *delta);

/* dp_ifaces.c */
#define NETS_MAX 64
/* Fills t->nets, way_out included, for a task whose namespace is ns. */
int dp_resolve_nets(struct dp *d, int ns, const struct dp_attach *a, struct dp_task *t,
                    struct mesh_err *err) MESH_MUST_CHECK;
static inline bool dp_leads_out(const struct dp_tnet *n)
{
	return !n->internal && !n->ingress;
}
/* The interface that the node's own ports lead to; NULL: the task has none. */
static inline struct dp_tnet *dp_port_net(const struct dp_task *t)
{
	return t->way_out < t->nets.n ? &t->nets.v[t->way_out] : t->nets.n ? t->nets.v : NULL;
}
void dp_find_leaving(struct dp *d); /* sets d->leaves */
bool dp_is_wired(const struct dp *d, int ifindex);
/* After a restart: are there interfaces of tasks that have not been attached again? */
bool dp_tasks_missing(struct dp *d);
/* After a restart the addresses of running tasks are reserved until those are attached again or removed. */
int dp_read_reserved(struct dp *d) MESH_MUST_CHECK;
/* The task itself holds its addresses from now on. */
void dp_unreserve(struct dp *d, const struct dp_task *t);

/* dp_ipv6.c. Sets what the interfaces of t have of IPv6; everything else about them is set. */
void dp_ipv6_resolve(const struct dp *d, struct dp_task *t);
/* Does that again for all tasks, and changes the interfaces that differ. */
int dp_ipv6_follow(struct dp *d, struct str_list *problems) MESH_MUST_CHECK;
/* Begins to look at a task's listeners, if IPv6 clients can reach it; looks now, and sets t->proxy_at. */
void dp_proxy_watch(struct dp_task *t);
void dp_proxy_check(struct dp *d, struct dp_task *t, int64_t now);

/* dp_tasks.c */
/* Answers the queries of a task that waits to be attached, if its shim has the sockets and its networks are known. */
void dp_resolve_early(struct dp *d, const struct dp_attach *a);
/* Makes the interfaces of t, whose namespace is ns, as t->nets has them, and attaches the driver. */
int dp_wire_nets(struct dp *d, int ns, struct dp_task *t, struct mesh_err *err) MESH_MUST_CHECK;
void dp_do_attach(struct dp *d, struct dp_attach *a, int64_t now); /* takes a */
void dp_retry_waiting(struct dp *d, int64_t now);
void dp_do_detach(struct dp *d, const task_id *tasks, size_t n);
/* Makes the next pass look at the task's endpoints, which depend on d->down and d->ended. */
void dp_touch_named(struct dp *d, const task_id *task);
void dp_do_attach_done(struct dp *d);
void dp_task_free(struct dp_task *t); /* memory only */

/* dp_poll.c */
void dp_do_watch_listen(struct dp *d, struct cmd *c, int64_t now);
void dp_do_watch_flows(struct dp *d, const task_id *task, int64_t now);
void dp_poll_tasks(struct dp *d, int64_t now);

/*
 * To list the connections of one namespace the kernel walks those of the whole machine, for milliseconds. Such dumps
 * get a third of this thread's time. May one begin now? After it, pass its start time to dp_walked().
 */
bool dp_may_walk(const struct dp *d);
void dp_walked(struct dp *d, int64_t began);
/* Do packets to one of the task's addresses reach the socket? */
bool dp_is_reached(const struct dp_task *t, const struct sd_sock *s);

/*
 * dp_stuck.c: closes the sockets of tasks here whose peer's address, on one of their networks, has no owner any more:
 * nothing would ever answer them. dp_find_stuck() marks the tasks of a network (vni 0: all); dp_close_stuck() looks at
 * their sockets, as dp_may_walk() allows. True: there is more to do.
 */
void dp_find_stuck(struct dp *d, uint32_t vni);
bool dp_close_stuck(struct dp *d);
/*
 * dp_policy.c. dp_policy_changed(): the policy of this service on a network (plan_service_key) changed: marks its tasks here.
 * dp_forbids(): may this connection not begin any more? listening: the task's sockets that do.
 */
void dp_policy_changed(struct dp *d, uint64_t own);
bool dp_forbids(const struct dp *d, const struct dp_task *t, const struct sd_sock *s, const struct sd_socks *listening);
/* The networks of this node, and whether ip is an address of one of them that no task and no service has. */
struct dp_nets VEC(const struct ebpf_network *);
void dp_nets(const struct dp *d, struct dp_nets *out);
bool dp_nobody_has(const struct dp *d, const struct dp_nets *nets, const struct ip_addr *ip);
/* VNI of t's network on which this address has no owner; 0 = none. */
uint32_t dp_stuck_in(const struct dp *d, const struct dp_task *t, const struct ip_addr *peer);
/*
 * Finds the TCP socket of a task here that a conntrack entry belongs to. The sockets at an address are read once, when
 * first needed. On a kernel that cannot close sockets none is found.
 */
struct dp_socks {
	struct map from; /* address -> sockets */
};
void dp_close_socket(struct dp *d, struct dp_socks *s, const struct ct_flow *f);
void dp_socks_fini(struct dp_socks *s);
/* An ebpf_sockets_fn. */
bool dp_connections_of(void *dp, const struct ip_addr *task, struct sd_socks *out);

/*
 * dp_hold.c: clients of sleeping services (dataplane/plan/hold.h). dp_hold_want() makes the device that the driver sends
 * their packets to; its name is dp_hold_device().
 */
void dp_hold_want(struct dp *d);
void dp_hold_close(struct dp *d);
void dp_hold_remove(struct dp *d); /* the device, too */
const char *dp_hold_device(const struct dp *d, char out[IFNAMSIZ]);
bool dp_hold_is(const struct dp *d, int fd);
void dp_hold_read(struct dp *d);
void dp_hold_release(struct dp *d);     /* after a change of the tables */
int64_t dp_hold_at(const struct dp *d); /* when to call dp_hold_step(); 0: never */
void dp_hold_step(struct dp *d, int64_t now);
void dp_hold_stats(const struct dp *d, struct dp_stats *out);
void dp_hold_lookup(void *dp, const service_id *service); /* a task asked for its name; on the resolver's thread */
/* Is t of a service that may sleep and that no client waits for? Then its end delays nobody. */
bool dp_sleeps(const struct dp *d, const struct dp_task *t);

/*
 * dp_wireguard.c. A driver that can encrypt calls dp_wireguard_open() before it loads its programs, and
 * dp_wireguard_ready() afterwards, with a reason if they cannot do it. dp_wireguard_pass() sets the peers.
 */
void dp_wireguard_open(struct dp *d);
void dp_wireguard_ready(struct dp *d, const char *why_not);
void dp_wireguard_close(struct dp *d); /* memory only */
int dp_wireguard_pass(struct dp *d, struct str_list *problems) MESH_MUST_CHECK;
/* Is there an encrypted network, or a service on one that clients reach by any node? Pure. */
bool dp_wireguard_needed(const struct desired *s);
/* All other nodes with a key for their first or second device (0, 1). Pure. */
void dp_wireguard_want(const struct desired *s, int which, uint16_t port, struct wg_peers *out);
/* 4790 and 4793, if tunnels use 4789: some network cards take 4791 for RoCE. */
static inline uint16_t dp_wireguard_port(const struct dp *d, int which)
{
	return (uint16_t)(d->vxlan_port + (which ? 4 : 1));
}
int dp_wireguard_make(struct dp *d, int which, struct mesh_err *err) MESH_MUST_CHECK;
/* Another key for the first device. */
int dp_wireguard_renew(struct dp *d) MESH_MUST_CHECK;
void dp_wireguard_drop_second(struct dp *d);
/* Tells the programs by which device to send. */
void dp_wireguard_aim(struct dp *d);

/* dp_rekey.c: new keys in time. Called every second. */
void dp_rekey(struct dp *d);
/* After a start: where the last daemon was. */
void dp_rekey_adopt(struct dp *d);
void dp_rekey_tell(struct dp *d); /* the other nodes, with the next report about the host */

/* dp_alive.c: probes other nodes. dp_alive_open() follows dp_state_load(). */
void dp_alive_open(struct dp *d);
void dp_alive_close(struct dp *d);
bool dp_alive_is(const struct dp *d, int fd);
void dp_alive_read(struct dp *d);
int64_t dp_alive_at(const struct dp *d); /* when dp_alive_step() has work */
void dp_alive_step(struct dp *d);
void dp_alive_stats(const struct dp *d, struct dp_stats *out);
struct prober *dp_alive_prober(struct dp *d); /* NULL: it cannot be opened */

/* dp_shortcuts.c: TCP shortcuts. dp_shortcuts_step() is called every second, and sets d->host.bulk_tcp. */
void dp_shortcuts_open(struct dp *d);
void dp_shortcuts_close(struct dp *d);
bool dp_shortcuts_read(struct dp *d, int fd); /* false: the descriptor is another's */
void dp_shortcuts_hear(struct dp *d, uint32_t kind, uint64_t token);
void dp_shortcuts_step(struct dp *d, int64_t now);

/* dp_stats.c */
void dp_do_stats(struct dp *d);

/* dp_trace.c */
void dp_do_watch(struct dp *d, unsigned watcher, struct dp_filter *f);
void dp_do_unwatch(struct dp *d, unsigned watcher);
/* Reports watched packets; called 20 times a second while anybody watches. */
void dp_read_events(struct dp *d);

/*
 * dp_xdp.c: XDP on uplinks, where it is configured and the link's driver can. A link that cannot is logged once, and tc
 * does all of the work there. dp_xdp_check() detaches links that cannot any more; all: and attaches those that can by
 * now.
 */
void dp_xdp_attach(struct dp *d, int ifindex);
void dp_xdp_detach(struct dp *d, int ifindex); /* forgets the uplink; ebpf_detach() removes the program */
void dp_xdp_check(struct dp *d, bool all);
/* "; XDP on eth0": the state of each uplink so far. As snprintf. */
size_t dp_xdp_format(const struct dp *d, char *out, size_t size);

/*
 * dp_firewall.c: the machine's rules hold for published ports. dp_firewall_follow() is called before the first pass,
 * and then at dp_firewall_at().
 */
void dp_firewall_follow(struct dp *d);
int64_t dp_firewall_at(const struct dp *d);
const char *dp_firewall_problem(const struct dp *d); /* why the rules may not hold; "": they do */
bool dp_firewall_hear(struct dp *d, int fd);         /* false: the descriptor is another's */
void dp_firewall_rerouted(struct dp *d);
void dp_firewall_target(struct dp *d, uint16_t port); /* a task is published at the node with this port */
void dp_firewall_close(struct dp *d);                 /* memory only */
/* Removes the ebpf driver's tables and devices for it; dp_firewall_remove() our rules in shared tables, too. */
int dp_firewall_unwire(struct dp *d, struct mesh_err *err) MESH_MUST_CHECK;
void dp_firewall_remove(struct dp *d);

/* dp_observe.c */
int dp_find_underlay(struct dp *d, struct mesh_err *err) MESH_MUST_CHECK;
/* Do nodes reach each other by IPv6? */
static inline bool dp_is_underlay6(const struct dp *d)
{
	return underlay_is_name(&d->self);
}
/* Looks at links, addresses and routes: uplinks, host addresses, our own routes and devices. */
void dp_observe(struct dp *d);
/* dp_mtu.c: adapts the tunnel and the tasks' interfaces to the MTU of the routes to the other nodes. */
void dp_follow_mtu(struct dp *d);
/* Of the VXLAN device: the tunnel's, or what IPv6 needs if that is more. */
uint32_t dp_device_mtu(const struct dp *d);
/* Fails for a network with IPv6 whose packets of 1280 bytes would not arrive. */
int dp_check_mtu(const struct dp *d, const struct dp_network *net, struct mesh_err *err) MESH_MUST_CHECK;
uint32_t dp_clamp_mtu(uint32_t link_mtu);
/* The largest IP packet that reaches another node unfragmented. */
uint32_t dp_tunnel_mtu(const struct dp *d);
/*
 * MTU of t's interface on net (NULL: the local network); t->nets has its networks. At most the tunnel's, because TCP
 * derives the MSS from it and clients come in by any node; networks of this node alone are in no tunnel.
 */
uint32_t dp_task_mtu(const struct dp *d, const struct dp_task *t, const struct dp_network *net);

/* Looks at the host's listening ports; reports DP_HOST when anything of the host changed. */
void dp_observe_ports(struct dp *d);
/* Reports DP_HOST if d->host has changed. */
void dp_report_host(struct dp *d);
