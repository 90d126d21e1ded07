/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the nodes' side of moves and standbys (control/model/volumes/move.h). For each volume of a pass, the receiving node opens a
 *        connection to the sending one, at the node port:
 *
 *   receiver -> sender   NET_CALL "volume", with the move's id and the volume; since = the pass
 *   sender -> receiver   NET_CALL, the volume's struct agent_volume
 *   both ways            NET_DATA between the two mesh-volume programs; NET_WINDOW for bytes that a program has taken
 *   sender -> receiver   NET_END
 *
 * Standbys: the first call of a pass makes the sender take a snapshot of all volumes of the order. The other calls name that
 *        snapshot: until = the taken_at of the first answer.
 *        The sender stamps the pass on its disk before NET_END.
 *        The sender may ask for a pass out of turn, by a call with the id alone. NET_END tells how that has ended.
 * Trust: a node sends a volume only while the leader's order names that volume, that pass, and the caller as receiver.
 */
#pragma once

#include "control/agent/agent.h"
#include "control/features/volumes/node/fence.h"
#include "control/model/volumes/move.h"
#include "control/rpc/leader.h"
#include "control/rpc/port.h"

#define TRANSFER_CALL "volume"

struct transfers_env {
	uv_loop_t *loop;
	struct agent *agent;
	struct rpc_leader *leader;
	struct rpc_port *port;
	struct inventory *const *inventory; /* The inventory changes with the session. */
	struct fence *fence;
};
struct transfers *transfers_new(const struct transfers_env *env);
/* Answers TRANSFER_CALL. */
void transfers_serve(struct transfers *t, struct rpc_call *call);
/* Takes the leader's whole list of orders. */
void transfers_follow(struct transfers *t, const struct wire_moves *orders);
/* Refreshes the standbys of this node's volumes once more. Call it at a shutdown, when the tasks have ended. */
void transfers_last_passes_begin(struct transfers *t);
bool transfers_last_passes_run(const struct transfers *t);
/* Ends all passes. With keep, what they have received stays on the disk, for the next daemon. */
void transfers_stop(struct transfers *t, bool keep, void (*cb)(void *arg), void *arg);
/* Call it after transfers_stop has called back. */
void transfers_free(struct transfers *t);
