/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   multiplexes calls (call.h) on connections. A manager has one table for its calls to all nodes; a node has one
 *         for each connection on which it answers. Frames leave through the table's send function.
 * Credit: each direction may have MUX_CREDIT in flight that the receiver has not consumed (NET_WINDOW). A sender
 *         also pauses while the connection's send queue is full. So a slow stream delays no other. Both ends of a
 *         stream must count the same cost for the same data; data that costs 0 is limited only by the send queue.
 */
#pragma once

#include "control/rpc/call.h"

#define MUX_CREDIT (256 * 1024)

struct mux;

enum mux_sent {
	MUX_SENT,
	MUX_FULL,        /* the frame was queued, and the queue is full until mux_drain */
	MUX_UNREACHABLE, /* there is no connection; mux_lost ends the streams that are open */
};
/* node is "" in a node's table. It must not call back into the table. */
typedef enum mux_sent (*mux_send_fn)(void *arg, const char *node, uint16_t type, uint32_t id, const void *p, size_t n);

/* ---- the table ---- */

struct mux *mux_new(uv_loop_t *loop, mux_send_fn send, void *arg);
/* The send function of a table for one connection, which is its arg. */
enum mux_sent mux_send_conn(void *conn, const char *node, uint16_t type, uint32_t id, const void *p, size_t n);
/* Ends all streams with MESH_E_CLOSED and the text why, or with their own text for NULL. Sends nothing. */
void mux_free(struct mux *t, const char *why);
/* Takes a stream number, for a call that needs no stream. */
uint32_t mux_next_id(struct mux *t);
/* Handles NET_DATA, NET_WINDOW or NET_END. False: it is another type, or no such stream to this node is open. */
bool mux_frame(struct mux *t, const char *node, uint16_t type, uint32_t id, const uint8_t *p, size_t n);
/* The send queue to the node has room again; NULL: to all nodes. */
void mux_drain(struct mux *t, const char *node);
/* Ends the streams to the node with MESH_E_CLOSED; NULL: to all nodes. Sends nothing. */
void mux_lost(struct mux *t, const char *node);

/* ---- a stream; only for control/rpc ---- */

/* The manager's end. NULL: the node is unreachable. */
struct rpc_call *mux_open(struct mux *t, const char *node, const struct wire_call *call, uint64_t timeout_ms,
                          const struct rpc_call_ops *ops, void *arg);
/* The same for a call that is encoded already. */
struct rpc_call *mux_open_encoded(struct mux *t, const char *node, const void *call, size_t n, uint64_t timeout_ms,
                                  const struct rpc_call_ops *ops, void *arg);
/* The node's end, for the NET_CALL with this number. */
struct rpc_call *mux_accept(struct mux *t, uint32_t id);
/* Always sends the frame. False: pause until on_room. */
bool mux_send(struct rpc_call *s, const void *p, size_t n, size_t cost);
/* Sends a frame as it is, for a relay. */
void mux_forward(struct rpc_call *s, uint16_t type, const void *p, size_t n);
/* Gives credit back for data that has left this end's buffers. */
void mux_consumed(struct rpc_call *s, size_t cost);
void mux_resume(struct rpc_call *s);

/* Appends the body of a NET_END. */
void mux_end_encode(int code, const struct mesh_err *err, struct buf *out);
/* Reads it into err, and returns its code. */
int mux_end_decode(const uint8_t *p, size_t n, struct mesh_err *err);
