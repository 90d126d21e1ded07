/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The node's end of a pipe: a connection to its own API. */
#include "control/rpc/streams/pipe.h"

#include "base/core/mem.h"
#include "control/loop/handle_uv.h"

struct served {
	struct rpc_call *stream; /* NULL once it has ended; buffered bytes still go to the API */
	uv_pipe_t sock;
	uv_connect_t connect;
	uv_shutdown_t shutdown;
	struct buf early; /* bytes that came before the socket was connected */
	unsigned writes;
	bool up, eof;
};
static void on_closed(uv_handle_t *h)
{
	CLEAN_FREE struct served *p = h->data;
	buf_fini(&p->early);
}

/* rc 0: the API closed its socket after the whole answer. */
static void served_close(struct served *p, int rc)
{
	struct mesh_err err = { 0 };
	if (p->stream)
		rpc_end(TAKE(p->stream), rc ? mesh_fail(&err, rc, "the API of the container's node") : 0, &err);
	if (!uv_is_closing((uv_handle_t *)&p->sock))
		uv_close((uv_handle_t *)&p->sock, on_closed);
}

static void on_alloc(uv_handle_t *, size_t, uv_buf_t *b)
{
	static char chunk[PIPE_CHUNK]; /* mux_send copies it */
	*b = uv_buf_init(chunk, sizeof(chunk));
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b)
{
	struct served *p = s->data;
	if (n < 0)
		served_close(p, n == UV_EOF ? 0 : (int)n);
	else if (n && p->stream && !mux_send(p->stream, b->base, (size_t)n, (size_t)n))
		(void)uv_read_stop(s);
}

static void read_on(void *arg)
{
	struct served *p = arg;
	int rc = uv_read_start((uv_stream_t *)&p->sock, on_alloc, on_read);
	if (rc && rc != UV_EALREADY)
		served_close(p, rc);
}

static void on_written(uv_stream_t *s, size_t n, int status)
{
	struct served *p = s->data;
	(void)status; /* after a failed write the API may still send an answer, so only reading ends the stream */
	p->writes--;
	if (p->stream)
		mux_consumed(p->stream, n);
	else if (!p->writes)
		served_close(p, 0);
}

static void on_shutdown(uv_shutdown_t *, int)
{
}

/* n 0: the end of the request's bytes. If a write fails, the socket has ended, and on_read reports it. */
static void served_write(struct served *p, const uint8_t *data, size_t n)
{
	if (!n)
		(void)uv_shutdown(&p->shutdown, (uv_stream_t *)&p->sock, on_shutdown);
	else if (!handle_write(&p->sock, data, n, on_written))
		p->writes++;
}

static void on_connected(uv_connect_t *req, int status)
{
	struct served *p = req->data;
	if (status || uv_is_closing((uv_handle_t *)&p->sock)) {
		served_close(p, status);
		return;
	}
	p->up = true;
	if (p->early.len)
		served_write(p, p->early.data, p->early.len);
	buf_fini(&p->early);
	if (p->eof)
		served_write(p, NULL, 0);
	read_on(p);
}

static bool on_data(void *arg, const uint8_t *data, size_t n)
{
	struct served *p = arg;
	if (!p->up)
		buf_put(&p->early, data, n);
	else if (!p->eof)
		served_write(p, data, n);
	p->eof |= !n;
	return true;
}

/* Writes what is buffered to the API and drops its answer. */
static void cancel(void *arg)
{
	struct served *p = arg;
	p->stream = NULL;
	if (!p->writes && !p->early.len)
		served_close(p, 0);
	else if (p->up)
		read_on(p); /* to see the API's end */
}

void pipe_serve(struct rpc_call *call, uv_loop_t *loop, const char *path)
{
	static const struct rpc_call_ops ops = { on_data, read_on };
	struct served *p = XNEW(struct served);
	(void)uv_pipe_init(loop, &p->sock, 0); /* cannot fail */
	p->sock.data = p->connect.data = p;
	p->stream = call;
	call->ops = &ops;
	rpc_defer(call, cancel, p);
	uv_pipe_connect(&p->connect, &p->sock, path, on_connected);
}
