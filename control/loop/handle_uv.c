/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/loop/handle_uv.h"

#include "base/core/mem.h"

struct write {
	uv_write_t req;
	handle_written cb;
	size_t n;
	char data[];
};

static void on_closed(uv_handle_t *h)
{
	free(h->data);
}

void handle_close_free(void *handle, void *owner)
{
	((uv_handle_t *)handle)->data = owner;
	uv_close(handle, on_closed);
}

void handle_read_buffer(uv_handle_t *, size_t, uv_buf_t *out)
{
	static char block[64 << 10]; /* a thread-local one would be resident in every thread */
	*out = uv_buf_init(block, sizeof(block));
}

static void on_written(uv_write_t *req, int status)
{
	CLEAN_FREE struct write *w = CONTAINER_OF(req, struct write, req);
	w->cb(req->handle, w->n, status);
}

int handle_write(void *stream, const void *p, size_t n, handle_written cb)
{
	struct write *w = xrealloc(NULL, sizeof(*w) + n);
	*w = (struct write){ .cb = cb, .n = n };
	uv_buf_t b = uv_buf_init(memcpy(w->data, p, n), (unsigned)n);
	int rc = uv_write(&w->req, stream, &b, 1, on_written);
	if (rc)
		free(w);
	return rc;
}

int handle_write_rest(void *stream, const void *p, size_t n, handle_written cb)
{
	uv_buf_t b = uv_buf_init((char *)(uintptr_t)p, (unsigned)n);
	int sent = n ? uv_try_write(stream, &b, 1) : 0;
	size_t done = sent > 0 ? (size_t)sent : 0;
	return done == n ? 0 : handle_write(stream, b.base + done, n - done, cb);
}
