/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what both ends of a stream between a manager and a node share: maps by number, flow control, the last frame. */
#ifndef CONTROL_MESHD_MANAGER_STREAMS_H
#define CONTROL_MESHD_MANAGER_STREAMS_H

#include "base/buf.h"
#include "base/map.h"

#define STREAM_CREDIT (256 * 1024) /* bytes in flight, in each direction */

/* A map from stream numbers. */
void *stream_get(const struct map *m, uint32_t stream);
void stream_put(struct map *m, uint32_t stream, void *value);
void stream_del(struct map *m, uint32_t stream);

/* NET_WINDOW: the number of bytes consumed since the last one. */
void stream_window_encode(size_t n, struct buf *out);
uint32_t stream_window_decode(const uint8_t *p, size_t n);

/* NET_END: code 0 after all data, else text says what went wrong. */
void stream_end_encode(int code, const char *text, struct buf *out);

#endif
