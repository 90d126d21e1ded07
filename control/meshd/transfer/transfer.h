/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the nodes' side of moves of volumes (control/model/move.h). For each volume of a pass, the receiving node opens a
 *        connection to the sending one, at the port for images (worker/share.h):
 *
 *   receiver -> sender   NET_CALL "volume", with the move's id and the volume; since = the pass
 *   sender -> receiver   NET_CALL, the volume's struct agent_volume
 *   both ways            NET_DATA between the two mesh-volume programs; NET_WINDOW for bytes that a program has taken
 *   sender -> receiver   NET_END
 *
 * Trust: a node sends a volume only while the leader's order names that volume, that pass, and the caller as receiver.
 */
#pragma once

#include "control/meshd/node/meshd.h"
#include "control/model/move.h"

#define TRANSFER_CALL "volume"

struct transfers;
struct transfer_ops {
	/* Opens a connection to another node, as net_connect. */
	int (*connect)(void *arg, const char *node, const struct net_conn_ops *ops, void *conn_arg,
	               struct net_conn **out, struct mesh_err *err);
	/* The node's hostname, for messages. */
	const char *(*name)(void *arg, const char *node);
	void (*report)(void *arg, const struct wire_moved *r);
	/* transfers_busy may have become false. */
	void (*on_idle)(void *arg);
};
struct transfers *transfers_new(struct meshd *m, const struct transfer_ops *ops, void *arg);
/* Takes the leader's whole list of orders. */
void transfers_follow(struct transfers *t, const struct wire_moves *orders);
/* Ends all passes. keep: what they have received stays on the disk, for the next daemon. */
void transfers_stop(struct transfers *t, bool keep);
bool transfers_busy(const struct transfers *t);
/* After transfers_stop, when it is not busy. */
void transfers_free(struct transfers *t);

/* ---- the sending end, on a connection that the caller owns ---- */

struct sender;
/* NULL: it has refused the call with NET_END. */
struct sender *sender_open(struct transfers *t, struct net_conn *c, const struct wire_call *call);
void sender_frame(struct sender *s, uint16_t type, const uint8_t *p, size_t n);
/* The connection has closed. */
void sender_close(struct sender *s);
