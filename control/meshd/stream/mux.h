/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   multiplexes streams between a manager and a node on the node's session. The manager opens one with NET_CALL, NET_DATA
 *         goes both ways, and NET_END from either end closes it. A manager has one table for all nodes; a node has one
 *         for each session. Pure: frames leave through the table's send function.
 * Credit: each direction may have MUX_CREDIT in flight that the receiver has not consumed (NET_WINDOW). A sender
 *         also pauses while the connection's send queue is full. So a slow stream delays no other. Both ends of a
 *         stream must count the same cost for the same data; data that costs 0 is limited only by the send queue.
 * Owner:  the table owns its streams. A stream is freed by mux_close, or before its on_end is called.
 */
#pragma once

#include "base/buf.h"
#include "control/model/wire.h"

#define MUX_CREDIT (256 * 1024)

struct mux;
struct mux_stream;

enum mux_sent {
	MUX_SENT,
	MUX_FULL,        /* the frame was queued, and the queue is full until mux_drain */
	MUX_UNREACHABLE, /* there is no connection; mux_lost ends the streams that are open */
};
/* node is "" in a node's table. It must not call back into the table. */
typedef enum mux_sent (*mux_send_fn)(void *arg, const char *node, uint16_t type, uint32_t id, const void *p, size_t n);

/* A callback may open and close any stream. All members but on_end are optional. */
struct mux_ops {
	/* False: the sender gets no credit until mux_resume. What is in flight still arrives. */
	bool (*on_data)(void *arg, const uint8_t *p, size_t n);
	/* There is room again after mux_send returned false. */
	void (*on_room)(void *arg);
	/* The other end closed the stream or was lost. code 0: it closed after all its data. */
	void (*on_end)(void *arg, int code, const struct mesh_err *err);
	/* For a relay: gets NET_DATA and NET_WINDOW as they are, and the stream keeps no account of credit. */
	void (*on_frame)(void *arg, uint16_t type, const uint8_t *p, size_t n);
	const char *lost; /* the error's text when the connection is lost */
};

/* ---- the table ---- */

struct mux *mux_new(mux_send_fn send, void *arg);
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

/* ---- a stream ---- */

/* The manager's end. NULL: the node is unreachable. */
struct mux_stream *mux_open(struct mux *t, const char *node, const struct wire_call *call, const struct mux_ops *ops,
                            void *arg);
/* The same for a call that is encoded already. */
struct mux_stream *mux_open_encoded(struct mux *t, const char *node, const void *call, size_t n,
                                    const struct mux_ops *ops, void *arg);
/* The node's end, for the NET_CALL with this number. */
struct mux_stream *mux_accept(struct mux *t, uint32_t id, const struct mux_ops *ops, void *arg);
/* Always sends the frame. False: pause until on_room. */
bool mux_send(struct mux_stream *s, const void *p, size_t n, size_t cost);
/* Sends a frame as it is, for a relay. */
void mux_forward(struct mux_stream *s, uint16_t type, const void *p, size_t n);
/* Gives credit back for data that has left this end's buffers. */
void mux_consumed(struct mux_stream *s, size_t cost);
void mux_resume(struct mux_stream *s);
/* Sends NET_END and frees s; on_end is not called. code 0: all data was sent, else err (nullable) says what failed. */
void mux_close(struct mux_stream *s, int code, const struct mesh_err *err);

/* Appends the body of a NET_END. */
void mux_end_encode(int code, const struct mesh_err *err, struct buf *out);
