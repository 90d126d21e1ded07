/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the eBPF driver: loads the programs, attaches them, and writes what they look up. Knows nothing of
 *         ids, names or deltas; dataplane/dp.c says what should be there.
 * Owner:  pinned maps and links below pin_dir; they outlive the process. ebpf_destroy removes them.
 * Thread: the data plane's; every call may block in the kernel for a short while (services: writes to
 *         shared memory only). ebpf_stats too: call it from the same thread.
 * Order:  every ebpf_set_* is idempotent and replaces. What is referred to need not exist yet, except that
 *         a task interface needs its network. Make before break: set endpoints and services before VIPs and ports.
 * Restart: nothing is remembered here but what is in the maps. After ebpf_open set everything that is wanted,
 *         attach everything again (programs are swapped atomically), then ebpf_sweep removes the rest.
 * Errors: negative codes; err tells the story.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/core/err.h"
#include "dataplane/report/stats.h"
#include "dataplane/report/trace.h"
#include "dataplane/state/proxied.h"

struct ebpf;

struct ebpf_config {
	const char *pin_dir;      /* on a bpffs, private to this node; made when absent */
	const char *cgroup;       /* cgroup v2 directory of all our tasks; NULL: no socket hooks */
	struct ip_addr self;      /* this node's underlay address, or its name (base/net/underlay.h) */
	struct ip_addr source;    /* of outer IPv4 headers, which a router may translate to self; none: self */
	struct ip_addr underlay6; /* its address if nodes reach each other by IPv6, else none */
	unsigned vxlan_ifindex;   /* the collect-metadata device */
	uint16_t tunnel_port;     /* UDP, host order; 0: tasks may send to any, and the VXLAN device encapsulates */
	uint32_t flows_max;       /* most entries of a flow table, 0 = 65536 */
	uint32_t caches_max;      /* of one that holds no connections (tables/sizes.h), 0 = flows_max */
	bool grows;               /* tables begin small, and a thread enlarges them; else they begin at their largest */
	bool udp_csum;            /* checksums in the outer UDP header (default: zero, as VXLAN over IPv4 has it) */
	bool no_tcx;              /* use clsact even where the kernel has tcx */
	bool no_own_tunnel;       /* leave outer headers to the VXLAN device even where the programs can write them */
	bool xdp;                 /* load the XDP program, too; a kernel that does not take it is no failure */
	bool test_tunnel;         /* tests only, see bpf/abi.h */
	bool test_room;           /* benchmarks only, likewise */
};

/* 0 when this kernel can run the driver; else MESH_E_UNSUPPORTED or -EPERM, err names what is missing. */
[[nodiscard]] int ebpf_probe(struct mesh_err *err);

/*
 * Loads the programs, adopts pinned maps (those of another layout are handed over without losing a packet), attaches
 * the socket hooks. Begins a mark-and-sweep pass.
 */
[[nodiscard]] int ebpf_open(const struct ebpf_config *c, struct ebpf **out, struct mesh_err *err);
/* Frees memory; programs, links and maps stay. NULL is fine. */
void ebpf_close(struct ebpf *e);
/* Detaches and unpins everything, then frees. */
void ebpf_destroy(struct ebpf *e);
/* The same for what another run left at pin_dir. Loads nothing, so it works where nothing can be loaded. */
void ebpf_remove(const char *pin_dir);

/* Are devices attached to by tcx links? If not, this kernel has none and clsact filters do the same. */
bool ebpf_has_tcx(const struct ebpf *e);

/* Removes what has not been set or attached again since ebpf_open. */
void ebpf_sweep(struct ebpf *e);

/* ---- devices, all of the network namespace the caller runs in ---- */
/* EBPF_WIREGUARD: the device that encrypts; its program has to be loaded. */
enum ebpf_hook { EBPF_UPLINK, EBPF_LO, EBPF_VXLAN, EBPF_WIREGUARD };
[[nodiscard]] int ebpf_attach(struct ebpf *e, enum ebpf_hook hook, unsigned ifindex, struct mesh_err *err);
/*
 * Runs XDP in an uplink's driver, in front of EBPF_UPLINK's program. It sends by such uplinks only. Another program
 * there stays: -EBUSY. Called again, it swaps the program.
 */
[[nodiscard]] int ebpf_attach_xdp(struct ebpf *e, unsigned ifindex, struct mesh_err *err);
struct ebpf_link {
	uint8_t mac[6];
	bool tx;       /* XDP_TX works on it */
	bool redirect; /* XDP programs can redirect to it */
};
/* Tells the programs what a link can do. Until then, and if it can do neither, they pass everything up. */
[[nodiscard]] int ebpf_set_link(struct ebpf *e, unsigned ifindex, const struct ebpf_link *l, struct mesh_err *err);
void ebpf_detach_xdp(struct ebpf *e, unsigned ifindex);
/* An uplink went away or is none any more. A device that is gone is fine. */
void ebpf_detach(struct ebpf *e, unsigned ifindex);

/*
 * The largest IP packet a tunnel takes unfragmented. Senders of larger ones get ICMP "fragmentation needed"; 0: they do
 * not.
 */
void ebpf_set_tunnel_mtu(struct ebpf *e, uint32_t mtu);

/* The device that gets packets to sleeping services, in frames for ABI_HOLD_MAC; 0: none, they are dropped. */
void ebpf_set_hold(struct ebpf *e, unsigned ifindex);

/*
 * First packets of clients of these protocols are left to the stack, and come back by the device ifindex
 * (bpf/published/firewall.h). bridges: bit (ifindex % 64) of each bridge.
 */
void ebpf_set_firewall(struct ebpf *e, bool ipv4, bool ipv6, unsigned ifindex);
void ebpf_set_bridges(struct ebpf *e, uint64_t bridges);
/* Do published ports take IPv6 clients? */
bool ebpf_has_clients6(const struct ebpf *e);

/* The device that encrypted packets leave by; 0: none, they are dropped. */
void ebpf_set_wireguard(struct ebpf *e, unsigned ifindex);

/* One interface of a task: the host end of its veth pair. */
struct ebpf_iface {
	unsigned ifindex;    /* host end */
	uint32_t vni;        /* network, 0 = the local one; must have been set */
	struct ip_addr ip;   /* the task's */
	uint32_t task;       /* same nonzero number for all interfaces of a task, distinct from other tasks' here */
	uint8_t mac[6];      /* the task's; all zero: follows from ip */
	uint8_t host_mac[6]; /* of the host end; the gateway's answer to ARP */
	bool internal;       /* no way out through this one (also when the network is internal) */
	bool out6;           /* but there is one by IPv6 */
	bool router;         /* it may be the gateway of other tasks of the network */
	struct ip_addr ip6;  /* the task's, also where the network has no IPv6; none: it follows from the network */
	bool serves6;        /* ports of this node lead to it by IPv6 */
	uint64_t netns;      /* cookie of the task's network namespace; 0: not known */
	uint64_t grantee;    /* its service, as in grants.h */
};
[[nodiscard]] int ebpf_attach_task(struct ebpf *e, const struct ebpf_iface *i, struct mesh_err *err);
/* Before or after the device is deleted. The endpoint's own entry is removed with ebpf_del_endpoint. */
void ebpf_detach_task(struct ebpf *e, unsigned ifindex);

/*
 * A connection of a task here, from ip:port to peer:peer_port. ip is the task's IPv4 address, also if peer is an IPv6
 * address. cookie: the socket's.
 */
struct ebpf_conn {
	uint32_t vni;
	uint64_t cookie;
	struct ip_addr ip, peer;
	uint16_t port, peer_port;
};
/*
 * Its peer is gone and never answered. If it was made to a service's address, redirects it to another task of the
 * service, which answers when the client retries. False: it was not, or there is no other task.
 */
bool ebpf_detour(struct ebpf *e, const struct ebpf_conn *c);
/* Is it redirected to a task that is still there? */
bool ebpf_is_detoured(struct ebpf *e, const struct ebpf_conn *c);

/* ---- what the programs look up ---- */
/* The machine's own addresses: what clients may dial published ports at. */
[[nodiscard]] int ebpf_set_host_addr(struct ebpf *e, const struct ip_addr *addr, struct mesh_err *err);
/* The same for an address of the cluster, whose connections may have begun through another node. */
[[nodiscard]] int ebpf_set_cluster_addr(struct ebpf *e, const struct ip_addr *addr, struct mesh_err *err);
void ebpf_del_host_addr(struct ebpf *e, const struct ip_addr *addr);
/* The same for all addresses of a prefix. */
[[nodiscard]] int ebpf_set_host_net(struct ebpf *e, const struct ip_addr *net, unsigned prefix, struct mesh_err *err);
void ebpf_del_host_net(struct ebpf *e, const struct ip_addr *net, unsigned prefix);
/* While the machine has IPsec policies, the stack sends the answers to clients. */
void ebpf_set_ipsec(struct ebpf *e, bool ipsec);

/*
 * The route to a node's underlay address, for programs that encapsulate. ifindex 0: they cannot send there (no Ethernet
 * device, no route, this node itself), the VXLAN device does.
 */
struct ebpf_route {
	unsigned ifindex;
	struct ip_addr next_hop;  /* on that device's link */
	uint32_t mtu;             /* of the whole route, as far as it is known */
	struct ip_addr underlay6; /* the node's address, if addr is its name; else none */
	bool send_encrypted, refuse_clear;
	bool other_tables; /* as NODE_OTHER_TABLES */
};
/* Other nodes: tunnelled packets from other machines are dropped. */
[[nodiscard]] int ebpf_set_node(struct ebpf *e, const struct ip_addr *addr, const struct ebpf_route *route,
                                struct mesh_err *err);
void ebpf_del_node(struct ebpf *e, const struct ip_addr *addr);
/* Spares the programs a lookup for each packet, if no node has encryption any more. */
void ebpf_check_encryption(struct ebpf *e);

/* Why the programs cannot write outer headers, which encryption needs (static text); NULL: they can. */
const char *ebpf_headers_reason(const struct ebpf *e);
/* Why the VXLAN device encapsulates (static text); NULL: the programs do. */
const char *ebpf_device_reason(const struct ebpf *e);
/* true: the VXLAN device encapsulates and decapsulates, so that the stack can apply IPsec. */
void ebpf_via_device(struct ebpf *e, bool device);

struct ebpf_network {
	uint32_t vni; /* 0 = the local network */
	struct ip_addr subnet, gateway;
	unsigned prefix; /* of an IPv4 or IPv6 address: "10.0.1.0/24" is 24 */
	bool internal, ingress;
	struct ip_addr net6; /* prefix of its IPv6 addresses (ip_addr_in6); all zero: no IPv6 */
};
[[nodiscard]] int ebpf_set_network(struct ebpf *e, const struct ebpf_network *n, struct mesh_err *err);
void ebpf_del_network(struct ebpf *e, uint32_t vni);

struct ebpf_former {
	uint32_t vni;
	struct ip_addr vip;
	struct ip_addr task; /* gets the connections, since the service has a split; none: vip decides */
	bool runs;           /* its task has not ended yet */
	bool waits;          /* another task is to come: while none serves, TCP connections wait for it */
};

struct ebpf_endpoint {
	uint32_t vni;
	struct ip_addr ip;
	struct ip_addr node; /* underlay address of its machine; ignored for tasks of this node */
	bool local;          /* runs here; takes packets once ebpf_attach_task named its interface */
	bool closed;         /* of no service, and tasks of other nodes and services may not connect to it */
	bool proxy : 1, proxy_only : 1, encrypted : 1; /* as in dp_endpoint */
	bool apart : 1; /* a task on the ingress network: other tasks reach only its public ports */
	uint64_t who;   /* its service on this network, as ebpf_service.key; 0: none */
};
[[nodiscard]] int ebpf_set_endpoint(struct ebpf *e, const struct ebpf_endpoint *ep, struct mesh_err *err);
/*
 * The same, but a new endpoint of another node waits for ebpf_flush_endpoints(), so that it is written once, with the
 * backend that a new service gives it. Setting a virtual address, a port or a known service flushes too.
 */
[[nodiscard]] int ebpf_queue_endpoint(struct ebpf *e, const struct ebpf_endpoint *ep, struct mesh_err *err);
[[nodiscard]] int ebpf_flush_endpoints(struct ebpf *e, struct mesh_err *err);
/* New packets for it are refused from now on; its flows are forgotten. */
void ebpf_del_endpoint(struct ebpf *e, uint32_t vni, const struct ip_addr *ip);

/*
 * With whom the tasks of a service on one network may begin a connection; those that run here are held to it. Set them
 * before the endpoints. Connections that are open stay, exchanges of datagrams are checked anew.
 */
struct ebpf_rule {
	bool to;            /* whom they may call; else who may call them */
	uint64_t who;       /* a service on the same network, or 0: */
	struct ip_addr net; /* addresses of no network of the cluster; prefix as in ebpf_network */
	unsigned prefix;
	uint16_t port; /* of the called task; 0: all */
};
struct ebpf_policy {
	uint64_t own;              /* as ebpf_service.key */
	bool from, to;             /* rules of this kind decide; without any, they let nobody through */
	bool closed;               /* without from: no task may call them */
	const struct ebpf_rule *v; /* borrowed */
	size_t n;
	uint64_t names; /* changes with its rules for host names, which are not in v */
};
[[nodiscard]] int ebpf_set_policy(struct ebpf *e, const struct ebpf_policy *r, struct mesh_err *err);
void ebpf_del_policy(struct ebpf *e, uint64_t own);

/* Puts the changes of b into force (dataplane/state/bans.h). */
struct bans;
[[nodiscard]] int ebpf_set_bans(struct ebpf *e, const struct bans *b, struct mesh_err *err);

/* A service on one network. key: nonzero, the caller's, stable over restarts: a 64-bit hash of the ids. */
struct ebpf_backend {
	struct ip_addr ip;
	struct ip_addr node; /* as in ebpf_endpoint */
	bool local;
	uint32_t weight;             /* 0 = 1 */
	enum dp_backend_state state; /* only serving ones are in the table */
	bool spare;                  /* gets no new flows from this node, even if it serves */
	bool suspected;              /* it drains only because its node is silent */
	bool stops;                  /* it drains, but still runs and answers: it keeps its UDP sessions */
	uint64_t group; /* nonzero: it serves, and gets the new flows of the split ranges with this group */
	uint16_t ejected
		[DP_PORT_STATES_MAX]; /* TCP ports, as clients dial them, whose new connections avoid it; 0: none */
};
/* Of IPv4 or IPv6 addresses, prefix as in ebpf_network. */
struct ebpf_range {
	struct ip_addr net;
	unsigned prefix;
	bool dialled; /* where clients may connect to; else who may */
};
/* Clients of published ports that do not go by the weights. Of several that have a client, the longest prefix decides. */
struct ebpf_split_range {
	struct ip_addr net;
	unsigned prefix;
	bool ended;       /* it is there for its old flows only: group is that of the next range around it */
	uint64_t group;   /* as in ebpf_backend; 0: the weights decide after all */
	uint64_t sleeper; /* the key of a service that sleeps: the group is empty, and packets wait for it; else 0 */
};
/* Where a packet goes whose connection no task here has (dataplane/plan/search.h). */
#define EBPF_SEARCH_STEPS_MAX 64
struct ebpf_search {
	struct ip_addr next; /* a backend on the next node */
	uint8_t steps;       /* until the packet is here again; 0: there is no other node */
};
struct ebpf_service {
	uint64_t key;
	uint32_t vni;
	bool direct_return;
	bool encrypted;                      /* its published ports, between nodes */
	uint32_t affinity_s;                 /* 0 = none */
	const struct ebpf_backend *backends; /* borrowed; in any order */
	size_t n;
	const struct ebpf_range *ranges; /* borrowed; for its published ports. None of a kind: all */
	size_t n_ranges;
	uint16_t public_ports[16]; /* TCP ports of its tasks that are published to everybody; 0 ends the list */
	const struct ebpf_split_range *split; /* borrowed */
	size_t n_split;
	struct ebpf_search search;
	/* Unless off: without a serving task, packets that begin a flow go to ebpf_set_hold()'s device. */
	enum dp_wake wake;
	bool refuses; /* While no task serves, the daemon resets new connections to its published ports. */
};
/* Rebuilds the table when the serving set or weights changed; the table depends on the set alone. */
[[nodiscard]] int ebpf_set_service(struct ebpf *e, const struct ebpf_service *s, struct mesh_err *err);
void ebpf_del_service(struct ebpf *e, uint64_t key);

/* The service must have been set. */
[[nodiscard]] int ebpf_set_vip(struct ebpf *e, const struct ip_addr *vip, uint64_t service, struct mesh_err *err);
/* The same for one whose connections this node's proxy may take. */
[[nodiscard]] int ebpf_set_proxied_vip(struct ebpf *e, const struct ip_addr *vip, uint64_t service,
                                       const struct dp_proxied *p, struct mesh_err *err);
void ebpf_del_vip(struct ebpf *e, const struct ip_addr *vip);

/* What a port leads to on one address of the nodes. */
struct ebpf_bound {
	struct ip_addr at;
	uint64_t service; /* must have been set */
	uint16_t target;  /* host order */
};
/* What a port leads to on all other addresses: a service, a task, or with neither of them nothing. */
struct ebpf_port {
	uint8_t proto;              /* IPPROTO_TCP, IPPROTO_UDP, IPPROTO_SCTP */
	uint16_t published, target; /* host order */
	uint64_t service;           /* routing mesh; must have been set */
	bool host_mode;             /* straight to the local task (vni, ip) instead */
	uint32_t vni;
	struct ip_addr ip;
	bool closed_here; /* the host listens on it: tasks here still serve what other nodes take in */
	bool only4;       /* the other addresses are those of IPv4 */
	const struct ebpf_bound *bound;
	size_t n_bound;
};
[[nodiscard]] int ebpf_set_port(struct ebpf *e, const struct ebpf_port *p, struct mesh_err *err);
void ebpf_del_port(struct ebpf *e, uint8_t proto, uint16_t published);

/* ---- what the programs store ---- */
/* TCP connections through published ports that are open to this task address (UDP just ages out). */
[[nodiscard]] int ebpf_flow_count(struct ebpf *e, const struct ip_addr *task, size_t *out);
/* Has a UDP session through a published port of this task address had a datagram since then? */
bool ebpf_has_session(struct ebpf *e, const struct ip_addr *task, int64_t since_ns);
/* Returns the time of the last call that found new UDP answers of this task to other tasks; 0: it has sent none. */
int64_t ebpf_poll_answers(struct ebpf *e, uint32_t vni, const struct ip_addr *task, int64_t now);
/* Flows to address that came in at the node from, count as having come in at to; NULL: at this one. */
void ebpf_flow_redirect(struct ebpf *e, const struct ip_addr *address, const struct ip_addr *from,
                        const struct ip_addr *to);
struct ebpf_cookies VEC(uint64_t);
/* Appends the unconnected UDP sockets that have unread datagrams. sd: as sd_open() returns it. */
void ebpf_find_unread(int sd, struct ebpf_cookies *out);
/* The UDP sockets with these cookies keep their flows to virtual IPs as if they had read now. It sorts the cookies. */
void ebpf_renew_sockets(struct ebpf *e, struct ebpf_cookies *cookies, int64_t now);
/* Forgets all flows of a task address (dead tasks; ebpf_del_endpoint does it too). */
void ebpf_flow_purge(struct ebpf *e, const struct ip_addr *task);

/* Counters of one backend of a service, of all together when ip is NULL. MESH_E_NOT_FOUND. */
[[nodiscard]] int ebpf_service_stats(struct ebpf *e, uint64_t service, const struct ip_addr *ip,
                                     struct dp_counters *out);
/* Packets and sockets that found no serving task. */
uint64_t ebpf_refused(const struct ebpf *e, uint64_t service);
/* Reads drop counter i: its id and text (static); false past the last. */
bool ebpf_drop(struct ebpf *e, unsigned i, const char **id, const char **text, uint64_t *packets);
/*
 * Reports packets to a watcher (0 .. DP_WATCHERS_MAX - 1) from now on; called again, by another filter. While anybody
 * watches, ebpf_watch_read() has to be called some times a second.
 */
[[nodiscard]] int ebpf_watch(struct ebpf *e, unsigned watcher, const struct dp_filter *f, struct mesh_err *err);
void ebpf_unwatch(struct ebpf *e, unsigned watcher);
/* Returns how many events were lost since the last reading because the ring was full. */
uint64_t ebpf_watch_read(struct ebpf *e, void (*fn)(void *arg, const struct dp_packet *s), void *arg);
/* One event of the ring, foreign bytes. MESH_E_CORRUPT. Pure. */
[[nodiscard]] int ebpf_packet_decode(const void *p, size_t n, struct dp_packet *out);
/* Appends drops by reason, events, tables. */
void ebpf_stats(struct ebpf *e, struct dp_stats *out);
/* Appends the tables that evict nothing. It counts "flows" anew every few seconds. now: of clock_mono_ns(). */
void ebpf_fills(struct ebpf *e, int64_t now, struct dp_fills *out);
