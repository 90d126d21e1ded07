/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the newest desired state: objects by key, kept current by deltas. Pure.
 * Owner:  the objects in the maps. desired_apply moves them out of the delta.
 * Entries: of the driver's tables, each with the objects it is made from, so that a change is planned from the entries
 *         it touches and not from everything. Keys are text:
 *           "e NETWORK ADDRESS"   endpoints at an address
 *           "s SERVICE/NETWORK"   endpoints of a service on a network (and that service, in services)
 *           "f ADDRESS"           former addresses
 *           "v ADDRESS"           services with that virtual address
 *           "p PROTOCOL PORT"     services that publish it; numbers as in dp_port
 *           "t SERVICE/NETWORK"   services whose split names it; no entry, but theirs depend on it
 */
#pragma once

#include "dataplane/state/hset.h"
#include "base/core/map.h"
#include "dataplane/state/bans.h"
#include "dataplane/state/gateway.h"

struct desired_entry {
	size_t n;
	const void *by[]; /* oldest first; borrowed from the maps below */
};

struct desired {
	uint64_t version;
	node_id self;
	bool whole;            /* a snapshot has come */
	struct map nodes;      /* node id -> struct dp_node */
	struct map networks;   /* network id -> struct dp_network */
	struct map services;   /* "service/network" -> struct dp_service */
	struct map formers;    /* "task/network" -> struct dp_former */
	struct map addresses;  /* id -> struct dp_address */
	struct map bandwidths; /* service id -> struct dp_bandwidth */
	struct map members;    /* "id/network" -> struct dp_member */
	struct map gateways;   /* id -> struct dp_gateway; one at most */
	struct map dns;        /* id -> struct dp_dns; one at most */
	struct map left;       /* keys of services that stay only for the policy of their last tasks here */
	struct bans bans;
	struct map by_network; /* network id -> struct desired_net, which owns its endpoints */
	struct map entries;    /* key -> struct desired_entry; none is empty */
	struct map dirty;      /* keys of entries to plan again; the caller clears it */
	bool all_dirty;        /* a node or network changed, on which any entry may depend; the caller clears it */
	bool secret_dirty;     /* an encrypted service came or went, or a node has another key; the caller clears it */
	bool addresses_dirty;  /* an address of the cluster changed; the caller clears it */
	bool gateway_dirty;    /* the gateway or a network changed; the caller clears it */
	bool dns_dirty;        /* a record or a forwarded domain changed; the caller clears it */
	struct map dirty_nets; /* ids of networks whose names may have changed; the caller clears it */
};

/* What is on a network; in no order. */
struct desired_net {
	struct hset services;  /* of struct dp_service, by id */
	struct hset endpoints; /* of struct dp_endpoint, by task */
};

#define DESIRED_KEY_MAX (2 * (MESH_ID_LEN + 1) + 64)

/* Does e run on this node? */
static inline bool desired_is_here(const struct desired *d, const struct dp_endpoint *e)
{
	return ID_EMPTY(e->node) || ID_EQ(e->node, d->self);
}
/* Has the service a task on this node, on its network? */
bool desired_runs_here(const struct desired *d, const struct dp_service *s);
void desired_fini(struct desired *d);
/* NULL: the task has none on this network. */
const struct dp_endpoint *desired_endpoint(const struct desired *d, const char *task, const char *network);
/* Visits all endpoints, in no order. break does not end it. */
#define DESIRED_EACH_ENDPOINT(d, e)                                                                                    \
	MAP_FOREACH(&(d)->by_network, e##_net)                                                                         \
		HSET_FOREACH(&((const struct desired_net *)e##_net->value)->endpoints, const struct dp_endpoint, e)
/* NULL: no object belongs to it. */
const struct desired_entry *desired_entry(const struct desired *d, const char *key);
/* Marks an entry dirty because something outside the desired state changed. */
void desired_touch_endpoint(struct desired *d, const network_id *n, const struct ip_addr *ip);
void desired_touch_port(struct desired *d, int protocol, uint32_t published);
/* Marks the entries of the task's endpoint on n dirty, if it has one. */
void desired_touch_task(struct desired *d, const task_id *task, const network_id *n);
/* Marks the entries of all endpoints on these nodes (ids) dirty, and the names of their networks. */
void desired_touch_nodes(struct desired *d, const struct map *nodes);
/* Takes delta. A change without its object is ignored. */
void desired_apply(struct desired *d, struct dp_delta *delta);
/* The whole state as one snapshot, to be freed with dp_delta_free: what the node knows while it has no manager. */
struct dp_delta *desired_snapshot(const struct desired *d);
/* Gives the encoding of that snapshot to put, piece by piece, without making it. */
void desired_encode(const struct desired *d, void (*put)(void *arg, const struct buf *piece), void *arg);
/* Has the task an endpoint on this node? */
bool desired_has_here(const struct desired *d, const char *task);
