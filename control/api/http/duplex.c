/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/http/duplex.h"

#include "base/os/log.h"
#include "base/core/mem.h"
#include "base/net/websocket.h"

#define EARLY_FULL (256u << 10)
/*
 * Some clients (docker's Python SDK) lose output that they receive together with the head of the answer. So output waits
 * until the client has read the head, HEAD_READ_MS at most. Only sockets of this machine tell that; on others, output
 * that is there already waits for HEAD_MS.
 */
#define HEAD_READ_MS 5000
#define HEAD_MS 25

struct duplex {
	struct duplex_ops ops;
	void *arg;
	struct duplex_spec spec;
	struct hijack *hijack; /* NULL until open */
	struct stream *stream;
	struct buf early; /* output before the connection is open */
	struct ws_reader ws;
	uint8_t head[8]; /* of the frame that is being removed */
	size_t have, left;
	bool full, hold, ended, detached;
	struct api *api;
	uv_timer_t timer;   /* open while timed */
	bool timed, waits;  /* waits: the client may not have read the head */
	uint64_t opened_at; /* ms of the loop */
};

void frame_head(uint8_t h[8], int stream, size_t n)
{
	uint8_t head[8] = { (uint8_t)stream,   0,         0, 0, (uint8_t)(n >> 24), (uint8_t)(n >> 16),
		            (uint8_t)(n >> 8), (uint8_t)n };
	memcpy(h, head, 8);
}

/* ---- to the client ---- */

static bool put(struct duplex *d, const void *p, size_t n)
{
	bool room;
	if (d->hijack && !d->waits) {
		room = hijack_write(d->hijack, p, n);
	} else if (d->stream) {
		room = stream_write(d->stream, p, n);
	} else {
		buf_put(&d->early, p, n);
		room = d->early.len < EARLY_FULL;
	}
	d->full = !room;
	return room;
}

static bool put_message(struct duplex *d, const void *p, size_t n)
{
	if (d->ended || !n)
		return true;
	if (!d->spec.websocket)
		return put(d, p, n);
	CLEAN_BUF struct buf b = { 0 };
	ws_frame(&b, WS_BINARY, p, n);
	return put(d, b.data, b.len);
}

bool duplex_write(struct duplex *d, int stream, const void *p, size_t n)
{
	uint8_t head[8];
	if (d->ended || !n)
		return true;
	frame_head(head, stream, n);
	if (d->spec.framed && !d->spec.websocket)
		(void)put(d, head, sizeof(head)); /* the next write tells whether there is room */
	return put_message(d, p, n);
}

bool duplex_write_framed(struct duplex *d, const void *p, size_t n)
{
	const uint8_t *at = p, *stop = at + n;
	bool room = true;
	if (!d->spec.framed || !d->spec.websocket)
		return put_message(d, p, n);
	/* A WebSocket message carries the payload without the frame head. */
	while (at < stop) {
		if (d->have < sizeof(d->head)) {
			d->head[d->have++] = *at++;
			if (d->have == sizeof(d->head))
				d->left = (size_t)d->head[4] << 24 | (size_t)d->head[5] << 16 |
				          (size_t)d->head[6] << 8 | d->head[7];
		}
		size_t take = d->have == sizeof(d->head) ? MIN(d->left, (size_t)(stop - at)) : 0;
		if (take)
			room = put_message(d, at, take);
		at += take;
		d->left -= take;
		if (d->have == sizeof(d->head) && !d->left)
			d->have = 0;
	}
	return room;
}

static void end_now(struct duplex *d)
{
	struct buf b = { 0 };
	if (d->spec.websocket) {
		static const uint8_t normal[] = { 1000 >> 8, 1000 & 255 };
		ws_frame(&b, WS_CLOSE, normal, sizeof(normal));
		(void)put(d, b.data, b.len); /* the last write: room does not matter */
		buf_fini(&b);
	}
	if (d->hijack)
		hijack_end(d->hijack);
	else if (d->stream)
		stream_end(d->stream);
}

void duplex_end(struct duplex *d)
{
	if (d->ended)
		return;
	if ((d->hijack && !d->waits) || d->stream)
		end_now(d);
	d->ended = true;
}

static void on_drained(void *arg)
{
	struct duplex *d = arg;
	d->full = false;
	if (!d->ended)
		d->ops.drained(d->arg);
}

/* ---- from the client ---- */

static void take(struct duplex *d, const uint8_t *p, size_t n)
{
	struct buf out = { 0 };
	if (!n || d->ended)
		return;
	if (!d->spec.detach.n) {
		d->ops.input(d->arg, p, n);
		return;
	}
	bool leaves = detach_scan(&d->spec.detach, p, n, &out);
	if (out.len)
		d->ops.input(d->arg, out.data, out.len);
	buf_fini(&out);
	if (leaves) {
		d->detached = true;
		duplex_end(d);
	}
}

static void take_messages(struct duplex *d, const uint8_t *p, size_t n)
{
	struct buf in = { 0 }, reply = { 0 };
	struct mesh_err err = { 0 };
	int rc = ws_feed(&d->ws, p, n, &in, &reply, &err);
	if (rc < 0)
		log_debug("a client's WebSocket ends reason=\"%s\"", mesh_err_text(&err, rc));
	take(d, in.data, in.len);
	if (reply.len && !d->full) /* no pong for a client that does not read */
		(void)put(d, reply.data, reply.len);
	buf_fini(&in);
	buf_fini(&reply);
	if (!rc || d->ended)
		return;
	d->ops.input(d->arg, NULL, 0);
	d->ended = true;
	hijack_end(d->hijack);
}

static void on_data(void *arg, const uint8_t *p, size_t n)
{
	struct duplex *d = arg;
	if (!n)
		d->ops.input(d->arg, NULL, 0);
	else if (d->spec.websocket)
		take_messages(d, p, n);
	else
		take(d, p, n);
}

void duplex_hold(struct duplex *d, bool hold)
{
	d->hold = hold;
	if (d->hijack)
		hijack_hold(d->hijack, hold);
}

/* ---- opening and closing ---- */

static void opened(struct duplex *d)
{
	struct buf early = d->early;
	bool waited = d->full;
	d->early = (struct buf){ 0 };
	d->full = false;
	bool room = !early.len || put(d, early.data, early.len);
	buf_fini(&early);
	if (d->ended)
		end_now(d);
	else if (waited && room)
		d->ops.drained(d->arg);
}

/* How long to wait before output may follow the head; 0: no longer. */
static uint64_t head_wait(struct duplex *d)
{
	uint64_t waited = uv_now(d->api->loop) - d->opened_at;
	int unread = hijack_unread(d->hijack);
	if (unread < 0)
		return waited || !(d->early.len || d->spec.past) ? 0 : HEAD_MS;
	return unread && waited < HEAD_READ_MS ? 1 + waited / 8 : 0;
}

static void on_timer(uv_timer_t *timer)
{
	struct duplex *d = timer->data;
	uint64_t more = head_wait(d);
	if (more) {
		(void)uv_timer_start(timer, on_timer, more, 0);
		return;
	}
	d->waits = false;
	opened(d);
}

static void on_open(void *arg, struct hijack *h)
{
	struct duplex *d = arg;
	d->hijack = h;
	hijack_hold(h, d->hold);
	d->opened_at = uv_now(d->api->loop);
	uint64_t wait = head_wait(d);
	if (!wait) {
		opened(d);
		return;
	}
	d->timed = d->waits = true;
	d->timer.data = d;
	(void)uv_timer_init(d->api->loop, &d->timer);
	(void)uv_timer_start(&d->timer, on_timer, wait, 0);
	api_handle_opened(d->api);
}

static void on_timer_closed(uv_handle_t *h)
{
	CLEAN_FREE struct duplex *d = h->data;
	api_handle_closed(d->api);
}

static void on_closed(void *arg)
{
	struct duplex *d = arg;
	d->ops.closed(d->arg, d->detached);
	buf_fini(&d->early);
	if (d->timed)
		uv_close((uv_handle_t *)&d->timer, on_timer_closed);
	else
		free(d);
}

static bool upgrade(struct req *r, struct duplex *d)
{
	static const struct hijack_ops raw = {
		.open = on_open, .data = on_data, .drained = on_drained, .closed = on_closed
	};
	CLEAN_SMAP struct str_map headers = { 0 };
	char accept[29];
	/* From API 1.42 on, the content type tells clients whether there are frames. */
	bool tell = d->spec.framed && (!r->minor || r->minor >= 42);
	if (d->spec.websocket) {
		ws_accept(req_header(r, "Sec-WebSocket-Key"), accept);
		smap_set(&headers, "Upgrade", "websocket");
		smap_set(&headers, "Sec-WebSocket-Accept", accept);
	} else {
		smap_set(&headers, "Content-Type",
		         tell ? "application/vnd.docker.multiplexed-stream" : "application/vnd.docker.raw-stream");
		smap_set(&headers, "Upgrade", "tcp");
	}
	return req_hijack(r, &headers, &raw, d);
}

struct duplex *req_duplex(struct req *r, const struct duplex_spec *spec, const struct duplex_ops *ops, void *arg)
{
	static const struct stream_ops plain = { .drained = on_drained, .closed = on_closed };
	const char *key = req_header(r, "Sec-WebSocket-Key");
	if (spec->websocket && (!key || !req_header(r, "Upgrade"))) {
		req_error(r, 400, "this path speaks WebSocket: it needs the headers of its handshake (RFC 6455)");
		return NULL;
	}
	struct duplex *d = XNEW(struct duplex);
	*d = (struct duplex){ .ops = *ops, .arg = arg, .spec = *spec, .api = r->api };
	if (!req_header(r, "Upgrade")) {
		d->stream = req_stream(r, 200, "application/vnd.docker.raw-stream", &plain, d);
	} else if (!upgrade(r, d)) {
		free(d);
		return NULL;
	}
	return d;
}
