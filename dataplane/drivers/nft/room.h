/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   keeps room for other services when some fill the maps of flows, or conntrack (docs/internals/nft.md). Older kernels
 *         do not tell how full a map is, so rules also count what it has refused.
 * Thread: the data plane's.
 */
#pragma once

#include "dataplane/drivers/nft/busy.h"
#include "dataplane/drivers/nft/orphans.h"

#define ROOM_MAPS 3

struct room_map {
	uint64_t refusals[2]; /* the counter in table ip and in table ip6 */
	int64_t full_until;   /* 0: it has not been nearly full of late */
	uint64_t used;        /* the elements in the fuller table, or the size if the kernel does not tell them */
	struct busy busy;
};
/* All zero is a new one. */
struct room {
	struct room_map maps[ROOM_MAPS];
	struct busy conntrack;
	struct ip_addrs busy;      /* of all maps */
	struct orphans orphans[2]; /* of table ip and of table ip6 */
	bool has_counted;
};
void room_fini(struct room *r);

struct room_tables {
	bool six;                        /* there is a table ip6 */
	const struct rules *in_force[2]; /* of table ip and of table ip6; NULL: they may lack tasks */
};
/* Call it once a second. Returns whether r->busy or r->conntrack.tasks has changed. */
bool room_check(struct room *r, struct node *node, const struct room_tables *tables, int64_t now);
/* Appends conntrack, and the maps that have been nearly full of late. */
void room_fills(const struct room *r, const struct node *node, struct dp_fills *out);
