/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the files of this folder share. */
#pragma once

#include "control/features/volumes/node/copy.h"
#include "control/features/volumes/transfer/transfer.h"

struct transfers {
	struct transfers_env env;
	void (*stopped)(void *arg);
	void *stopped_arg;
	struct wire_moves orders;
	struct VEC(struct sender *) senders;
	struct VEC(struct receiver *) receivers;
	struct VEC(struct last_pass *) last_passes;
	struct map snapshots; /* It maps the id of an order to its last whole struct standby_snapshot. */
};

static inline bool order_is_standby(const struct wire_move *o)
{
	return o->every_ns != 0;
}

/* Ends a stop if no sender or receiver is left; t may be freed then. */
void transfers_check_stopped(struct transfers *t);
/* Returns NULL if no order has this id. */
const struct wire_move *transfers_order(const struct transfers *t, const char *id);
/* Tells the agent which volumes are being moved, and which of them no container may start with. */
void transfers_hold(struct transfers *t);

/* ---- link.c: carries the bytes between a connection and a program ---- */

#define LINK_TICK_MS 1000

struct link {
	struct net_conn *conn;
	struct volume_job *job;
	size_t in_flight; /* These bytes were sent, and the other end's program has not taken them yet. */
	size_t queued;    /* These bytes were received, and this end's program has not taken them yet. */
	size_t taken;     /* This end's program has taken these bytes, and the other end has not been told. */
	unsigned silent_ticks;
};
/* These two implement volume_job_ops.on_data and on_written. */
bool link_send(struct link *l, const uint8_t *p, size_t n);
void link_written(struct link *l, size_t n);
/* Takes NET_DATA or NET_WINDOW. Returns false for any other frame, or if the other end exceeds its window. */
bool link_frame(struct link *l, uint16_t type, const uint8_t *p, size_t n);
/* Tells the other end that this one is alive. Returns false if the other one has been silent for too long. */
bool link_tick(struct link *l);

/* ---- sender_uv.c, receiver_uv.c: start and end what the orders say ---- */

void senders_follow(struct transfers *t);
void receivers_follow(struct transfers *t);
/* These answer the two forms of TRANSFER_CALL. */
void senders_serve(struct transfers *t, struct rpc_call *call);
void receivers_serve(struct transfers *t, struct rpc_call *call);
/* Returns whether this node has completed the order's pass. After a last pass, the copies are volumes then. */
bool receiver_is_done(const struct transfers *t, const struct wire_move *order);

/* ---- last_pass_uv.c ---- */

void last_passes_cancel(struct transfers *t);
