/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  when a node gets a new WireGuard key, and how none of its packets is lost by that (docs/internals/encryption.md). Pure.
 * Steps: the nodes take each of them together. They send by a second device while the first one gets its new key.
 *        Whether two nodes can exchange packets by a device is not believed but tried: they have agreed on a session.
 * Turns: once around is a turn, and turns have numbers. So what a node said in an earlier one is not taken for news.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/core/map.h"
#include "dataplane/state/state.h"

/* A turn, and a step in it. At rest: the last turn that is over. */
struct rekey_at {
	uint32_t turn;
	enum rekey_step step;
};

/* Another node. */
struct rekey_peer {
	struct rekey_at at; /* as it last said */
	bool agreed[2];     /* it has answered by the first or second device within the last minutes */
};
struct rekey_peers VEC(struct rekey_peer);

struct rekey {
	struct rekey_at at;
	int64_t since; /* when this node took that step; seconds since 1970 */
	int64_t made;  /* when the first device got its key */
};

/* Is a key of that age renewed? Nodes do not begin at the same time: salt is of the node. lifetime 0: never. */
bool rekey_due(const struct rekey *r, int64_t lifetime, uint64_t salt, int64_t now);
/* Where to go now; r->at: nowhere. */
struct rekey_at rekey_next(const struct rekey *r, bool due, const struct rekey_peers *peers, int64_t now);
/* Does a node at this step send by the second device? */
static inline bool rekey_by_second(enum rekey_step s)
{
	return s == REKEY_AWAY || s == REKEY_DONE;
}
/* Does a node at this step need the others to have a second device? */
static inline bool rekey_leads(enum rekey_step s)
{
	return s == REKEY_READY || rekey_by_second(s);
}
