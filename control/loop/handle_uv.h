/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what many users of libuv's handles need. */
#pragma once

#include <uv.h>

#include "base/core/err.h"

/* Closes a handle, and then frees owner, the allocation that has it. */
void handle_close_free(void *handle, void *owner);
/* A uv_alloc_cb with one buffer for the process, which has one loop: each read must be consumed before the next. */
void handle_read_buffer(uv_handle_t *h, size_t hint, uv_buf_t *out);

typedef void (*handle_written)(uv_stream_t *s, size_t n, int status);
/* Queues a copy of the bytes. After an error of libuv no callback comes. */
[[nodiscard]] int handle_write(void *stream, const void *p, size_t n, handle_written cb);
/* The same, but only for what cannot be written at once. If that is nothing, no callback comes. */
int handle_write_rest(void *stream, const void *p, size_t n, handle_written cb);
