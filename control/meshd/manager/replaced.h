/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a manager that was away while the swarm went on without it, from another one's copy. */
#pragma once

#include "control/meshd/node/meshd.h"
#include "control/model/wire/peer.h"

/* Puts the epochs that this manager knows into its first message. Borrowed. */
void replaced_fill_hello(const struct manager *mgr, struct peer_hello *h);
/*
 * Another manager said hello. True: it is of another epoch of the swarm and not one of our managers. When ours is the former one, this
 * node becomes a worker of the other's swarm, soon.
 */
bool replaced_by(struct manager *mgr, const struct net_peer *peer, const struct peer_hello *h);
