/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/rpc/mux.h"

#include <stdio.h>

#define WINDOW_MIN (MUX_CREDIT / 4) /* less is not worth a frame */

struct mux {
	mux_send_fn send;
	void *arg;
	struct rpc_pending calls;
};

static struct rpc_call *find(const struct mux *t, uint32_t id)
{
	return (struct rpc_call *)rpc_pending_get(&t->calls, id);
}

static enum mux_sent send_frame(struct rpc_call *s, uint16_t type, const void *p, size_t n)
{
	return s->mux->send(s->mux->arg, s->node.s, type, type == NET_DATA ? s->data_stream : s->pending.number, p, n);
}

enum mux_sent mux_send_conn(void *conn, const char *, uint16_t type, uint32_t id, const void *p, size_t n)
{
	return net_send(conn, type, id, p, n) ? MUX_SENT : MUX_FULL;
}

/* ---- credit ---- */

bool mux_send(struct rpc_call *s, const void *p, size_t n, size_t cost)
{
	s->full |= send_frame(s, NET_DATA, p, n) == MUX_FULL;
	s->credit -= (int64_t)cost;
	s->waits = s->full || s->credit <= 0;
	return !s->waits;
}

void mux_forward(struct rpc_call *s, uint16_t type, const void *p, size_t n)
{
	(void)send_frame(s, type, p, n); /* the credit of the two ends limits the queue */
}

void mux_consumed(struct rpc_call *s, size_t cost)
{
	CLEAN_BUF struct buf b = { 0 };
	s->consumed += cost;
	if (s->paused || s->consumed < WINDOW_MIN)
		return;
	buf_put_u32(&b, (uint32_t)s->consumed);
	s->consumed = 0;
	(void)send_frame(s, NET_WINDOW, b.data, b.len); /* it overtakes a full queue */
}

void mux_resume(struct rpc_call *s)
{
	s->paused = false;
	mux_consumed(s, 0);
}

static void offer_room(struct rpc_call *s)
{
	if (!s->waits || s->full || s->credit <= 0)
		return;
	s->waits = false;
	if (s->ops->on_room)
		s->ops->on_room(s->arg);
}

void mux_drain(struct mux *t, const char *node)
{
	RPC_EACH(&t->calls, struct rpc_call, s)
		if (!node || streq(s->node.s, node)) {
			s->full = false;
			offer_room(s);
		}
}

/* ---- endings ---- */

void mux_end_encode(int code, const struct mesh_err *err, struct buf *out)
{
	struct wire_end end = { .code = code, .text = code ? (char *)(uintptr_t)mesh_err_text(err, code) : NULL };
	sch_encode(&wire_end_schema, &end, out);
}

int mux_end_decode(const uint8_t *p, size_t n, struct mesh_err *err)
{
	SCH_LOCAL(wire_end, e);
	*err = (struct mesh_err){ sch_decode(&wire_end_schema, &e, p, n) ? MESH_E_PROTOCOL : wire_code(e.code) };
	if (err->code)
		snprintf(err->msg, sizeof(err->msg), "%s", e.text && *e.text ? e.text : mesh_code_text(err->code));
	return err->code;
}

void rpc_end(struct rpc_call *call, int code, const struct mesh_err *err)
{
	struct buf b = { 0 };
	mux_end_encode(code, err, &b);
	(void)send_frame(call, NET_END, b.data, b.len); /* a lost connection ends the other end too */
	buf_fini(&b);
	rpc_request_stop(&call->pending);
	free(call);
}

static void end(struct rpc_call *s, const struct mesh_err *err)
{
	rpc_request_stop(&s->pending);
	if (s->cancel)
		s->cancel(s->arg);
	else if (s->ops->on_end)
		s->ops->on_end(s->arg, err->code, err);
	free(s);
}

static void on_deadline(struct rpc_request *r, const struct mesh_err *why)
{
	(void)send_frame((struct rpc_call *)r, NET_END, NULL, 0); /* it cancels the other end's job */
	end((struct rpc_call *)r, why);
}

static void lose(struct rpc_call *s, const char *why)
{
	struct mesh_err err = MESH_ERR(MESH_E_CLOSED, "%s", why ? why : "the node's connection ended");
	end(s, &err);
}

void mux_lost(struct mux *t, const char *node)
{
	RPC_EACH(&t->calls, struct rpc_call, s)
		if (!node || streq(s->node.s, node))
			lose(s, s->ops->lost);
}

void mux_free(struct mux *t, const char *why)
{
	while (t->calls.v.len)
		RPC_EACH(&t->calls, struct rpc_call, s)
			lose(s, why ? why : s->ops->lost);
	free(t);
}

/* ---- beginnings and frames ---- */

struct mux *mux_new(uv_loop_t *loop, mux_send_fn send, void *arg)
{
	struct mux *t = XNEW(struct mux);
	*t = (struct mux){ .send = send, .arg = arg, .calls.loop = loop };
	return t;
}

uint32_t mux_next_id(struct mux *t)
{
	return rpc_pending_number(&t->calls);
}

static struct rpc_call *add(struct mux *t, uint32_t id, uint64_t timeout_ms, const struct rpc_call_ops *ops)
{
	static const struct rpc_request_ops request_ops = { on_deadline };
	struct rpc_call *s = XNEW(struct rpc_call);
	*s = (struct rpc_call){ .pending.number = id, .data_stream = id, .mux = t, .ops = ops, .credit = MUX_CREDIT };
	rpc_request_start(&t->calls, &s->pending, &request_ops, timeout_ms);
	return s;
}

struct rpc_call *mux_open_encoded(struct mux *t, const char *node, const void *call, size_t n, uint64_t timeout_ms,
                                  const struct rpc_call_ops *ops, void *arg)
{
	uint32_t id = mux_next_id(t);
	if (t->send(t->arg, node, NET_CALL, id, call, n) == MUX_UNREACHABLE)
		return NULL;
	struct rpc_call *s = add(t, id, timeout_ms, ops);
	mesh_id_set(s->node.s, node);
	s->arg = arg;
	return s;
}

struct rpc_call *mux_open(struct mux *t, const char *node, const struct wire_call *call, uint64_t timeout_ms,
                          const struct rpc_call_ops *ops, void *arg)
{
	CLEAN_BUF struct buf b = { 0 };
	sch_encode(&wire_call_schema, call, &b);
	struct rpc_call *s = mux_open_encoded(t, node, b.data, b.len, timeout_ms, ops, arg);
	return s;
}

struct rpc_call *mux_accept(struct mux *t, uint32_t id)
{
	static const struct rpc_call_ops none;
	struct rpc_call *old = find(t, id);
	if (old)
		lose(old, "the caller used a stream's number twice");
	return add(t, id, RPC_NO_DEADLINE, &none);
}

bool mux_frame(struct mux *t, const char *node, uint16_t type, uint32_t id, const uint8_t *p, size_t n)
{
	struct rpc_call *s = type == NET_DATA || type == NET_WINDOW || type == NET_END ? find(t, id) : NULL;
	if (!s || !streq(s->node.s, node))
		return false;
	if (type == NET_END) {
		struct mesh_err err;
		(void)mux_end_decode(p, n, &err);
		end(s, &err);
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
