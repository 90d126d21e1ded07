/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   one end of a forwarded connection: turns what its socket receives into frames, and the other end's frames
 *         into writes. meshctl has one end, the container's node the other. Nothing blocks.
 * Format: the frames of exec: the kind, three zeroes, the length in big endian, then RELAY_PAYLOAD_MAX bytes at most.
 *         A half-close is a frame, because TLS and ssh do not carry it in both directions.
 * Memory: one frame and one read, if the caller adds nothing to `in` while `blocked` is set.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/err.h"

#define RELAY_PAYLOAD_MAX 65536

enum relay_kind {
	RELAY_DATA = 1, /* bytes of a stream, or one datagram */
	RELAY_FIN,      /* no more data follows */
	RELAY_END,      /* the last frame of a node: empty, or the text of an error */
};

struct relay {
	int fd; /* the caller's */
	bool datagrams;
	struct buf in;   /* frames that the socket has not taken; the caller frees it */
	size_t written;  /* of the first one's payload */
	int write_error; /* -errno; it is reported after all that the socket has received */
	bool blocked;    /* a frame waits until the socket is writable */
	bool fin_in, fin_out;
	bool ended; /* an empty RELAY_END has come */
};

/* Appends a frame to out. */
void relay_frame(struct buf *out, enum relay_kind kind, const void *p, size_t n);
/* Gives the socket the frames of r->in until it blocks. MESH_E_PROTOCOL, -errno, or MESH_E_CLOSED with the other end's error. */
[[nodiscard]] int relay_write(struct relay *r, struct mesh_err *err);
/* Reads from the socket once, and appends a frame to out if something came. -errno. */
[[nodiscard]] int relay_read(struct relay *r, struct buf *out, struct mesh_err *err);
/* Closes a socket with a reset, so that its peer does not take a part of the stream for the whole. */
void relay_reset(int fd);
