/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what the driver's tables should hold, and the ordered operations that lead there. Pure.
 * Order:  make before break: sets in the order of the kinds (what is referred to first), then removals in the
 *         opposite order. What keeps its key is replaced in place, so nothing can collide.
 * Scope:  everything, or the entries (dataplane/state/desired.h) that changed, at a cost that does not depend on the size of
 *         the state. Both use the same code, entry by entry.
 * Owner:  a table owns its items.
 */
#pragma once

#include "base/net/underlay.h"
#include "dataplane/drivers/ebpf/ebpf.h"
#include "dataplane/plan/own.h"
#include "dataplane/state/desired.h"

enum item_kind {
	ITEM_HOST_ADDR,
	ITEM_NODE,
	ITEM_NETWORK,
	ITEM_POLICY, /* of a service with tasks here */
	ITEM_ENDPOINT,
	ITEM_SERVICE,
	ITEM_VIP,
	ITEM_FORMER, /* the address of a task that stops, or has stopped; new connections go to a VIP */
	ITEM_PORT,
	ITEM_KIND_MAX
};

/* Only the members of its kind may be read. */
struct item {
	enum item_kind kind;
	unsigned sharers; /* owners beside the first; a shared item does not change */
	union {
		struct {
			struct ip_addr addr; /* HOST_ADDR, NODE, VIP, FORMER */
			/* VIP, FORMER: the same over IPv6, or none. NODE: its address, if addr is its name */
			struct ip_addr addr6;
			uint64_t service;    /* VIP, FORMER */
			unsigned prefix;     /* HOST_ADDR: as in struct own_range */
			bool of_cluster;     /* HOST_ADDR: it moves between nodes */
			bool other_tables;   /* NODE: as dp_node_has_other_tables() */
			enum pair_step step; /* NODE */
			union {
				struct ebpf_former former;
				struct dp_proxied proxied; /* VIP */
			};
		};
		struct ebpf_network network;
		struct ebpf_endpoint endpoint;
		struct {
			struct ebpf_port port; /* .bound points to bound.data */
			struct VEC(struct ebpf_bound) bound;
		};
		struct {
			struct ebpf_service svc; /* .backends, .ranges and .split point to the data below */
			struct VEC(struct ebpf_backend) backends;
			struct VEC(struct ebpf_range) ranges;
			struct VEC(struct ebpf_split_range) split; /* the longest prefix first */
		};
		struct {
			struct ebpf_policy policy; /* .v points to rule.data */
			struct VEC(struct ebpf_rule) rule;
		};
	};
};
struct item *item_new(enum item_kind kind);
/* Adds an owner to an item on the heap. Each owner calls item_free(). */
struct item *item_ref(const struct item *i);
void item_free(struct item *i);
struct item *item_dup(const struct item *i);
bool item_equal(const struct item *a, const struct item *b);
/* Text of what it is, for messages: "port 8080/tcp". */
const char *item_format(const struct item *i, char out[96]);

/* The text that identifies an item in a table. */
#define PLAN_KEY_MAX 96
const char *plan_key(const struct item *i, char out[PLAN_KEY_MAX]);
const char *plan_proto_text(uint8_t proto);

/* key text -> struct item */
struct plan_table {
	struct map items;
};
void plan_table_fini(struct plan_table *t);
/* Takes i. The first of two with the same key wins; false: i was the second and is gone. */
bool plan_table_add(struct plan_table *t, struct item *i);
/* Records that i (taken) is in force. */
void plan_table_put(struct plan_table *t, struct item *i);
void plan_table_del(struct plan_table *t, const struct item *i);
const struct item *plan_table_get(const struct plan_table *t, const struct item *like);

/* An interface of an attached task. */
struct plan_iface {
	task_id task;
	network_id network; /* empty: the local network */
	uint32_t vni;
	struct ip_addr ip;
};
struct plan_host_port {
	struct dp_port port;
	uint32_t vni;
	struct ip_addr ip;
	bool only4;
};
struct plan_in {
	const struct desired *desired;
	bool all; /* look at everything, not only at desired->dirty */
	struct ip_addr self;
	const struct own_range *host_addrs;
	size_t n_host_addrs;
	const struct plan_iface *ifaces; /* of the attached tasks */
	size_t n_ifaces;
	const struct plan_host_port *host_ports; /* of the attached tasks */
	size_t n_host_ports;
	const struct map *down;    /* task ids that ended here: no backends any more, whatever the manager knows yet */
	bool leaderless;           /* no task is ejected */
	const struct map *ended;   /* nullable; those that still deliver their last data, and get no new connections */
	const struct map *silent;  /* ids of nodes that do not answer probes; nullable */
	const struct map *pairs;   /* as in struct node; nullable */
	const struct map *proxied; /* virtual IP -> struct dp_proxied; nullable */
	struct ebpf_network local;
	/* Who listens there on the host itself: a process, "" when that is unknown; NULL: nobody. */
	const char *(*taken)(void *arg, uint8_t proto, uint16_t port, const struct str_list *addresses);
	void *arg;
	bool only4;    /* the tunnel is too small for IPv6: its clients are left to the host, which refuses them */
	bool encrypts; /* else encrypted networks are left out: nothing of them may leave this node */
	const struct plan_table *have; /* a published port that is in force stays so when the host listens later */
};
/* Does a port of s name addresses? Then those of s do not count. */
bool plan_has_bound_port(const struct dp_service *s);
/* The network's VNI; 0: it has none yet, or it is left out. */
static inline uint32_t plan_vni(const struct plan_in *in, const struct dp_network *n)
{
	return dp_is_encrypted(n->vni) && !in->encrypts ? 0 : n->vni;
}
/* pairs: as in struct node; nullable. */
static inline enum pair_step plan_pair_step(const struct map *pairs, const node_id *other)
{
	const enum pair_step *step = pairs ? map_get(pairs, other->s) : NULL;
	return step ? *step : PAIR_CLEAR;
}
/*
 * Must this node leave the other one out? It must if it can encrypt no longer and their pair needs that. A node that is
 * joining cannot tell what its pairs need until the cluster's state has the node itself.
 */
static inline bool plan_is_cut_off(const struct desired *d, const struct map *pairs, bool encrypts,
                                   const struct dp_node *other)
{
	bool may_need = other->encrypt == DP_ENCRYPT_AUTO || other->encrypt == DP_ENCRYPT_ALWAYS;
	if (may_need && !map_has(&d->nodes, d->self.s))
		return true;
	return !encrypts && plan_pair_step(pairs, &other->id) >= PAIR_SENDING;
}
struct plan {
	struct plan_table want;
	bool all;            /* everything was looked at */
	struct map examined; /* else: keys of all items that were looked at -> the entry's key */
};
void plan_fini(struct plan *p);
/*
 * problems: entry key -> text for the operator (ports refused, ports published twice, bad addresses), kept from pass to
 * pass: that of the entries looked at is replaced. The map owns the text.
 */
void plan_want(const struct plan_in *in, struct plan *out, struct map *problems);

struct plan_op {
	bool del;
	uint32_t lost_vni;       /* network of an endpoint that is removed, else 0 */
	const struct item *item; /* of want, or of have when del; borrowed */
	const char *key;         /* of its entry; NULL when all were looked at */
};
struct plan_ops VEC(struct plan_op);
void plan_diff(const struct plan_table *have, const struct plan *plan, struct plan_ops *out);

/* The state of plan_want(): wanted items go to plan, what an operator must hear to problems. */
struct plan_run {
	const struct plan_in *in;
	struct plan *plan;
	struct map *problems;
	struct map ifaces; /* of in->ifaces: item key -> the iface */
	const char *key;   /* of the current entry */
};

/*
 * plan_services.c: a service with its backends. Which of them take new flows here, and with which weight, follows
 * from the split and from whether traffic may leave the node.
 */
struct item *plan_service_item(struct plan_run *w, const struct plan_in *in, const struct dp_service *s, uint32_t vni);
/* The split range that decides for a client of the service's published ports; NULL: none has it. */
const struct ebpf_split_range *plan_range_of(const struct item *svc, const struct ip_addr *client);
/* With whom its tasks may begin a connection; NULL: with everybody, or none of them runs here. */
struct item *plan_policy_item(struct plan_run *w, const struct dp_service *s, const struct dp_network *net);
/* ports.c: what a port leads to on each address; NULL: nothing publishes it. */
struct item *plan_port_item(struct plan_run *w, int protocol, uint32_t published);
/* The service that a port leads to at an address; 0: none. */
uint64_t plan_port_service(const struct ebpf_port *p, const struct ip_addr *at);
/* Where an endpoint is. False: packets cannot be sent there. */
struct plan_place {
	const struct dp_network *net;
	struct ip_addr ip, node;
	bool local;
};
bool plan_place_of(const struct plan_in *in, const struct dp_endpoint *e, struct plan_place *out);
/* Adds text to the problems of the current entry. */
void plan_problem(struct plan_run *w, const char *fmt, ...) MESH_PRINTF(2, 3);

/* 64-bit name of a service on a network for the driver, also from "service/network"; never 0. */
uint64_t plan_service_key(const service_id *s, const network_id *n);
uint64_t plan_text_key(const char *text);
