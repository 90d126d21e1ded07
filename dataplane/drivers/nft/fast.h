/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the table "netdev <mark>_fast", which forwards TCP without the stack: between a task and the tasks of other
 *        nodes, and from those to clients (docs/internals/nft.md). Pure.
 * Owner: a struct fast_table owns its values; all zero is an empty one.
 */
#pragma once

#include "dataplane/drivers/nft/hops.h"
#include "dataplane/netlink/conntrack.h"
#include "dataplane/netlink/fdb.h"
#include "dataplane/nftables/read.h"
#include "dataplane/plan/plan.h"
#include "dataplane/wire/wire.h"

#define FAST_TABLE "%s_fast" /* of the mark */

/* An interface of a task on an overlay. */
struct fast_iface {
	const struct wire_iface *wire;
	uint32_t vni;
};
struct fast_ifaces VEC(struct fast_iface);
bool fast_is_neighbour(const struct wire_iface *w, const struct ip_addr *ip);

enum fast_level {
	FAST_OFF,   /* only counters are left */
	FAST_LEARN, /* rules note the ports of translated connections, and forward nothing */
	FAST_ON
};
struct fast_in {
	enum fast_level level;
	const struct wire *wire; /* for its names */
	uint16_t vxlan_port;
	const struct plan_table *have;
	const struct plan_ops *coming; /* nullable; what the driver's tables are about to get */
	const struct hops *routes;     /* NULL: the stack routes all answers to clients */
	struct fast_ifaces ifaces;
};
struct fast_peer {
	struct fdb_remote remote;
	struct ip_addr ip;
};
struct fast_table {
	struct map objects; /* the commands that make one -> those that delete it; each may refer to earlier ones */
	struct map peers;   /* address -> struct fast_peer */
	size_t ifaces;
};
void fast_build(const struct fast_in *in, const struct fast_table *now, struct fast_table *out);
void fast_table_fini(struct fast_table *t);

/* The transaction from a to b; empty if they are equal. */
void fast_change_text(const struct fast_table *a, const struct fast_table *b, struct buf *out);
/* The transaction that replaces the table with one that has only its counters. now becomes that table. */
void fast_reset_text(const char *mark, const struct nft_found *counters, struct fast_table *now, struct buf *out);
/* Adds to the keys of commands what the rules note of a connection that a task begins. */
void fast_note_text(const char *mark, const struct ct_flow *f, bool translated, struct map *commands);

/* The name of the counter of what a task has sent or received. */
struct fast_name {
	char s[16];
};
struct fast_name fast_counter(const struct ip_addr *task, bool sent);
