/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: nodes fetch images and volumes from each other, over a connection of their own with the certificates of the swarm. */
#pragma once

#include "control/meshd/node/meshd.h"
#include "control/model/move.h"
#include "dataplane/dp.h"

#define MESH_NODE_PORT DP_NODE_PORT
struct share *share_new(struct meshd *m);
/* Listens for other nodes. Call it when this node is in a swarm; further calls do nothing. */
void share_start(struct share *s);
/* Listens at the address that this node has now. */
void share_moved(struct share *s);
/* Listens, if the node's address was on no link when it last tried. True: the address has come. */
bool share_retry(struct share *s);
/* Follows which nodes are in the swarm, and where. */
void share_nodes(struct share *s, const struct dp_delta *d);
/* Follows the leader's orders to move volumes (transfer/transfer.h). */
void share_moves(struct share *s, const struct wire_moves *orders);
/* Answers a manager's question whether this node has an image. out borrows. */
void share_describe(const struct share *s, const char *image, struct wire_has *out);
/* Ends all transfers and the listener, before this node's identity goes. Then share_start is possible again. */
void share_stop(struct share *s, void (*cb)(void *arg), void *arg);
/* After share_stop. */
void share_free(struct share *s);
