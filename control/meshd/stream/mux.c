/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/stream/mux.h"

#include <stdio.h>

#include "base/map.h"
#include "control/net/net.h"

#define WINDOW_MIN (MUX_CREDIT / 4) /* less is not worth a frame */

struct mux {
	mux_send_fn send;
	void *arg;
	struct map open; /* number -> struct mux_stream */
	uint32_t last_id;
};
struct mux_stream {
	struct mux *table;
	node_id node;
	uint32_t id;
	const struct mux_ops *ops;
	void *arg;
	int64_t credit;
	bool full;       /* the send queue is full, until mux_drain */
	bool waits;      /* mux_send returned false, and on_room has not followed yet */
	size_t consumed; /* since the last NET_WINDOW */
	bool paused;     /* on_data returned false, until mux_resume */
};

static const char *key_of(uint32_t id, char out[16])
{
	snprintf(out, 16, "%u", id);
	return out;
}

static struct mux_stream *find(const struct mux *t, uint32_t id)
{
	char key[16];
	return map_get(&t->open, key_of(id, key));
}

static struct mux_stream *add(struct mux *t, const char *node, uint32_t id, const struct mux_ops *ops, void *arg)
{
	char key[16];
	struct mux_stream *s = XNEW(struct mux_stream);
	*s = (struct mux_stream){ .table = t, .id = id, .ops = ops, .arg = arg, .credit = MUX_CREDIT };
	mesh_id_set(s->node.s, node);
	map_put(&t->open, key_of(id, key), s);
	return s;
}

static void drop(struct mux_stream *s)
{
	char key[16];
	map_del(&s->table->open, key_of(s->id, key));
	free(s);
}

static enum mux_sent send_frame(struct mux_stream *s, uint16_t type, const void *p, size_t n)
{
	return s->table->send(s->table->arg, s->node.s, type, s->id, p, n);
}

/* Calls fn for the streams to node, or all for NULL. It goes by numbers, because fn may open and close any stream. */
static void each(struct mux *t, const char *node, void (*fn)(struct mux_stream *s))
{
	struct VEC(uint32_t) ids = { 0 };
	MAP_FOREACH(&t->open, e) {
		const struct mux_stream *s = e->value;
		if (!node || streq(s->node.s, node))
			vec_push(&ids, s->id);
	}
	for (size_t i = 0; i < ids.len; i++) {
		struct mux_stream *s = find(t, ids.data[i]);
		if (s)
			fn(s);
	}
	vec_fini(&ids);
}

/* ---- credit ---- */

bool mux_send(struct mux_stream *s, const void *p, size_t n, size_t cost)
{
	s->full |= send_frame(s, NET_DATA, p, n) == MUX_FULL;
	s->credit -= (int64_t)cost;
	s->waits = s->full || s->credit <= 0;
	return !s->waits;
}

void mux_forward(struct mux_stream *s, uint16_t type, const void *p, size_t n)
{
	(void)send_frame(s, type, p, n); /* the credit of the two ends limits the queue */
}

void mux_consumed(struct mux_stream *s, size_t cost)
{
	struct buf b = { 0 };
	s->consumed += cost;
	if (s->paused || s->consumed < WINDOW_MIN)
		return;
	buf_put_u32(&b, (uint32_t)s->consumed);
	s->consumed = 0;
	(void)send_frame(s, NET_WINDOW, b.data, b.len); /* it overtakes a full queue */
	buf_fini(&b);
}

void mux_resume(struct mux_stream *s)
{
	s->paused = false;
	mux_consumed(s, 0);
}

static void offer_room(struct mux_stream *s)
{
	if (!s->waits || s->full || s->credit <= 0)
		return;
	s->waits = false;
	if (s->ops->on_room)
		s->ops->on_room(s->arg);
}

static void drain(struct mux_stream *s)
{
	s->full = false;
	offer_room(s);
}

void mux_drain(struct mux *t, const char *node)
{
	each(t, node, drain);
}

/* ---- endings ---- */

void mux_end_encode(int code, const struct mesh_err *err, struct buf *out)
{
	struct wire_end end = { .code = code, .text = code ? (char *)(uintptr_t)mesh_err_text(err, code) : NULL };
	sch_encode(&wire_end_schema, &end, out);
}

void mux_close(struct mux_stream *s, int code, const struct mesh_err *err)
{
	struct buf b = { 0 };
	mux_end_encode(code, err, &b);
	(void)send_frame(s, NET_END, b.data, b.len); /* a lost connection ends the other end too */
	buf_fini(&b);
	drop(s);
}

static void end(struct mux_stream *s, int code, const char *text)
{
	const struct mux_ops *ops = s->ops;
	void *arg = s->arg;
	struct mesh_err err = { .code = code };
	if (code)
		snprintf(err.msg, sizeof(err.msg), "%s", text && *text ? text : mesh_code_text(code));
	drop(s);
	ops->on_end(arg, code, &err);
}

static void lose(struct mux_stream *s)
{
	end(s, MESH_E_CLOSED, s->ops->lost);
}

void mux_lost(struct mux *t, const char *node)
{
	each(t, node, lose);
}

void mux_free(struct mux *t, const char *why)
{
	while (t->open.count)
		MAP_FOREACH(&t->open, e) {
			struct mux_stream *s = e->value;
			end(s, MESH_E_CLOSED, why ? why : s->ops->lost);
			break;
		}
	map_fini(&t->open);
	free(t);
}

/* ---- beginnings and frames ---- */

struct mux *mux_new(mux_send_fn send, void *arg)
{
	struct mux *t = XNEW(struct mux);
	*t = (struct mux){ .send = send, .arg = arg };
	return t;
}

uint32_t mux_next_id(struct mux *t)
{
	return ++t->last_id;
}

struct mux_stream *mux_open_encoded(struct mux *t, const char *node, const void *call, size_t n,
                                    const struct mux_ops *ops, void *arg)
{
	uint32_t id = mux_next_id(t);
	return t->send(t->arg, node, NET_CALL, id, call, n) == MUX_UNREACHABLE ? NULL : add(t, node, id, ops, arg);
}

struct mux_stream *mux_open(struct mux *t, const char *node, const struct wire_call *call, const struct mux_ops *ops,
                            void *arg)
{
	struct buf b = { 0 };
	sch_encode(&wire_call_schema, call, &b);
	struct mux_stream *s = mux_open_encoded(t, node, b.data, b.len, ops, arg);
	buf_fini(&b);
	return s;
}

struct mux_stream *mux_accept(struct mux *t, uint32_t id, const struct mux_ops *ops, void *arg)
{
	struct mux_stream *old = find(t, id);
	if (old)
		end(old, MESH_E_PROTOCOL, "the manager used a stream's number twice");
	return add(t, "", id, ops, arg);
}

bool mux_frame(struct mux *t, const char *node, uint16_t type, uint32_t id, const uint8_t *p, size_t n)
{
	struct mux_stream *s = type == NET_DATA || type == NET_WINDOW || type == NET_END ? find(t, id) : NULL;
	if (!s || !streq(s->node.s, node))
		return false;
	if (type == NET_END) {
		struct wire_end e = { 0 };
		int code = sch_decode(&wire_end_schema, &e, p, n) ? MESH_E_PROTOCOL : wire_code(e.code);
		end(s, code, e.text);
		sch_clear(&wire_end_schema, &e);
	} else if (s->ops->on_frame) {
		s->ops->on_frame(s->arg, type, p, n);
	} else if (type == NET_WINDOW) {
		struct rd r = rd_of(p, n);
		s->credit += rd_u32(&r);
		offer_room(s);
	} else if (s->ops->on_data && !s->ops->on_data(s->arg, p, n) && (s = find(t, id))) {
		s->paused = true;
	}
	return true;
}
