/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Sends one volume in one pass to the node that the leader has named. */
#include "control/features/volumes/transfer/transfer_int.h"

struct sender {
	struct transfers *t;
	struct rpc_call *call;
	struct link link;
	char id[MESH_ID_LEN + 1];
	uint32_t pass;
	char *volume;
	struct standby_snapshot *snapshot; /* It is set only while the snapshot is being taken. */
	struct agent_volume meta;          /* The receiver was sent this description. */
	struct pass_stamping *stamping;
	uv_timer_t tick;
};

static void cancel(struct sender *s)
{
	standby_snapshot_free(TAKE(s->snapshot));
	if (s->link.job)
		volume_job_cancel(TAKE(s->link.job));
	if (s->stamping)
		pass_stamping_cancel(TAKE(s->stamping));
}

static void give_up(struct sender *s, int code, const char *why)
{
	struct mesh_err err = MESH_ERR(code, "%s", why);
	cancel(s);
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
	sch_clear(&agent_volume_schema, &s->meta);
	free(s->volume);
	free(s);
	transfers_check_stopped(t);
}

static void sender_close(void *arg)
{
	struct sender *s = arg;
	s->link.conn = NULL;
	cancel(s);
	uv_close((uv_handle_t *)&s->tick, on_tick_closed);
}

static bool on_data(void *arg, const uint8_t *p, size_t n)
{
	struct sender *s = arg;
	return link_send(&s->link, p, n);
}

static void on_written(void *arg, size_t n)
{
	struct sender *s = arg;
	link_written(&s->link, n);
}

static void end(struct sender *s, int code, const struct mesh_err *err)
{
	rpc_end(s->call, code, err);
	sender_close(s);
}

/* A move ignores a failed stamp, because it must also get a volume off a disk that takes no writes any more. */
static void on_stamped(void *arg, int code, const struct mesh_err *err)
{
	struct sender *s = arg;
	s->stamping = NULL;
	inventory_hurry(*s->t->env.inventory);

	bool standby = s->meta.taken_at != 0;
	end(s, standby ? code : 0, err);
}

/* The program succeeds only if the receiver has accepted the volume's passes, so a refused source never catches up. */
static void on_job_end(void *arg, int code, const struct mesh_err *err)
{
	struct sender *s = arg;
	s->link.job = NULL;

	if (!code && s->meta.pass.number)
		s->stamping = pass_stamping_start(s->t->env.agent, &s->meta, on_stamped, s);
	else
		end(s, code, err);
}

static void on_tick(uv_timer_t *timer)
{
	struct sender *s = timer->data;
	if (!link_tick(&s->link))
		give_up(s, MESH_E_TIMEOUT, "the receiving node is silent");
}

/* Returns the order that lets the caller read the volume, or NULL. */
static const struct wire_move *order_for(struct transfers *t, const node_id *caller, const struct wire_call *call)
{
	if (call->args.n != 2)
		return NULL;

	const struct wire_move *o = transfers_order(t, call->args.v[0]);
	if (!o)
		return NULL;
	if (!ID_EQ(o->from, rpc_port_self(t->env.port)) || !ID_EQ(o->to, *caller))
		return NULL;
	if (o->pass != call->since || !strs_has(&o->volumes, call->args.v[1]))
		return NULL;
	return o;
}

static const struct volume_job_ops job_ops = { .on_data = on_data, .on_written = on_written, .on_end = on_job_end };

static void send_meta(struct sender *s)
{
	CLEAN_BUF struct buf b = { 0 };
	sch_encode(&agent_volume_schema, &s->meta, &b);
	(void)net_send(s->link.conn, NET_CALL, 1, b.data, b.len);
}

static int send_for_move(struct sender *s, const struct wire_move *o, struct mesh_err *err)
{
	int rc = agent_move_send(s->t->env.agent, o, s->volume, &job_ops, s, &s->meta, &s->link.job, err);
	if (rc)
		return rc;

	send_meta(s);
	return 0;
}

static int send_snapshot(struct sender *s, const struct standby_snapshot *snapshot, struct mesh_err *err)
{
	const struct wire_move *o = transfers_order(s->t, s->id);
	int rc = standby_snapshot_send(snapshot, o, s->volume, &job_ops, s, &s->meta, &s->link.job, err);
	if (rc)
		return rc;

	send_meta(s);
	return 0;
}

static void on_snapshot(void *arg, int code, const struct mesh_err *err)
{
	struct sender *s = arg;
	struct mesh_err why = *err;
	if (code || send_snapshot(s, s->snapshot, &why))
		end(s, why.code, &why);
	else
		map_put(&s->t->snapshots, s->id, TAKE(s->snapshot));
}

/* A taken_at of 0 asks for a new snapshot, which changes the files that earlier calls read. */
static int send_for_standby(struct sender *s, const struct wire_move *o, int64_t taken_at, struct mesh_err *err)
{
	struct transfers *t = s->t;
	const struct standby_snapshot *last = map_get(&t->snapshots, s->id);
	if (last && standby_snapshot_time(last) == taken_at)
		return send_snapshot(s, last, err);
	if (taken_at)
		return mesh_fail(err, MESH_E_CONFLICT, "the snapshot of this pass is gone");

	for (size_t i = 0; i < t->senders.len; i++)
		if (streq(t->senders.data[i]->id, s->id))
			give_up(t->senders.data[i], MESH_E_CLOSED, "the next pass has begun");

	standby_snapshot_free(map_del(&t->snapshots, s->id));
	return standby_snapshot_take(t->env.agent, o, on_snapshot, s, &s->snapshot, err);
}

void senders_serve(struct transfers *t, struct rpc_call *call)
{
	static const struct rpc_call_ops call_ops = { .on_frame = on_frame };
	const struct wire_move *o = order_for(t, &net_peer_of(call->conn)->node, call->request);
	struct mesh_err err = { 0 };
	if (!o) {
		rpc_fail(call, MESH_E_FORBIDDEN, "the leader has not told it to send this volume");
		return;
	}

	CLEAN_FREE struct sender *s = XNEW(struct sender);
	*s = (struct sender){ .t = t, .call = call, .link.conn = call->conn, .pass = o->pass };
	mesh_id_set(s->id, o->id);
	s->volume = xstrdup(call->request->args.v[1]);

	int rc;
	if (order_is_standby(o))
		rc = send_for_standby(s, o, call->request->until, &err);
	else
		rc = send_for_move(s, o, &err);
	if (rc) {
		sch_clear(&agent_volume_schema, &s->meta);
		free(s->volume);
		rpc_end(call, err.code, &err);
		return;
	}

	(void)uv_timer_init(t->env.loop, &s->tick); /* It cannot fail. */
	s->tick.data = s;
	uv_timer_start(&s->tick, on_tick, LINK_TICK_MS, LINK_TICK_MS);

	net_keep_buffers(call->conn);
	vec_push(&t->senders, s);
	call->ops = &call_ops;
	rpc_defer(call, sender_close, TAKE(s));
}

static bool is_still_ordered(const struct sender *s)
{
	const struct wire_move *o = transfers_order(s->t, s->id);
	if (!o || o->pass != s->pass || !strs_has(&o->volumes, s->volume))
		return false;
	return !s->snapshot || standby_snapshot_is_for(s->snapshot, o);
}

void senders_follow(struct transfers *t)
{
	for (size_t i = 0; i < t->senders.len; i++) {
		struct sender *s = t->senders.data[i];
		if (!is_still_ordered(s))
			give_up(s, MESH_E_CLOSED, "the pass was ended, or the node's daemon stops");
	}

	MAP_FOREACH(&t->snapshots, e) {
		const struct wire_move *o = transfers_order(t, e->key);
		if (!o || !standby_snapshot_is_for(e->value, o))
			standby_snapshot_free(map_del(&t->snapshots, e->key));
	}
}
