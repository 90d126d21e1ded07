/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    the nft driver's decisions, pure: turns what should be in force into chains, elements of sets and routes,
 *          and those into the text of nftables transactions (compile.h).
 * Layout:  tables "ip <mark>_lb" and "netdev <mark>_lb", and "ip6 <mark>_lb" and "netdev <mark>_lb6" (rules_six.c) with
 *          the same content for IPv6, once a network has that. Sets and chains with hooks never change, but "bans",
 *          "search", "to_proxy" and "from_proxy" exist only while needed,
 *          and "untrack" and "from_host" follow the machine's firewall.
 *          What changes are elements, counters, and the chains of a service ("v_": its
 *          virtual address, "p_": its published ports, "o_": those for this host's own connections, "f_" and "g_": the
 *          former addresses of its tasks that stop and have ended, "s_": the clients of its split ranges) or of a backend
 *          ("r_": on another node, "l_": here).
 * Wire:    as in bpf/published/dial.h: a client's packet for a task on another node leaves unchanged, in a frame for the task's
 *          MAC. "dup" sends it there; the original is dropped.
 * Change:  a packet may meet a rule whose own map ("vmap { ... }") the kernel has not filled yet, or has emptied
 *          already with a rule that goes. So "v_", "p_" and "o_" only jump to a chain that is named by a hash of its
 *          text. A change makes new chains in one transaction, switches to them in the next, and leaves the unused ones
 *          to the next change, when no packet can be in them.
 * Restart: when a set or a chain is flushed and filled in one transaction, packets miss its content for a moment, and a
 *          connection that begins then stays untranslated. So a daemon that starts changes only what differs: the set
 *          "standing" holds a hash of each chain's text, and one of the part that never changes.
 * Flows:   connections to tasks of this node are in conntrack. Those passed on to other nodes are in maps that the
 *          rules fill ("flows", "syns", "ended", "datagrams", "reserve"), and keep their task while it is in "live";
 *          UDP only while it is in "serving", because a client port that is used again looks like the old flow. UDP flows with one
 *          answer are also in "answered", and with more in "sessions", while these have room. The latter also stay with
 *          a task that stops, which is in "keeping". Where a service
 *          has affinity, "affine" has each client's task, for both kinds. The new holder of an address of the cluster
 *          has no entries for its connections: the nodes search for their tasks with the chains "n_".
 * Marks:   packets whose task is chosen: 0x6d and 24 bits of the task's address, until they are translated. Connections
 *          that came in at another node: conntrack mark, 31 bits of that node's address, and 1 << 31 when the task must
 *          not see the client's address (because the task, or its host, has the same).
 */
#pragma once

#include "dataplane/netlink/conntrack.h"
#include "dataplane/nftables/nft.h"
#include "dataplane/nftables/read.h"
#include "dataplane/plan/plan.h"

struct rules_iface {
	const char *host_name;
	uint32_t vni;
	struct ip_addr ip;
	uint8_t mac[6];        /* all zero: follows from ip */
	struct ip_addr answer; /* the task's address on its default route's interface: it answers clients from there */
	bool confined;         /* it is no way out, so it reaches no program of the host */
	uint64_t netns;        /* the same for the tasks of a pod; 0: not known */
};
struct rules_in {
	bool six;                 /* for table ip6: of the items, what has IPv6 */
	bool ruled;               /* the machine's firewall has rules for clients of this protocol */
	bool fast;                /* the machine has no rules of others, so packets may skip hooks and conntrack */
	bool bans;                /* there may be some */
	const char *mark, *vxlan; /* the device's name */
	const char *hold;         /* device that gets packets to sleeping services; NULL: they are dropped */
	uint16_t vxlan_port;
	struct ip_addr self;           /* this node's IPv4 address, or its name (base/net/underlay.h) */
	struct ip_addr source;         /* the address on a link, if a router translates self to it; else none */
	struct ip_addr underlay6;      /* the address that the name stands for, else none */
	const struct plan_table *have; /* items */
	const struct rules_iface *ifaces;
	size_t n_ifaces;
	struct nft_tasks leaving; /* borrowed */
	struct ip_addrs gone;     /* borrowed; addresses that tasks have left, which refuse */
	struct ip_addrs busy;     /* borrowed; IPv4 addresses of tasks whose flows stay out of "reserve" (room.h) */
	struct ip_addrs refused;  /* borrowed; the same of those that get no new connections */
	bool had_proxied;         /* The proxy may still have connections of tasks. */
	uint32_t flows_max;       /* size of each map of flows passed on; 0: RULES_FLOWS_MAX */
	uint32_t conntrack_max;   /* 0: the kernel takes no timeouts from rules */
};
#define RULES_SESSION_S 180 /* An idle UDP session lasts so long. */
#define RULES_FLOWS_MAX 65536
/* On IPv6 packets that answer a client of another node, until they are routed: they leave by the tunnel device. */
#define RULES_MARK_BACK 0x6e000000u

/* A route over the tunnel device; without a node it only makes the host answer ARP for dst. */
struct rules_route {
	struct ip_addr dst, node;
	unsigned prefix;
	uint32_t vni;
	uint8_t mac[6]; /* of dst, the destination of the inner frame */
};
struct rules {
	struct map elems;     /* "set\nkey" -> data text, "" in a set */
	struct map chains;    /* name -> rules, one a line */
	struct map counters;  /* names */
	struct map routes;    /* destination -> struct rules_route */
	struct map takes;     /* addresses that connections to a service are translated to: of serving tasks */
	struct map stopping;  /* the same of tasks that stop, and keep their UDP sessions */
	struct map only_here; /* published UDP ports of services whose serving tasks are all on this node */
	struct map stale_chains, stale_counters; /* still in the kernel, but unused: the next change removes them */
	bool six;
};
void rules_build(const struct rules_in *in, struct rules *out);
void rules_fini(struct rules *r);
/* The address that stands for a node on the tunnel device: of 240.0.0.0/4 or 100::/64, never on a wire. */
struct ip_addr rules_node_alias(const struct ip_addr *node, bool six);
/* The conntrack mark of connections that came in at this other node. */
uint32_t rules_origin_mark(const struct ip_addr *node);
/* "ip mesh_lb" */
struct rules_table {
	char s[40];
};
struct rules_table rules_table(const char *mark, bool six);
bool rules_route_equal(const struct rules_route *a, const struct rules_route *b);

/* ---- counters ---- */
#define RULES_REFUSED "refused_" /* and 16 hexadecimal digits of the service: packets that found no serving task */
#define RULES_DROP "drop_"       /* and the id of a reason, bpf/abi.h */
#define RULES_EVENT "event_"     /* and the id of an event */
/* Counters with these prefixes that always exist: name and text of number i; NULL past the last. */
const char *rules_fixed_counter(size_t i, const char **text);
/*
 * Sets with a counter for each address of a task here: packets and resets in and out, for published ports (PUB) and for
 * all else (NET), and connections through published ports. The last one counts connections from here to service
 * addresses, by the chosen task, on any node.
 */
enum rules_counting {
	COUNT_NET_IN,
	COUNT_NET_OUT,
	COUNT_NET_RST_IN,
	COUNT_NET_RST_OUT,
	COUNT_PUB_IN,
	COUNT_PUB_OUT,
	COUNT_PUB_RST_IN,
	COUNT_PUB_RST_OUT,
	COUNT_PUB_CONNS,
	COUNT_VIP_CONNS,
	RULES_COUNTING_MAX
};
extern const char *const rules_counting[RULES_COUNTING_MAX]; /* their names */

/* ---- transactions ---- */
/* Replaces everything: counters and stored flows are lost. */
void rules_load_text(const struct rules_in *in, const struct rules *r, struct buf *out);
/* Makes a table with what conntrack_max needs of the kernel, and deletes it. */
void rules_try_timeouts_text(const char *mark, struct buf *out);
/* Replaces everything but the counters and stored flows of an earlier run, whose tables are in found. */
void rules_adopt_text(const struct rules_in *in, const struct rules *r, const struct nft_found *found, struct buf *out);
/*
 * Sets and maps whose elements come from rules_build and have no counters, "set NAME" or "map NAME"; NULL past the
 * last.
 */
const char *rules_listed(size_t i);
/*
 * Reconstructs the rules of an earlier run, so that rules_change_text leads from them to r. listed: elements of all
 * sets of rules_listed. False: the part that never changes differs, and out is empty.
 */
bool rules_left(const struct rules_in *in, const struct rules *r, const struct nft_found *found,
                const struct map *listed, struct rules *out);
/* Is the netdev table what it should be? */
bool rules_frames_stand(const struct rules_in *in, const struct nft_found *netdev);
void rules_frames_text(const struct rules_in *in, struct buf *out);
/*
 * Two transactions lead from a to b in a table ("ip mesh_lb"), each empty when there is nothing to do. The first adds new chains and counters,
 * which no packet reaches yet, and deletes stale ones; the second switches. What only a has stays until the next
 * change.
 */
void rules_prepare_text(const char *table, const struct rules *a, const struct rules *b, struct buf *out);
void rules_change_text(const char *table, const struct rules *a, const struct rules *b, struct buf *out);
/* A transaction with the changes of b or, with all, one that replaces all bans; the first and the last ban need that. Empty when there is nothing to do. */
void rules_bans_text(const char *table, bool six, const struct bans *b, bool all, struct buf *out);
/*
 * Is UDP flow f to be deleted after the change from a to b, because its task does not keep it any more? One to a published
 * port only if it was answered and is idle. quiet_s: seconds since its last packet.
 */
bool rules_moves(const struct rules *a, const struct rules *b, const struct ct_flow *f, uint32_t quiet_s);
/*
 * Is UDP flow f to be deleted after the change from a to b, because it comes from this host and has no task left on
 * another node? Conntrack leads it through lo, where it cannot be translated to a task here.
 */
bool rules_comes_home(const struct rules *a, const struct rules *b, const struct ct_flow *f);
/* To be called once that is in force: marks what only a has as stale in b. */
void rules_changed(const struct rules *a, struct rules *b);

bool rules_is_vip(const struct rules *r, const struct ip_addr *ip);
/* Is the task or the port of this stored flow gone? Then no packet follows the entry. */
bool rules_is_orphan(const struct rules *r, const struct nft_entry *e);
