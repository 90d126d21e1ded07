/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the server's side of WebSocket (RFC 6455) without extensions: the handshake's key and the frames. Pure. */
#pragma once

#include "base/core/buf.h"

enum ws_op { WS_CONTINUE, WS_TEXT, WS_BINARY, WS_CLOSE = 8, WS_PING, WS_PONG };
#define WS_HEAD_MAX 14
#define WS_CONTROL_MAX 125

/* Sec-WebSocket-Accept for the client's Sec-WebSocket-Key. */
void ws_accept(const char *key, char out[29]);
/* Appends one whole frame. */
void ws_frame(struct buf *out, enum ws_op op, const void *p, size_t n);

struct ws_reader {
	uint8_t head[WS_HEAD_MAX], control[WS_CONTROL_MAX];
	size_t have;     /* bytes read of head, or of control once the head is complete */
	size_t need;     /* length of the head, as far as it is known */
	uint64_t left;   /* payload bytes still to come */
	unsigned masked; /* payload bytes read so far, modulo 4 */
	bool in_payload;
};
/*
 * Reads what the client sent. Appends data to in, and answers to its pings and its close to reply. Returns 0; 1 when
 * the client has closed; MESH_E_PROTOCOL.
 */
[[nodiscard]] int ws_feed(struct ws_reader *w, const uint8_t *p, size_t n, struct buf *in, struct buf *reply,
                          struct mesh_err *err);
