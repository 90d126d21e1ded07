/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * They carry clients' requests about containers elsewhere. NET_DATA goes both ways, an empty frame is the end of one
 * direction; NET_END closes both. Flow control: each direction has at most STREAM_CREDIT bytes in flight that the
 * other end has not consumed (NET_WINDOW), and pauses while the session's send queue is full. So a slow stream
 * delays no other.
 */
#include "base/mem.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/pipe.h"
#include "control/meshd/manager/streams.h"

#define CHUNK (32 * 1024)

/* ---- the manager's end ---- */

struct api_pipe {
	struct manager *mgr;
	node_id node;
	uint32_t stream;
	const struct api_pipe_ops *ops;
	void *arg;
	int64_t credit;
	size_t taken; /* bytes consumed since the last NET_WINDOW */
	bool held;    /* the reader is full, until pipe_resume */
	bool waits;   /* pipe_write returned false; on_room will follow */
};

static void pipe_free(struct api_pipe *p)
{
	stream_del(manager_pipes(p->mgr), p->stream);
	free(p);
}

static void pipe_end(struct api_pipe *p, int code, const struct mesh_err *err)
{
	const struct api_pipe_ops *ops = p->ops;
	void *arg = p->arg;
	pipe_free(p);
	ops->on_end(arg, code, err);
}

struct api_pipe *pipe_open(struct manager *mgr, const char *node, const struct api_pipe_ops *ops, void *arg)
{
	struct wire_call call = { .what = (char *)(uintptr_t) "api" };
	struct api_pipe *p = XNEW(struct api_pipe);
	struct buf b = { 0 };
	*p = (struct api_pipe){ .mgr = mgr, .ops = ops, .arg = arg, .credit = STREAM_CREDIT };
	mesh_id_set(p->node.s, node);
	p->stream = manager_new_stream(mgr);
	stream_put(manager_pipes(mgr), p->stream, p);
	sch_encode(&wire_call_schema, &call, &b);
	bool there = manager_send(mgr, node, NET_CALL, p->stream, &b);
	buf_fini(&b);
	if (there)
		return p;
	pipe_free(p);
	return NULL;
}

bool pipe_write(struct api_pipe *p, const void *data, size_t n)
{
	const uint8_t *at = data;
	do {
		size_t take = n < CHUNK ? n : CHUNK;
		struct buf b = { .data = (uint8_t *)(uintptr_t)at, .len = take };
		(void)manager_send(p->mgr, p->node.s, NET_DATA, p->stream, &b); /* see pipes_node_gone */
		p->credit -= (int64_t)take;
		at += take;
		n -= take;
	} while (n);
	p->waits = p->credit <= 0 || manager_full(p->mgr, p->node.s);
	return !p->waits;
}

static void tell_taken(struct api_pipe *p)
{
	struct buf b = { 0 };
	stream_window_encode(p->taken, &b);
	(void)manager_send(p->mgr, p->node.s, NET_WINDOW, p->stream, &b);
	buf_fini(&b);
	p->taken = 0;
}

void pipe_resume(struct api_pipe *p)
{
	p->held = false;
	if (p->taken)
		tell_taken(p);
}

void pipe_close(struct api_pipe *p)
{
	struct buf none = { 0 };
	(void)manager_send(p->mgr, p->node.s, NET_END, p->stream, &none);
	pipe_free(p);
}

static void write_on(struct api_pipe *p)
{
	if (!p->waits || p->credit <= 0 || manager_full(p->mgr, p->node.s))
		return;
	p->waits = false;
	p->ops->on_room(p->arg);
}

static void on_end_frame(struct api_pipe *p, const uint8_t *data, size_t n)
{
	struct wire_end end = { 0 };
	struct mesh_err err = { 0 };
	int code = sch_decode(&wire_end_schema, &end, data, n) ? MESH_E_PROTOCOL : wire_code(end.code);
	if (code)
		(void)mesh_fail(&err, code, "%s", end.text && *end.text ? end.text : mesh_code_text(code));
	sch_clear(&wire_end_schema, &end);
	pipe_end(p, code, &err);
}

bool pipe_frame(struct manager *mgr, const char *node, uint16_t type, uint32_t stream, const uint8_t *data, size_t n)
{
	struct api_pipe *p = stream_get(manager_pipes(mgr), stream);
	if (!p || !streq(p->node.s, node))
		return false;
	if (type == NET_WINDOW) {
		p->credit += stream_window_decode(data, n);
		write_on(p);
	} else if (type == NET_END) {
		on_end_frame(p, data, n);
	} else {
		p->taken += n;
		bool room = p->ops->on_data(p->arg, data, n);
		if (stream_get(manager_pipes(mgr), stream) != p)
			return true; /* on_data closed the pipe */
		p->held = p->held || !room;
		if (!p->held && p->taken >= STREAM_CREDIT / 2)
			tell_taken(p);
	}
	return true;
}

void pipes_drain(struct manager *mgr, const char *node)
{
	struct VEC(uint32_t) all = { 0 }; /* on_room may close pipes, which changes the map */
	MAP_FOREACH(manager_pipes(mgr), e) {
		const struct api_pipe *p = e->value;
		if (streq(p->node.s, node) && p->waits)
			vec_push(&all, p->stream);
	}
	for (size_t i = 0; i < all.len; i++) {
		struct api_pipe *p = stream_get(manager_pipes(mgr), all.data[i]);
		if (p)
			write_on(p);
	}
	vec_fini(&all);
}

static struct api_pipe *one_of(struct manager *mgr, const char *node)
{
	MAP_FOREACH(manager_pipes(mgr), e)
		if (!node || streq(((struct api_pipe *)e->value)->node.s, node))
			return e->value;
	return NULL;
}

void pipes_node_gone(struct manager *mgr, const char *node)
{
	struct mesh_err err = { 0 };
	(void)mesh_fail(&err, MESH_E_CLOSED,
	                node ? "the connection to the container's node was lost" : "this node is no manager any more");
	for (struct api_pipe *p; (p = one_of(mgr, node));)
		pipe_end(p, err.code, &err);
}

/* ---- the node's end ---- */

struct served_pipe {
	struct pipes *all;
	uint32_t stream;
	uv_pipe_t sock;
	uv_connect_t connect;
	uv_shutdown_t shutdown;
	struct buf early; /* bytes that came before the socket was connected */
	int64_t credit;
	size_t taken;
	unsigned writes;
	bool up, eof, closing, paused;
	bool ending; /* closed by the manager; buffered bytes still go to the API */
};
struct pipes {
	struct net_conn *conn; /* NULL once the connection has ended */
	const char *path;
	uv_loop_t *loop;
	struct map open; /* stream -> struct served_pipe */
	size_t alive;
	bool full;
};
struct served_write {
	uv_write_t req;
	struct served_pipe *p;
	size_t n;
	uint8_t data[];
};

static void pipes_gone(struct pipes *all)
{
	if (all->conn || all->alive)
		return;
	map_fini(&all->open);
	free(all);
}

static void on_served_closed(uv_handle_t *h)
{
	struct served_pipe *p = h->data;
	struct pipes *all = p->all;
	buf_fini(&p->early);
	free(p);
	all->alive--;
	pipes_gone(all);
}

static void on_alloc(uv_handle_t *h, size_t hint, uv_buf_t *b);
static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b);

static void served_close(struct served_pipe *p)
{
	if (p->closing)
		return;
	p->closing = true;
	stream_del(&p->all->open, p->stream);
	uv_close((uv_handle_t *)&p->sock, on_served_closed);
}

/* The manager closed the stream: writes what is buffered to the API and drops its answer. */
static void served_finish(struct served_pipe *p)
{
	stream_del(&p->all->open, p->stream);
	p->ending = true;
	if (!p->writes && !p->early.len)
		served_close(p);
	else if (p->up && p->paused)
		(void)uv_read_start((uv_stream_t *)&p->sock, on_alloc, on_read); /* to see the API's end */
}

/* Ends the stream; rc 0: the API closed its socket after the whole answer. */
static void served_end(struct served_pipe *p, int rc)
{
	struct mesh_err err = { 0 };
	struct buf b = { 0 };
	if (p->closing)
		return;
	if (rc)
		(void)mesh_fail(&err, rc, "the API of the container's node");
	stream_end_encode(rc, rc ? err.msg : NULL, &b);
	if (p->all->conn && !p->ending)
		(void)net_send(p->all->conn, NET_END, p->stream, b.data, b.len);
	buf_fini(&b);
	served_close(p);
}

static void on_alloc(uv_handle_t *h, size_t hint, uv_buf_t *b)
{
	static char chunk[CHUNK]; /* net_send copies it */
	(void)h;
	(void)hint;
	*b = uv_buf_init(chunk, sizeof(chunk));
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b)
{
	struct served_pipe *p = s->data;
	if (n < 0) {
		served_end(p, n == UV_EOF ? 0 : (int)n);
		return;
	}
	if (!n || p->ending)
		return;
	p->all->full = !net_send(p->all->conn, NET_DATA, p->stream, b->base, (size_t)n);
	p->credit -= n;
	p->paused = p->all->full || p->credit <= 0;
	if (p->paused)
		(void)uv_read_stop(s);
}

static void read_on(struct served_pipe *p)
{
	if (p->closing || !p->up || !p->paused || p->all->full || p->credit <= 0)
		return;
	p->paused = false;
	int rc = uv_read_start((uv_stream_t *)&p->sock, on_alloc, on_read);
	if (rc)
		served_end(p, rc);
}

static void on_written(uv_write_t *req, int status)
{
	struct served_write *w = CONTAINER_OF(req, struct served_write, req);
	struct served_pipe *p = w->p;
	size_t n = w->n;
	free(w);
	p->writes--;
	if (p->closing)
		return;
	/* After a failed write the API may still send an answer, so only reading ends the stream. */
	(void)status;
	if (p->ending) {
		if (!p->writes)
			served_close(p);
		return;
	}
	p->taken += n;
	if (p->taken < STREAM_CREDIT / 4 || !p->all->conn)
		return;
	struct buf b = { 0 };
	stream_window_encode(p->taken, &b);
	(void)net_send(p->all->conn, NET_WINDOW, p->stream, b.data, b.len);
	buf_fini(&b);
	p->taken = 0;
}

static void on_shutdown(uv_shutdown_t *req, int status)
{
	(void)req;
	(void)status;
}

static void served_write(struct served_pipe *p, const uint8_t *data, size_t n)
{
	if (!n) {
		p->eof = true;
		/* If this fails, the socket has ended, and on_read reports it. */
		(void)uv_shutdown(&p->shutdown, (uv_stream_t *)&p->sock, on_shutdown);
		return;
	}
	struct served_write *w = xcalloc(1, sizeof(*w) + n);
	w->p = p;
	w->n = n;
	memcpy(w->data, data, n);
	uv_buf_t b = uv_buf_init((char *)w->data, (unsigned)n);
	p->writes++;
	if (uv_write(&w->req, (uv_stream_t *)&p->sock, &b, 1, on_written)) {
		p->writes--;
		free(w);
	}
}

static void on_connected(uv_connect_t *req, int status)
{
	struct served_pipe *p = req->data;
	if (p->closing)
		return;
	if (status) {
		served_end(p, status);
		return;
	}
	p->up = p->paused = true;
	if (p->early.len)
		served_write(p, p->early.data, p->early.len);
	buf_fini(&p->early);
	if (p->eof)
		served_write(p, NULL, 0);
	read_on(p);
}

struct pipes *pipes_new(uv_loop_t *loop, struct net_conn *c, const char *api_path)
{
	struct pipes *all = XNEW(struct pipes);
	*all = (struct pipes){ .conn = c, .path = api_path, .loop = loop };
	return all;
}

void pipes_call(struct pipes *all, uint32_t stream)
{
	struct served_pipe *p = XNEW(struct served_pipe);
	*p = (struct served_pipe){ .all = all, .stream = stream, .credit = STREAM_CREDIT };
	(void)uv_pipe_init(all->loop, &p->sock, 0); /* cannot fail */
	p->sock.data = p->connect.data = p;
	stream_put(&all->open, stream, p);
	all->alive++;
	uv_pipe_connect(&p->connect, &p->sock, all->path, on_connected);
}

void pipes_frame(struct pipes *all, uint16_t type, uint32_t stream, const uint8_t *data, size_t n)
{
	struct served_pipe *p = stream_get(&all->open, stream);
	if (!p)
		return;
	if (type == NET_END) {
		served_finish(p);
	} else if (type == NET_WINDOW) {
		p->credit += stream_window_decode(data, n);
		read_on(p);
	} else if (!p->up) {
		buf_put(&p->early, data, n);
		p->eof |= !n;
	} else if (!p->eof) {
		served_write(p, data, n);
	}
}

void pipes_resume(struct pipes *all)
{
	all->full = false;
	MAP_FOREACH(&all->open, e)
		if (!all->full)
			read_on(e->value);
}

void pipes_free(struct pipes *all)
{
	all->conn = NULL;
	while (all->open.count)
		MAP_FOREACH(&all->open, e) {
			served_finish(e->value);
			break;
		}
	pipes_gone(all);
}
