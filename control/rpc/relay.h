/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: nodes have one session, with the leader. Other managers' streams to nodes pass through the leader, which opens
 *       a stream of its own for each. It forwards credit unchanged, so the reader sets the pace and keeps the deadline.
 */
#pragma once

#include "base/core/map.h"
#include "control/rpc/mux.h"
#include "control/model/wire/peer.h"
#include "control/net/net.h"

struct relay {
	struct mux *mux;
	struct VEC(struct relay_route *) routes;
};

void relay_from_manager(struct relay *r, struct net_conn *from, const struct peer_relay *f);
/* Closes the streams that came over this connection. */
void relay_manager_gone(struct relay *r, const struct net_conn *from);
/* Call it after mux_free, which ends the routes. */
void relay_fini(struct relay *r);
