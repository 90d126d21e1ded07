/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Sends one volume in one pass to the node that the leader has named. */
#include "control/features/volumes/transfer/transfer_int.h"

struct sender {
	struct transfers *t;
	struct rpc_call *call;
	struct link link;
	char id[MESH_ID_LEN + 1];
	uint32_t pass;
	uv_timer_t tick;
};

static void give_up(struct sender *s, int code, const char *why)
{
	struct mesh_err err = MESH_ERR(code, "%s", why);
	if (s->link.job)
		volume_job_cancel(TAKE(s->link.job));
	if (s->link.conn)
		net_close(TAKE(s->link.conn), &err);
}

static void on_frame(void *arg, uint16_t type, const uint8_t *p, size_t n)
{
	struct sender *s = arg;
	if (!link_frame(&s->link, type, p, n))
		give_up(s, MESH_E_PROTOCOL, "the receiving node sent a frame that does not belong to a copy");
}

static void on_tick_closed(uv_handle_t *h)
{
	struct sender *s = h->data;
	struct transfers *t = s->t;
	vec_remove_item(&t->senders, s);
	free(s);
	transfers_check_stopped(t);
}

static void sender_close(void *arg)
{
	struct sender *s = arg;
	s->link.conn = NULL;
	if (s->link.job)
		volume_job_cancel(TAKE(s->link.job));
	uv_close((uv_handle_t *)&s->tick, on_tick_closed);
}

static bool on_data(void *arg, const uint8_t *p, size_t n)
{
	return link_send(&((struct sender *)arg)->link, p, n);
}

static void on_written(void *arg, size_t n)
{
	link_written(&((struct sender *)arg)->link, n);
}

static void on_job_end(void *arg, int code, const struct mesh_err *err)
{
	struct sender *s = arg;
	s->link.job = NULL;
	rpc_end(s->call, code, err);
	sender_close(s);
}

static void on_tick(uv_timer_t *timer)
{
	struct sender *s = timer->data;
	if (!link_tick(&s->link))
		give_up(s, MESH_E_TIMEOUT, "the receiving node is silent");
}

/* NULL: no order lets this node read the volume. */
static const struct wire_move *order_for(struct transfers *t, const node_id *caller, const struct wire_call *call)
{
	const struct wire_move *o = call->args.n == 2 ? transfers_order(t, call->args.v[0]) : NULL;
	bool allowed = o && ID_EQ(o->from, rpc_port_self(t->env.port)) && ID_EQ(o->to, *caller) &&
	               o->pass == call->since && strs_has(&o->volumes, call->args.v[1]);
	return allowed ? o : NULL;
}

void transfers_serve(struct transfers *t, struct rpc_call *call)
{
	static const struct rpc_call_ops call_ops = { .on_frame = on_frame };
	static const struct volume_job_ops ops = { .on_data = on_data, .on_written = on_written, .on_end = on_job_end };
	const struct wire_move *o = order_for(t, &net_peer_of(call->conn)->node, call->request);
	struct agent_volume meta = { 0 };
	struct mesh_err err = { 0 };
	struct buf b = { 0 };
	if (!o) {
		rpc_fail(call, MESH_E_FORBIDDEN, "the leader has not told it to send this volume");
		return;
	}
	CLEAN_FREE struct sender *s = XNEW(struct sender);
	*s = (struct sender){ .t = t, .call = call, .link.conn = call->conn, .pass = o->pass };
	mesh_id_set(s->id, o->id);
	int rc = agent_move_send(t->env.agent, o, call->request->args.v[1], &ops, s, &meta, &s->link.job, &err);
	sch_encode(&agent_volume_schema, &meta, &b);
	sch_clear(&agent_volume_schema, &meta);
	if (rc)
		rpc_end(call, rc, &err);
	else
		(void)net_send(call->conn, NET_CALL, 1, b.data, b.len);
	buf_fini(&b);
	if (rc)
		return;
	(void)uv_timer_init(t->env.loop, &s->tick); /* cannot fail */
	s->tick.data = s;
	uv_timer_start(&s->tick, on_tick, LINK_TICK_MS, LINK_TICK_MS);
	vec_push(&t->senders, s);
	call->ops = &call_ops;
	rpc_defer(call, sender_close, TAKE(s));
}

void senders_follow(struct transfers *t)
{
	for (size_t i = 0; i < t->senders.len; i++) {
		struct sender *s = t->senders.data[i];
		const struct wire_move *o = transfers_order(t, s->id);
		if (!o || o->pass != s->pass)
			give_up(s, MESH_E_CLOSED, "the pass was ended, or the node's daemon stops");
	}
}
