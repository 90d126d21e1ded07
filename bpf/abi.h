/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what BPF programs and userspace share: map keys and values, drop reasons, load-time configuration. The daemon
 *         includes no other file of bpf/.
 * Order:  addresses and ports are in network byte order, everything else in host order.
 * Layout: ABI_LAYOUT is part of the name of the directory that maps are pinned in. Raise it with any change of a struct
 *         here: meshd then makes new maps and copies the old ones field by field, by name (dataplane/drivers/ebpf/tables/handover.h).
 *         So a field is renamed when its meaning or kind changes, and only then (tests/layouts.py).
 * IPv6:   addresses take 16 bytes, IPv4 as ::ffff:a.b.c.d. On a network with IPv6 a task's IPv6 address is the
 *         network's prefix and then its IPv4 address. So the last 4 bytes name a task for both protocols, in these
 *         tables and in the flow tables, which hold no more (docs/internals/ipv6.md).
 */
#ifndef BPF_ABI_H
#define BPF_ABI_H

#include <linux/types.h>

#define ABI_LAYOUT 32

struct abi_addr {
	__be32 w[4];
};
static_assert(sizeof(struct abi_addr) == 16, "address");

/* 254.0.0.1 stands for a client whose address lies in a network of its task. By IPv6 it follows the prefix 100::/96. */
#define ABI_HIDDEN_CLIENT 0xfe000001U

/* Drop reasons, in the order of the per-CPU counters in map "drops": X(name, id, text). The daemon counts WAKE_*. */
#define ABI_DROPS(X)                                                                                                   \
	X(MALFORMED, "malformed", "headers are cut short or contradict themselves")                                    \
	X(SPOOF, "spoof", "a task sent with an address that is not its own")                                           \
	X(MULTICAST, "multicast", "multicast or broadcast that the network does not carry")                            \
	X(IPV6, "ipv6", "IPv6 on a network without it, or without outbound access")                                    \
	X(IPV6_ND, "ipv6_nd", "IPv6 neighbour and router discovery, harmless")                                         \
	X(ETHERTYPE, "ethertype", "neither IPv4, IPv6 nor ARP")                                                        \
	X(ARP_UNKNOWN, "arp_unknown", "ARP or neighbour discovery for an address nobody has")                          \
	X(UNKNOWN_DST, "unknown_dst", "address of the network that no task has")                                       \
	X(ISOLATED, "isolated", "address of another network")                                                          \
	X(INTERNAL, "internal", "an internal network has no outbound access")                                          \
	X(NO_BACKEND, "no_backend", "the service has no serving task")                                                 \
	X(PROTOCOL, "protocol", "a service address takes TCP, UDP, SCTP and ICMP echo only")                           \
	X(FRAGMENT, "fragment", "a fragment whose first part did not pass here before")                                \
	X(TTL, "ttl", "time to live ran out")                                                                          \
	X(UNKNOWN_NODE, "unknown_node", "tunnelled by a machine that is not of the cluster")                           \
	X(UNKNOWN_SRC, "unknown_src", "tunnelled with a source its sender does not run")                               \
	X(NOT_LOCAL, "not_local", "tunnelled here for a task that is not here")                                        \
	X(NO_IFACE, "no_iface", "device without a task")                                                               \
	X(NO_PORT, "no_port", "tunnelled for a port that nothing publishes")                                           \
	X(FLOW_FULL, "flow_full", "the table of open connections is full, or no client port is free")                  \
	X(NO_ROUTE, "no_route", "no route back to the client")                                                         \
	X(NAT, "nat", "rewriting the packet failed")                                                                   \
	X(TUNNEL, "tunnel", "no tunnel key")                                                                           \
	X(ICMP, "icmp", "ICMP error about a flow its task does not have")                                              \
	X(SOURCE, "source", "a published port that this client's address may not dial")                                \
	X(TUNNEL_PORT, "tunnel_port", "a task sent to the port of the tunnels, outside")                               \
	X(REFUSAL, "refusal",                                                                                          \
	  "the second refusal of a connection to a task that may just have died: the client asks again")               \
	X(WAKE_LATE, "wake_late", "the sleeping service had no task within 30 s")                                      \
	X(WAKE_FULL, "wake_full", "too many clients wait for sleeping services")                                       \
	X(CLEAR, "clear", "it must be encrypted, but came in clear or cannot be encrypted here")                       \
	X(ALLOW_FROM, "allow_from", "the called service's label mesh.allow.from does not name the caller")             \
	X(ALLOW_TO, "allow_to", "the calling service's label mesh.allow.to does not name who is called")               \
	X(DEFAULT_DENY, "default_deny", "a network with mesh.default=deny, and the called service allows nobody")      \
	X(BANNED, "banned", "a client that is banned from all published ports")                                        \
	X(NO_ROUTER, "no_router", "the next hop is a task without NET_ADMIN")                                          \
	X(SHORTCUT, "shortcut", "a segment of a TCP shortcut that this node does not know")

enum abi_drop {
#define X(name, id, text) DROP_##name,
	ABI_DROPS(X)
#undef X
		DROP_MAX
};

/* Events that are no drops, counted in map "events", a PERCPU_ARRAY of one struct abi_events. */
#define ABI_EVENTS(X)                                                                                                  \
	X(INGRESS, "ingress", "packets to published ports, chosen a task here")                                        \
	X(SECOND_CHANCE, "second_chance", "packets passed on to another task because theirs is gone")                  \
	X(OTHER_PORT, "other_port", "flows that got another client port, theirs was taken")                            \
	X(CACHED, "cached", "packets that kept their task while the set changed")                                      \
	X(PREVIOUS, "previous", "packets of older flows sent to the previous choice")                                  \
	X(FLOW_NEW, "flow_new", "flows begun with a task of this node")                                                \
	X(VIP_PACKET, "vip_packet", "packets to a service address translated one by one")                              \
	X(ARP, "arp", "ARP questions answered")                                                                        \
	X(ECHO, "echo", "echo requests answered for service addresses and gateways")                                   \
	X(CONNECT, "connect", "sockets pointed from a service address to a task")                                      \
	X(REFUSED, "refused", "sockets refused because the service has no serving task")                               \
	X(FRAGMENT, "fragment", "fragments that followed their first part")                                            \
	X(TOO_BIG, "too_big", "packets too big for the tunnel whose sender was told")                                  \
	X(ASK_AGAIN, "ask_again",                                                                                      \
	  "refusals by a task that may just have died, told so that the client asks again at once")                    \
	X(UNSEEN, "unseen", "packets on show for which the reader had left no room")                                   \
	X(ENCAP, "encap", "packets tunnelled to another node by our own headers")                                      \
	X(DECAP, "decap", "packets (merged ones once) taken out of their tunnel at the uplink")                        \
	X(PROBE, "probe", "probes of other nodes answered, and answers to ours")                                       \
	X(FIREWALL, "firewall", "first packets of clients, given to the machine's firewall")                           \
	X(XDP, "xdp", "packets sent on by XDP, before the stack saw them")                                             \
	X(HELD, "held", "packets to sleeping services, given to the daemon")                                           \
	X(SHORTCUT_OUT, "shortcut_out", "packets (merged ones once) sent to another node without a tunnel")            \
	X(SHORTCUT_IN, "shortcut_in", "packets (merged ones once) that came from another node without a tunnel")       \
	X(EJECTED, "ejected", "connections given to another task because theirs is ejected at that port")

enum abi_event {
#define X(name, id, text) EVENT_##name,
	ABI_EVENTS(X)
#undef X
		EVENT_MAX
};
struct abi_events {
	__u64 n[EVENT_MAX];
};

/*
 * Set in the VNI of an encrypted network. Its packets travel between nodes through the WireGuard device alone, so that
 * programs need nothing but the VNI to know that they must not be sent or taken in clear.
 */
#define ABI_VNI_ENCRYPTED 0x800000U
#define ABI_SECRET_OVERHEAD 80 /* IP, UDP, WireGuard's header and tag, and what it pads */
/* Is set above the 24 bits of a VNI while a packet of any network is on its way to or from WireGuard. Traces show it. */
#define ABI_BY_WIREGUARD 0x80000000U
/* The WireGuard device takes only packets with one of these marks, which unprivileged programs cannot set. */
#define ABI_MARK_ENCRYPT 0x6b770001U
#define ABI_MARK_IF_ENCRYPTED 0x6b770002U /* It is refused unless its node has NODE_SEND_ENCRYPTED. */

/* Load-time configuration: "const volatile struct abi_config config" of every program. */
struct abi_config {
	struct abi_addr self;      /* this node's underlay address, or its name: see "underlay6" */
	struct abi_addr source;    /* of outer IPv4 headers: self, or what a router translates self to */
	struct abi_addr underlay6; /* its address, if other nodes reach it by IPv6; else all zero */
	__u32 vxlan_ifindex;
	__u32 lo_ifindex;
	__u32 zero_csum;    /* outer UDP checksum left zero */
	__u32 test_tunnel;  /* tests only: tunnel key from skb->mark (VNI) and skb->priority (IPv4, host order) */
	__u32 handover;     /* these programs run during a hand-over, see bpf/maps/handover.h */
	__be16 tunnel_port; /* VXLAN's; tasks may not send there: other nodes would take it for this node's */
	__u16 test_room;    /* benchmarks only: make room for outer headers without setting skb->encapsulation */
	__u32 closed_max;   /* entries of closed connections that a table keeps (bpf/maps/closed.h); an even number */
	__u32 jiffy_ns;
};
static_assert(sizeof(struct abi_config) == 80, "config");

/*
 * The daemon deletes the entries of a UDP flow that has been idle for this long (docs/internals/bpf-tables.md). A flow is a
 * single exchange until it has a datagram ABI_UDP_EXCHANGE_NS after its first, and a session from then on. A single exchange that
 * was answered lasts as long as a session while its table has room.
 */
#define ABI_UDP_EXCHANGE_NS (2ULL * 1000000000)
#define ABI_UDP_SINGLE_NS (30ULL * 1000000000)
#define ABI_UDP_SESSION_NS (180ULL * 1000000000)
/* The fields that are called "seen" have CLOCK_MONOTONIC_COARSE >> ABI_SEEN_SHIFT, in units of 1.07 s. */
#define ABI_SEEN_SHIFT 30
#define ABI_SEEN_ALWAYS 0xffffffffU

/*
 * The tables that programs fill, in the order of the per-CPU counters in map "inserted". All grow, and all but "flows" are
 * LRU tables. "udp_NAME" has the entries of NAME that are about UDP, so that neither protocol evicts the other's.
 */
#define ABI_TABLES(X)                                                                                                  \
	X(FLOWS, flows, struct abi_flow_key, struct abi_flow)                                                          \
	X(SYNS, syns, struct abi_flow_key, struct abi_flow)                                                            \
	X(VIP_FLOWS, vip_flows, struct abi_flow_key, struct abi_flow)                                                  \
	X(CHOICES, choices, struct abi_choice_key, struct abi_choice)                                                  \
	X(SYN_CHOICES, syn_choices, struct abi_choice_key, struct abi_choice)                                          \
	X(AFFINITY, affinity, struct abi_affinity_key, struct abi_affinity)                                            \
	X(TALKS, talks, struct abi_flow_key, struct abi_talk)                                                          \
	X(UDP_FLOWS, udp_flows, struct abi_flow_key, struct abi_flow)                                                  \
	X(UDP_VIP_FLOWS, udp_vip_flows, struct abi_flow_key, struct abi_flow)                                          \
	X(UDP_CHOICES, udp_choices, struct abi_choice_key, struct abi_choice)                                          \
	X(UDP_SOCKS, udp_socks, struct abi_sock_key, struct abi_sock)                                                  \
	X(FRAGMENTS, fragments, struct abi_fragment_key, struct abi_fragment)                                          \
	X(ADMITTED, admitted, struct abi_choice_key, struct abi_admitted)                                              \
	X(SOCKS, socks, struct abi_sock_key, struct abi_sock)

enum abi_table {
#define X(id, map, key, value) TABLE_##id,
	ABI_TABLES(X)
#undef X
		TABLE_MAX
};

/*
 * A service has a share of each LRU table before this one. Its further entries go to the table's overflow, which follows all
 * tables in the counters. The later tables need none: their entries last for a moment, or no packet depends on them.
 */
#define TABLE_UNSHARED TABLE_FRAGMENTS
#define ABI_OVERFLOW(table) ((table) + TABLE_MAX)
#define ABI_ALL_TABLES ABI_OVERFLOW(TABLE_UNSHARED)

/* What a service has in the tables. The programs count, and the daemon corrects the first two. */
struct abi_use {
	__s32 flows;                /* without the closed ones */
	__s32 unanswered;           /* of those, with FLOW_UNANSWERED */
	__u32 made[TABLE_UNSHARED]; /* the number of a period of time << 24 | its entries in that period */
	__u32 pad;
};
/* Tasks that are no backends count in abi_runtime.task_use, by the last byte of their address. */
#define ABI_TASK_USES 256
/* A service with less than this part of a full "flows" still gets new connections. */
#define ABI_RESERVE_PART 16

/*
 * "NAME_ref": ARRAY_OF_MAPS, for a table that grows: the table in use, the one that is being copied into it, and the same
 * two of its overflow.
 */
enum abi_ref { ABI_REF_NOW, ABI_REF_BEFORE, ABI_REF_OVERFLOW, ABI_REF_OVERFLOW_BEFORE, ABI_REF_MAX };
/*
 * "growth_steps": ARRAY by table. After so many new entries a CPU writes to "growth_ring" (RINGBUF), which wakes
 * the daemon. A power of two from ABI_GROWTH_STEP_MIN; 0: never.
 */
#define ABI_GROWTH_STEP_MIN 64

/* "links": HASH, ifindex -> an uplink whose driver runs our XDP program. */
enum abi_link_flags {
	LINK_TX = 1,       /* XDP_TX works on it */
	LINK_REDIRECT = 2, /* XDP programs can redirect to it */
};
struct abi_link {
	__u8 mac[6];
	__u8 flags;
	__u8 pad;
};
static_assert(sizeof(struct abi_link) == 8, "link");

/* The tc programs that are attached to devices. "before": PROG_ARRAY by these, see bpf/maps/handover.h. */
enum abi_entry { ENTRY_UPLINK, ENTRY_LO, ENTRY_VXLAN, ENTRY_TASK, ENTRY_WIREGUARD, ENTRY_MAX };

/* "bare_links": HASH, ifindex -> u32: uplinks whose packets have no Ethernet header. */
#define ABI_BARE_BIT(ifindex) (1ULL << ((ifindex) % 64))

/* Marks an answer to a client that the stack is to forward from lo (bpf/packet/route.h). The same as DP_FORWARD_MARK. */
#define ABI_STACK_MARK 0x6d000000U

/*
 * "runtime": ARRAY of one, settings that change while the programs run. The 16-bit fields have a bit for each watcher:
 * does it watch packets from any address, to any address, of a protocol, all drops?
 */
#define ABI_OWN 8
#define ABI_NAMES 6
enum abi_phase { PHASE_OWN, PHASE_BEFORE, PHASE_COPYING };
enum abi_firewall { FIREWALL_IPV4 = 1, FIREWALL_IPV6 = 2 };
struct abi_runtime {
	__u32 ingress_vni;
	__u16 from_any, to_any;
	__u16 tcp, udp, other;
	__u16 drops;
	__u32 phase;       /* enum abi_phase; read during a hand-over only */
	__u32 tunnel_mtu;  /* largest IP packet a tunnel takes unfragmented; 0 = not checked */
	__u32 other_ports; /* kernel: a flow's client port was translated, so lookups have to probe for such ports */
	__u32 via_device;  /* nonzero: the VXLAN device encapsulates and decapsulates, not the programs */
	__u32 firewall;    /* enum abi_firewall: the machine has rules for clients of these protocols */
	__u32 firewall_ifindex; /* where packets come back from them */
	__be32 own[ABI_OWN];    /* entries of "host_addrs"; zero = free */
	__u32 own_more;         /* nonzero: "host_addrs" has more, or "host_nets" has any */
	__u32 route_generation; /* raised when "nodes" or "links" change: makes all of "xdp_routes" stale */
	__u32 link_ifindex;     /* the entry of "links" that link is a copy of, 0 = none */
	__u32 hold_ifindex;     /* where packets to sleeping services go, see ABI_HOLD_MAC; 0 = nowhere */
	struct abi_link link;
	__u32 wireguard_ifindex; /* the device that encrypts; 0 = none */
	__u32 rules;             /* raised with every change of "rules"; 0: there has been none */
	__u64 bans;              /* nonzero: "bans" has entries */
	__u64 bridges;           /* with firewall: bit (ifindex % 64) of each bridge */
	__u64 sent_from; /* kernel: bit (port % 64) of the published ports that tasks sent from, see bpf/published/senders.h */
	__u32 ipsec;    /* nonzero: the machine has IPsec policies, so the stack sends the answers to clients */
	__u32 encrypts; /* zero: no entry of "nodes" has flags */
	__u64 bare;     /* ABI_BARE_BIT of each entry of "bare_links" */
	__u32 shortcuts_out, shortcuts_in; /* nonzero: this node sends by TCP shortcuts; it accepts offers of them */
	__u64 names[ABI_NAMES];            /* secret random numbers, set once: see bpf/maps/names6.h */
	__u32 shares[TABLE_UNSHARED]; /* entries that a service may make in one period; 0: the table has no overflow */
	__u32 flows_size;             /* what "flows" can hold now */
	__u32 flows_limit; /* with so many entries, it takes handshakes only of services within their reserve */
	__s32 flows_used;
	__u64 handed_over_ns; /* CLOCK_MONOTONIC; "udp_seen" has no earlier datagram. 0: there was no hand-over */
	__u64 removed[ABI_ALL_TABLES]; /* kernel and userspace: entries deleted from the LRU tables */
	struct abi_use task_use[ABI_TASK_USES];
};
static_assert(sizeof(struct abi_runtime) == 216 + 8 * (ABI_NAMES + ABI_ALL_TABLES) + 56 * ABI_TASK_USES, "runtime");

/* Identifies a service on one network, as abi_service.key does; all zero: a task of no service. */
struct abi_who {
	__u32 w[2];
};

/* What decides who may connect with a task of this node. None: everybody. */
enum abi_policy {
	POLICY_FROM = 1,  /* "rules" has who may call it */
	POLICY_TO = 2,    /* and whom it may call */
	POLICY_CLOSED = 4 /* it has no such rules, and its network denies by default */
};

/* "ifaces": HASH, host-end ifindex -> the task interface behind it. */
enum abi_iface_flags {
	IFACE_INTERNAL = 1, /* packets that leave its networks are dropped */
	IFACE_OUT6 = 2,     /* but those of IPv6 have a way out here */
	IFACE_ROUTER = 4,   /* the task may be the gateway of others, see bpf/overlay/segment.h */
};
struct abi_iface {
	struct abi_addr ip, gateway, net, mask;
	struct abi_addr published; /* the task's address on the ingress network; zero if none or the same */
	struct abi_addr net6;      /* prefix of IPv6 addresses, its last 4 bytes zero; all zero = no IPv6 */
	__u32 vni;
	__u32 task; /* same for all interfaces of a task */
	__u32 flags;
	__u32 backend; /* index in "backends", 0 = in no service */
	__u8 mac[6], host_mac[6];
	struct abi_who who;
	__u32 ruled;            /* enum abi_policy */
	__u32 next;             /* ifindex of the task's next interface; they form a ring */
	__u32 netns[2];         /* cookie of the task's network namespace; zero: not known */
	struct abi_who grantee; /* its service, on all networks */
};
static_assert(sizeof(struct abi_iface) == 156, "iface");

/* "endpoints": HASH */
struct abi_endpoint_key {
	__u32 vni;
	struct abi_addr ip;
};
static_assert(sizeof(struct abi_endpoint_key) == 20, "endpoint key");

/* Among the flags of an abi_iface and of an abi_endpoint, on the ingress network (bpf/overlay/proxy.h). */
enum abi_proxy_flags {
	PROXY_ITSELF = 0x10,    /* the proxy of a node */
	PROXY_ONLY = 0x20,      /* a task that is kept apart from the other tasks there */
	PROXY_SECRET = 0x40,    /* a task whose packets are encrypted between nodes */
	PROXY_PUBLISHES = 0x80, /* with PROXY_ONLY: it publishes ports, and may call those of others */
	PROXY_FLAGS = 0xf0,
};
enum abi_endpoint_flags { ENDPOINT_VIP_FLOWS = 1 }; /* kernel: it has entries in "vip_flows" */
struct abi_endpoint {
	struct abi_addr node; /* underlay address; all zero for tasks of this node */
	__u32 ifindex;        /* host end of its veth pair, 0 for tasks of other nodes */
	__u32 backend;        /* index in "backends", 0 = in no service */
	__u32 task;           /* as in abi_iface, 0 for tasks of other nodes */
	__u8 mac[6];
	__u8 flags;
	__u8 ruled; /* enum abi_policy, for tasks of this node */
	struct abi_who who;
};
static_assert(sizeof(struct abi_endpoint) == 44, "endpoint");

/*
 * "backends", "backend_stats" and "slots" are ARRAY_OF_MAPS of segments: arrays of one size, which userspace adds when
 * the last is full. Element i is element i % size of segment i / size.
 */
#define ABI_SEGMENT_BACKENDS 1024
#define ABI_SEGMENT_CHUNKS 4096

/* "backends": mmapable segments, element 0 unused. An element is used again only when no table refers to it. */
enum abi_backend_state { BACKEND_FREE, BACKEND_STARTING, BACKEND_SERVING, BACKEND_DRAINING, BACKEND_GONE };
#define BACKEND_SUSPECTED 2 /* in abi_backend.spare: only because its node has just fallen silent */
#define BACKEND_STOPS 3     /* in abi_backend.spare: it drains, and keeps its UDP sessions */
struct abi_backend {
	struct abi_addr ip, node; /* node: all zero for tasks of this node */
	__u32 vni;
	__u32 ifindex; /* 0 for tasks of other nodes */
	__u32 service; /* index in "services" */
	__u32 uid;     /* unique for ever: tells whether a stored index still means this backend */
	__u32 next;    /* in the list that begins at abi_service.search */
	__u8 mac[6];
	__u8 state;
	__u8 spare;  /* gets no new flows from this node, whatever its state */
	__u32 heard; /* kernel, for tasks of this node: bit (port % 32) of every TCP port that completed a handshake */
};
static_assert(sizeof(struct abi_backend) == 64, "backend");

/*
 * "services": mmapable ARRAY, element 0 unused. cur and prev are Maglev tables in "slots": first chunk << 8 |
 * log2(number of slots), written as one word; 0 = none.
 */
enum abi_service_flags {
	SERVICE_DIRECT = 1,
	SERVICE_AFFINITY = 2,
	SERVICE_SOURCES = 4,     /* clients' addresses must be in "ranges" */
	SERVICE_DIALLED = 8,     /* so must the addresses they connect to */
	SERVICE_PREV_OTHER = 16, /* prev is indexed by the other hash: affinity was switched on or off since */
	SERVICE_SLEEPS = 32,     /* while it has no serving task, packets that begin a flow go to the daemon */
	SERVICE_ENCRYPTED = 64,  /* its published ports are encrypted between nodes: with ABI_VNI_ENCRYPTED */
	SERVICE_SPLIT = 128,     /* "split_ranges" has clients of its published ports */
	SERVICE_GROUP = 256,     /* the tables of such a range, whose backends take its flows even if they are spare */
	SERVICE_EJECTS = 512, /* "ranges" may have ejected backends, and "choices" the connections that avoided them */
};
struct abi_service {
	__u64 key; /* chosen by userspace, 0 = free */
	__u64 cur, prev;
	__u64 changed_ns; /* CLOCK_MONOTONIC, last change of cur */
	__u32 flags;
	__u32 vni;
	__u32 affinity_s;
	__u32 search; /* first backend << 8 | steps. The list has the tasks here, and then one of the next node */
	__u64 affinity_mask; /* key ^ affinity_mask stands for it in "affinity" */
	__u64 turns;   /* the backends in the order of their turns: a table like cur, | length << ABI_TURNS_SHIFT */
	__u64 refused; /* kernel: packets and sockets that found no serving task */
	struct abi_use use;
};
static_assert(sizeof(struct abi_service) == 128, "no element crosses a page");
#define ABI_TURNS_SHIFT 40
/* "turn_counts": ARRAY of u32, by a hash of caller, service and port: its connections so far. */
#define ABI_TURN_BITS 14
#define ABI_SEARCH_TTL 8 /* a search (bpf/published/search.h) passes on no packet with less */

/* Destination MAC address of a packet that goes to the daemon: these two bytes, then the device it came in by. */
#define ABI_HOLD_MAC 0x0248

/*
 * "slots": mmapable segments of chunks of backend indexes (0 = empty); a table lies within one segment.
 * In a service's previous table, a slot has the backend of the flows that are not in "choices". SLOT_LOOKUP: other live
 * backends had the slot later, and their flows are in "choices", which has to be read first. SLOT_LOOKUP without an
 * index: only flows in "choices" have a backend.
 */
#define ABI_CHUNK 16
#define SLOT_LOOKUP 0x80000000U
struct abi_chunk {
	__u32 slot[ABI_CHUNK];
};
static_assert(sizeof(struct abi_chunk) == 64, "a cache line");

/*
 * "vips": HASH, address -> service. Service 0: an address that a task leaves or has left, which only sockets look at.
 * They connect to the service address "instead", unless they are in "members"; without one they are refused.
 */
enum abi_vip_flags {
	VIP_RUNS = 1,  /* the task has not ended yet, and members still reach it */
	VIP_WAITS = 2, /* while no task serves, TCP repeats its SYN to the service address */
};
#define ABI_PROXIED_PORTS 8
struct abi_vip {
	__u32 service;
	__u32 vni;
	__be32 instead;
	__be32 task; /* nonzero: they connect to this task, because the service address leads to other services too */
	__u32 flags;
	__be32 proxy; /* nonzero: this node's proxy, on the ingress network, has the TCP connections that "vip_flows" lacks */
	__be16 proxied[ABI_PROXIED_PORTS]; /* it gets the new ones to these ports; 0: unused */
};

static inline int abi_is_proxied(const struct abi_vip *vip, __be16 port)
{
	for (int i = 0; i < ABI_PROXIED_PORTS; i++)
		if (vip->proxied[i] == port)
			return port != 0;
	return 0;
}

/* "members": HASH -> u32, the services that the tasks of this node belong to. */
struct abi_member_key {
	__u64 netns; /* cookie of the task's network namespace */
	__be32 vip;
	__u32 pad;
};
static_assert(sizeof(struct abi_member_key) == 16, "member key");

/*
 * "ports": HASH of the published ports. "published": mmapable ARRAY of the same, read for every packet: element
 * ABI_PUBLISHED_AT is one word, 0 = not published.
 */
struct abi_port_key {
	__u8 proto, pad;
	__be16 port;
	struct abi_addr at; /* all zero: the entry that "published" has a copy of. Others: see PORT_BOUND */
};
#define ABI_PORT_OF_SERVICE 0xffffffffU /* in at.w[0]: at.w[3] is no address, but an index in "services" */
enum abi_port_kind { PORT_MESH, PORT_HOST };
enum abi_port_flags {
	PORT_CLOSED_HERE = 1, /* a process of the host has it; other nodes' traffic is served */
	PORT_BOUND = 2,       /* "ports" has entries for single addresses, and one for each of their services */
	PORT_ONLY_BOUND = 4,  /* on other addresses it is not published */
	PORT_ONLY4 = 8,       /* nor on other addresses of IPv6 */
};
struct abi_port {
	__u32 service; /* PORT_MESH: index in "services" */
	__u32 vni;     /* PORT_HOST: network and address of the task */
	struct abi_addr ip;
	__be16 target;
	__u8 kind;
	__u8 flags;
};
static_assert(sizeof(struct abi_port) == 28, "port");
#define ABI_PUBLISHED (3 * 65536)
/* The low and the high bit tell TCP (6), UDP (17) and SCTP (132) apart. */
#define ABI_PUBLISHED_AT(proto, port) ((((proto) & 1) | ((proto) >> 6 & 2)) << 16 | (port))
struct abi_published {
	__u32 service;
	__be16 target;
	__u8 kind; /* enum abi_port_kind; the task of PORT_HOST is in "ports" */
	__u8 flags;
};
static_assert(sizeof(struct abi_published) == 8, "a word");

/*
 * "nodes": HASH, underlay address -> route to the node. "node_cache": mmapable ARRAY of the same by a hash of the
 * address, which saves most lookups; of two nodes with the same hash it holds one.
 */
struct abi_node {
	__u32 ifindex; /* 0: send through the VXLAN device */
	__be32 next_hop;
	__u16 mtu;
	__u16 flags; /* enum abi_node_flags */
	__be32 addr; /* the node's underlay address; 0 = free */
};
enum abi_node_flags {
	NODE_SEND_ENCRYPTED = 1,
	NODE_REFUSE_CLEAR = 2,
	NODE_OTHER_TABLES = 4, /* It chooses backends by other tables than this node. */
};
#define NODE_ENCRYPTS (NODE_SEND_ENCRYPTED | NODE_REFUSE_CLEAR)
static_assert(sizeof(struct abi_node) == 16, "node");
#define ABI_NODE_CACHE 1024
#define ABI_NODE_CACHE_SLOT(addr) ((__u32)(addr) * 0x9e3779b1U >> 22)

/*
 * "underlay6": HASH, abi_addr -> abi_addr, where nodes reach each other by IPv6: the name of each node to its address, and
 * the address to the name. A name is an IPv4 address that nobody has (base/net/underlay.h). All other tables, and the
 * frames between nodes, have names.
 */

/* "xdp_routes": PERCPU_ARRAY by a hash of the node's address: routes that XDP looked up and uses for a short time. */
#define ABI_XDP_ROUTES 256
struct abi_xdp_route {
	__be32 node;      /* 0 = none */
	__u32 in;         /* device that the packets came in by */
	__u32 generation; /* abi_runtime.route_generation */
	__u32 ifindex;
	__u64 until; /* jiffies */
	__u32 mtu;
	__u8 dmac[6], smac[6];
};
static_assert(sizeof(struct abi_xdp_route) == 40, "XDP route");

/*
 * "host_addrs": HASH, address -> enum abi_host_addr. "host_nets": LPM_TRIE -> u32, prefixes that are local by a route.
 * "subnets": LPM_TRIE -> vni. "bans": LPM_TRIE of clients.
 */
enum abi_host_addr { HOST_ADDR_OWN = 1, HOST_ADDR_OF_CLUSTER };
struct abi_subnet_key {
	__u32 prefix; /* of 128 */
	struct abi_addr net;
};

/*
 * "flows": HASH, on the task's node: connections through published ports. Key: addresses and ports as the task sees them.
 * "syns": LRU_HASH of the same types, for connections whose client has acknowledged nothing of the task (FLOW_HALF).
 * So SYNs with forged addresses fill this table alone.
 * "vip_flows": LRU_HASH of the same types, on the client's node: flows to service addresses that no socket hook
 * translated. Each has two entries: (client, VIP) has the backend in .dst, (client, backend) the VIP.
 * Userspace adds detours (FLOW_DETOUR) there, for connections whose backend died before it answered. (client, dead
 * backend) has another backend in .dst, once with ports and once without them, for ARP. (client, other backend) has the
 * dead one.
 */
struct abi_flow_key {
	__be32 task, peer;
	__be16 tport, pport;
	__u8 proto;
	__u8 v6; /* 1: IPv6 */
	__u8 pad[2];
};
static_assert(sizeof(struct abi_flow_key) == 16, "flow key");

/* After this time the entry of a closed connection counts as free. */
#define ABI_FLOW_REUSE_NS (120ULL * 1000000000)
enum abi_flow_state { FLOW_SYN, FLOW_OPEN, FLOW_CLOSED };
enum abi_flow_flags {
	FLOW_FIN_CLIENT = 1,
	FLOW_SINGLE = 1, /* UDP: it is no session yet */
	FLOW_FIN_TASK = 2,
	FLOW_ANSWERED = 2, /* UDP: the task has sent on it; in "udp_vip_flows" only the entry of the answers says so */
	FLOW_DIRECT = 4,
	FLOW_HALF = 8,
	FLOW_ASKED = 16, /* the task refused it; its client was made to retry */
	FLOW_HELD = 32,  /* refused again; the refusal was dropped */
	FLOW_REFUSED = FLOW_ASKED | FLOW_HELD,
	FLOW_DETOUR = 64,     /* in "vip_flows" */
	FLOW_UNANSWERED = 64, /* in "flows": it began without a SYN, and the task has sent nothing since */
	FLOW_ENCRYPTED = 128
};
struct abi_flow {
	__be32 dst;    /* address the client connected to */
	__be32 client; /* its own address; key.peer is the ingress node's for loopback clients and tasks */
	__be32 node;   /* ingress node, 0 = this one */
	__be16 dport, cport;
	__u32 backend;
	__u32 task;
	__u64 seen_ns; /* CLOCK_MONOTONIC_COARSE: last change of state, for UDP last packet */
	__u8 state, flags;
	/*
	 * Kernel. UDP: jiffies when the clock was last read for seen_ns. With FLOW_HALF: the upper half of the task's
	 * last sequence number. Other connections: the mark of bpf/maps/closed.h.
	 */
	__u16 tick;
	__u32 answered_by;    /* kernel, UDP: ifindex of the task's interface whose address answered; 0: key.task did */
	struct abi_addr dst6; /* IPv6: the address the client connected to */
	__u64 client6; /* IPv6: tells clients apart that have the same name in .client. "udp_vip_flows": the socket */
};
static_assert(sizeof(struct abi_flow) == 64, "the kernel's 48 bytes and the key before it: two whole cache lines");

#define ABI_EPHEMERAL_MIN 32768 /* By default, Linux gives clients ports from this one on. */

/* Does this flow of "udp_flows" stay with a task that stops? */
static inline int abi_is_session(const struct abi_flow *f)
{
	return (f->flags & (FLOW_SINGLE | FLOW_ANSWERED)) == FLOW_ANSWERED;
}

/*
 * "choices": LRU_HASH, at the ingress node: backends of flows that began while their service's backends changed, or
 * that affinity sent elsewhere than the table. "syn_choices": the same while the client has sent only its SYN.
 */
struct abi_choice_key {
	__be32 client, dst;
	__be16 cport, dport;
	__u8 proto;
	__u8 pad[3];
};
struct abi_choice {
	__u32 backend, uid;
	__u16 closed; /* the mark of bpf/maps/closed.h */
	__u16 pad;
	__u32 seen; /* its SYN, or its last datagram */
	/* UDP: the backend that gets the flow from the node of the first if the flow is new. 0: there is none. */
	__u32 second, second_uid;
};

/*
 * "udp_seen": ARRAY of one, at the ingress node: by a flow's hash, the time of its last datagram in units of 2^30 ns. The lowest
 * bit is no part of the time: it is set if the flow had an earlier datagram, as a session has.
 */
#define ABI_UDP_SEEN 131072
struct abi_udp_seen {
	__u16 at[ABI_UDP_SEEN];
};

/* "closed": ARRAY of these rings, which use abi_config.closed_max of their keys. "closed_counts": ARRAY, the keys each has got. */
#define ABI_RING_KEYS 16384
#define ABI_CLOSED 0x8000 /* is set in every mark */
enum abi_ring { RING_FLOWS, RING_VIP_FLOWS, RING_CHOICES, RING_MAX };
union abi_closed {
	struct abi_flow_key flow;
	struct abi_choice_key choice;
};

/* "admitted": LRU_HASH, at the ingress node: flows that the machine's firewall has let pass. Keys are as in "choices". */
#define ABI_UDP_ADMITTED_NS (10ULL * 1000000000) /* After it, the rules are asked again about a flow of datagrams. */
struct abi_admitted {
	__u64 since_ns; /* CLOCK_MONOTONIC_COARSE */
};
/* skb->priority of a packet for the firewall; its lower half is the port that FORWARD is to see, or 0 for its own. */
#define ABI_FIREWALL_PRIORITY 0x6d650000U

/*
 * "ranges": LPM_TRIE, the source and destination addresses for which a service's published ports are open. An entry of
 * RANGE_EJECTED has a TCP port in its third word, and in the fourth a backend that gets no new connections there. One of
 * RANGE_PUBLIC is of service 0, and has a struct abi_who and then a TCP port of its tasks that is published to everybody.
 */
enum abi_range_kind { RANGE_SOURCE, RANGE_DIALLED, RANGE_EJECTED, RANGE_PUBLIC };
struct abi_range_key {
	__u32 prefix;  /* of 192 */
	__u32 service; /* index in "services" */
	__u32 kind;
	struct abi_addr net;
};
static_assert(sizeof(struct abi_range_key) == 28, "range key");

/*
 * "split_ranges": LPM_TRIE, the clients of a service's published ports that follow other tables than its own. These are in
 * an element of "services" that no port or address names, and hold the service's backends.
 */
struct abi_split_key {
	__u32 prefix; /* of 224 */
	struct abi_who owner;
	__u32 v6; /* 1: IPv6, so that ::/0 has no IPv4 clients */
	struct abi_addr net;
};
static_assert(sizeof(struct abi_split_key) == 32, "split key");
struct abi_split {
	__u32 service; /* index in "services" */
};

/*
 * "rules": LPM_TRIE, with whom tasks of this node may begin a connection. An entry of port 0 is for all ports; others are
 * for one port of the called task.
 */
enum abi_rule_kind {
	RULE_FROM_WHO, /* net: a struct abi_who */
	RULE_TO_WHO,
	RULE_FROM_ADDR, /* net: an address of no network of the cluster */
	RULE_TO_ADDR
};
struct abi_rule_key {
	__u32 prefix; /* of 224 */
	struct abi_who own;
	__u16 kind;
	__be16 port;
	struct abi_addr net;
};
static_assert(sizeof(struct abi_rule_key) == 32, "rule key");

/* "grants": LPM_TRIE, the addresses that a service was given for the host names of its rules. Port 0 is for all ports. */
#define ABI_GRANTS_MAX (1 << 26) /* A trie takes no memory in advance, so every service can have its limit. */
struct abi_grant_key {
	__u32 prefix; /* 224 */
	struct abi_who grantee;
	__u16 pad;
	__be16 port;
	struct abi_addr addr;
};
static_assert(sizeof(struct abi_grant_key) == 32, "grant key");
struct abi_grant {
	__u32 used_s; /* CLOCK_MONOTONIC; 0: never */
};

/* "answers": LPM_TRIE, the answers that those grants follow from. No program reads it: it is there for the next daemon. */
struct abi_answer_key {
	__u32 prefix; /* 256 */
	struct abi_who grantee;
	__u32 rule[2];
	struct abi_addr addr;
};
static_assert(sizeof(struct abi_answer_key) == 36, "answer key");
struct abi_answer {
	__u32 at_s; /* CLOCK_MONOTONIC */
	__u8 name[256];
};

/*
 * "talks": LRU_HASH, who began to exchange datagrams, for tasks of this node that have rules: answers need no rule. Keys
 * are as in "flows".
 */
#define ABI_TALK_SEEN 180 /* For so many units after its last datagram, a peer needs no rule for an answer. */
struct abi_talk {
	struct abi_who own, peer;
	__u32 rules; /* abi_runtime.rules when they were asked */
	__u32 seen;
	__u32 out; /* the task began */
};
static_assert(sizeof(struct abi_talk) == 28, "talk");

/* "senders": LPM_TRIE, a task's address and UDP port -> the published port (__be16) that the host masquerades it to. */
struct abi_sender_key {
	__u32 prefix; /* 64 */
	__be32 task;  /* of IPv6 the last 4 bytes */
	__be16 port;
	__u16 v6;
};
static_assert(sizeof(struct abi_sender_key) == 12, "sender key");

/* "lans": HASH, VNI -> a network with a task here that has multicast or a router. */
#define ABI_MEMBERS 256
enum abi_segment_flags { SEGMENT_MULTICAST = 1, SEGMENT_ROUTERS = 2 };
struct abi_segment {
	__u32 flags;
	__be32 broadcast;
	__be32 members[ABI_MEMBERS]; /* who gets multicast; zero after the last */
};
static_assert(sizeof(struct abi_segment) == 8 + 4 * ABI_MEMBERS, "segment");

/* "affinity": LRU_HASH, the backend that gets a client's new flows. */
#define AFFINITY_NETNS (1ULL << 63) /* client is the cookie of a task's network namespace, else an IPv4 address */
struct abi_affinity_key {
	__u64 service; /* abi_service.key */
	__u64 client;
};
struct abi_affinity {
	__u32 backend, uid;
	__u64 seen_ns; /* CLOCK_MONOTONIC_COARSE, its last new flow or datagram */
	__u32 lasts_s; /* abi_service.affinity_s at that time */
	__u32 pad;
};

/*
 * "fragments": LRU_HASH, where the first fragment of a packet went: later ones carry no ports. Key: headers as they
 * came in.
 */
struct abi_fragment_key {
	__be32 saddr, daddr;
	__u32 ifindex;
	__be16 id;
	__u8 proto;
	__u8 pad;
};
static_assert(sizeof(struct abi_fragment_key) == 16, "fragment key");
struct abi_fragment {
	__be32 saddr, daddr;
	__u32 ifindex; /* of a task here; 0 like node: out to a client */
	__be32 node;
	__u32 vni;
	__u8 dmac[6], smac[6];
	__u8 hops;
	__u8 pad[3];
};

/* "socks": LRU_HASH, (socket cookie, address) -> the address it was translated from or to. */
enum abi_sock_kind { SOCK_FORWARD, SOCK_REVERSE, SOCK_PEER };
struct abi_sock_key {
	__u64 cookie;
	struct abi_addr addr;
	__be16 port;
	__u16 kind;
	__u32 pad;
};
static_assert(sizeof(struct abi_sock_key) == 32, "sock key");
struct abi_sock {
	struct abi_addr addr;
	__u32 backend, uid;
	__u32 seen; /* ABI_SEEN_ALWAYS: the socket is connected, so no hook sees what it sends. SOCK_REVERSE, 0: no answer yet */
};

/*
 * "backend_stats": segments of PERCPU_ARRAYs, by backend index. "in" is towards the task. net_ counts all traffic but
 * that of published ports: what the task serves and what it requests itself.
 */
#define ABI_STATS(X)                                                                                                   \
	X(packets_in)                                                                                                  \
	X(bytes_in)                                                                                                    \
	X(packets_out)                                                                                                 \
	X(bytes_out)                                                                                                   \
	X(net_packets_in)                                                                                              \
	X(net_bytes_in)                                                                                                \
	X(net_packets_out)                                                                                             \
	X(net_bytes_out)                                                                                               \
	X(conns)  /* begun; counted at the task's node for published ports, at the client's for service addresses */   \
	X(failed) /* published ports: reset before the handshake was complete */                                       \
	X(opened) /* published ports: handshakes completed; open_ns: their time from the first SYN */                  \
	X(open_ns)                                                                                                     \
	X(resets_task) /* RST packets sent by the task */                                                              \
	X(resets_peer) /* RST packets sent to it */
struct abi_stats {
#define X(name) __u64 name;
	ABI_STATS(X)
#undef X
	__u64 udp_answers; /* datagrams to other tasks, from a port below the ephemeral ones to one of these */
};

/*
 * PROG_ARRAYs of one. "inbound_prog" has the program of bpf/programs/inbound.h. "clients6" has that of bpf/programs/clients6.bpf.c, while
 * published ports have IPv6.
 */

/* "xdp6": PROG_ARRAY, the same for XDP (bpf/programs/xdp6.bpf.c). */
enum abi_xdp6 { XDP6_CLIENT, XDP6_ANSWER, XDP6_MAX };

/* ---- watching ---- */

enum abi_hook { HOOK_UPLINK, HOOK_LO, HOOK_VXLAN, HOOK_TASK, HOOK_SOCKET, HOOK_MAX };
/* What became of a packet at a hook. */
#define ABI_VERDICTS(X)                                                                                                \
	X(DROP, "drop")       /* reason says why */                                                                    \
	X(PASS, "pass")       /* to the host's own stack */                                                            \
	X(TASK, "task")       /* into the task behind out_ifindex */                                                   \
	X(NODE, "tunnel")     /* to another node through the tunnel, with vni */                                       \
	X(OUT, "out")         /* to a client, by out_ifindex */                                                        \
	X(HOST, "host")       /* to a client on this machine */                                                        \
	X(ANSWER, "answer")   /* answered by the program (ARP, echo) */                                                \
	X(CONNECT, "connect") /* a socket connected to a backend */                                                    \
	X(REFUSE, "refuse")   /* a socket refused */                                                                   \
	X(HELD, "held")       /* kept by the daemon until a task serves */
enum abi_verdict {
#define X(name, id) VERDICT_##name,
	ABI_VERDICTS(X)
#undef X
		VERDICT_MAX
};
/* Addresses of IPv6 packets in abi_trace.six. */
enum abi_trace_six { SIX_SADDR, SIX_DADDR, SIX_NEW_SADDR, SIX_NEW_DADDR, SIX_MAX };
/*
 * One packet at one hook: what "trace_ring" (RINGBUF) carries. Of IPv6 addresses, saddr and its like have the last four
 * bytes, by which packets are filtered.
 */
struct abi_trace {
	__u64 time_ns; /* CLOCK_MONOTONIC */
	__u64 netns;   /* sockets: cookie of the network namespace */
	__be32 saddr, daddr, new_saddr, new_daddr;
	__be16 sport, dport, new_sport, new_dport;
	__be32 node;   /* the tunnel's other end */
	__be32 target; /* the task the frame is for, when its MAC says so */
	__u32 vni;
	__u32 ifindex, out_ifindex;
	__u32 len;
	__u32 notes; /* bits 1 << enum abi_event */
	__u16 watchers;
	__be16 ethertype;
	__u8 hook, verdict, reason;
	__u8 proto, tcp, ttl;
	__u8 pad[6];
	struct abi_addr six[SIX_MAX];
};
static_assert(sizeof(struct abi_trace) == 152, "trace");
static_assert(EVENT_MAX <= 32, "notes");

/* Packets of mesh.egress between a task's node and the holder of the address. No network has this VNI. */
#define ABI_EGRESS_VNI 2

/*
 * A probe between two nodes: a tunnelled packet of a VNI that no network has, with struct abi_probe behind the inner UDP
 * header. The other node's programs return it, cut to its minimum length (dataplane/probe/probe.h).
 */
#define ABI_PROBE_PORT 9 /* inner destination; the source port is 0 */
#define ABI_PROBE_VNI 1
#define ABI_PROBE_MAGIC 0x6d657368
#define ABI_PROBE_OFF 42 /* in the inner frame: Ethernet, IPv4, UDP */
struct abi_probe {
	__u32 magic;
	__u32 size; /* of the whole packet as it was sent, outer headers included */
	__u64 token;
	__u32 answer; /* enum abi_probe_answer; 0: a request */
	__u32 kind;   /* enum abi_probe_kind */
};
static_assert(sizeof(struct abi_probe) == 24, "probe");
enum abi_probe_answer {
	ANSWER_RETURNED = 1,
	ANSWER_CAME_ENCRYPTED = 2,  /* The request did, and the answer has gone the same way. */
	ANSWER_SENDS_ENCRYPTED = 4, /* The node that answers has NODE_SEND_ENCRYPTED for the prober. */
};
enum abi_probe_kind {
	PROBE_PLAIN,
	PROBE_OFFER, /* struct abi_offer follows. A node without TCP shortcuts returns this kind unchanged */
	PROBE_ACCEPTED,
	PROBE_REFUSED,
	PROBE_PASSED, /* answers a segment that came by a shortcut; the token is its two sequence numbers */
};
#define ABI_PROBER_MAC { 0x02, 0x50, 0, 0, 0, 3 }

/*
 * TCP shortcuts (docs/internals/tcp-shortcut.md). A stream is one direction of a connection: all that its segments lose
 * on a shortcut. An IPv4 address is in the last word, after zeros.
 */
struct abi_stream {
	__be32 node; /* the receiver */
	__u32 vni;
	struct abi_addr src, dst;
	__be16 sport, dport;
	__u8 dmac[6], smac[6];
	__u8 v6, ttl, dscp, pad;
};
/* What stands for a stream on the wire: the source port and the urgent pointer, which is not zero. */
struct abi_label {
	__be16 port, tag;
};
struct abi_offer {
	struct abi_label label;
	struct abi_stream stream;
};
static_assert(sizeof(struct abi_offer) == 64, "nodes of all releases read it");

/* "shortcuts": HASH, at the sender: abi_stream -> this. */
#define ABI_SHORTCUTS 1024
/* runtime.shortcuts_out says which streams the programs report and send by shortcuts. */
enum abi_shortcuts_for { SHORTCUTS_FOR_NONE, SHORTCUTS_FOR_ALL, SHORTCUTS_FOR_ANSWERS };
enum abi_shortcut_state { SHORTCUT_CLOSED, SHORTCUT_OPEN, SHORTCUT_FAILED };
struct abi_shortcut {
	struct abi_label label;
	__u32 state;
	/* The kernel writes the rest. */
	__u64 sent_ns; /* CLOCK_MONOTONIC_COARSE, of the last new data; 0: there was none */
	__u32 next;    /* the sequence number after that */
	__u16 id;      /* of the next IP packet */
	__u8 losses;   /* rises with retransmissions, and falls with new data */
	__u8 repeats;  /* the last segment was a retransmission */
};
/* "labels": LRU_HASH, at the receiver: this -> abi_stream. */
struct abi_label_key {
	__be32 node;
	struct abi_label label;
};
/*
 * "bulk": mmapable ARRAY, by the hash of a stream. Each time that a stream without an entry in "shortcuts" has sent
 * ABI_BULK_BYTES in GSO packets, the programs write it to "bulk_ring" (RINGBUF).
 */
#define ABI_BULK_BYTES (256 << 10)
#define ABI_BULK_SLOTS 1024
#define ABI_BULK_HASH(node, sport, dport) (((node) * 0x85ebca77U ^ ((__u32)(sport) << 16 | (dport))) * 0x9e3779b1U)
#define ABI_BULK_SLOT(hash) ((hash) >> 22)
struct abi_bulk {
	__u32 hash, bytes; /* kernel */
	__u32 shortcuts;   /* entries of "shortcuts" that have this slot */
	__u32 pad;
};

/*
 * "watched": HASH, an address (or, with WATCH_NETNS, a network namespace's cookie) and a port (0 = any) -> bits of its
 * watchers.
 */
#define WATCH_NETNS (1ULL << 63)
struct abi_watch_key {
	__u64 id;
	__be16 port;
	__u16 pad[3];
};
struct abi_watch {
	__u16 from, to;
};

#endif
