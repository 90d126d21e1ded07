/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the frames of net.h as bytes: writes headers, and splits a byte stream into frames. Pure.
 * Owner:  struct frame_rd owns its buffer (frame_rd_fini).
 * Errors: MESH_E_PROTOCOL for a length above the limit; the stream cannot be continued after it.
 * Memory: grows with the bytes received, not with the length a header claims, and shrinks after a large frame.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/err.h"

#define FRAME_HEADER_BYTES 12

struct frame {
	uint16_t type, flags;
	uint32_t stream;
	const uint8_t *p; /* borrowed until the next call on the reader */
	size_t n;
};
struct frame_rd {
	struct buf buf;
	size_t off;   /* consumed bytes at the front */
	size_t limit; /* largest body accepted */
};

void frame_put(struct buf *out, uint16_t type, uint32_t stream, const void *p, size_t n);

/* Frames to be sent, in two queues: urgent ones are sent before bulk ones, but never inside a bulk frame. */
enum frame_lane { FRAME_URGENT, FRAME_BULK, FRAME_LANES };
struct frame_wr {
	struct buf lane[FRAME_LANES];
	size_t off[FRAME_LANES]; /* consumed bytes at the front */
	size_t left;             /* unsent rest of the bulk frame that has begun */
	bool keeps;              /* an empty buffer is not freed */
};
void frame_wr_put(struct frame_wr *w, enum frame_lane lane, uint16_t type, uint32_t stream, const void *p, size_t n);
void frame_wr_fini(struct frame_wr *w);
size_t frame_wr_queued(const struct frame_wr *w);
/* The next bytes to send, at most max; borrowed until the next call. 0: there are none. */
size_t frame_wr_next(struct frame_wr *w, size_t max, const uint8_t **p);

void frame_rd_init(struct frame_rd *r, size_t limit);
void frame_rd_fini(struct frame_rd *r);
/* Returns room for n bytes; frame_rd_commit then says how many were received. */
uint8_t *frame_rd_reserve(struct frame_rd *r, size_t n);
void frame_rd_commit(struct frame_rd *r, size_t n);
/* 1: *out is the next frame. 0: more bytes are needed. MESH_E_PROTOCOL: bad framing. */
[[nodiscard]] int frame_rd_next(struct frame_rd *r, struct frame *out, struct mesh_err *err);
/* Is a frame begun but not complete? */
bool frame_rd_partial(const struct frame_rd *r);
