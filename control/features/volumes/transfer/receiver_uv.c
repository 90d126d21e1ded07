/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Runs one pass of a move: fetches its volumes one after the other, and after the last pass makes them volumes. For a
 * standby it repeats such a last pass by a timer.
 */
#include <sys/param.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "control/features/volumes/transfer/transfer_int.h"

#define AGAIN_MS 50      /* doubled up to a tick; the sender may get its order later than this node */
#define CALLING_MS 10000 /* for a connection that the sender accepts */
#define DIAL_MS 60000    /* the limits of the connection and of the link come first */
#define RETRY_MS 1000ull /* after a failed pass of a standby; doubled up to its interval */

enum state {
	WAITING, /* for the pass before it to end */
	CALLING,
	COPYING,
	INSTALLING,
	OVER, /* its report is final, or a standby waits for its next pass */
};

struct receiver {
	struct transfers *t;
	struct wire_move order;
	enum state state;
	bool dropped; /* its order is gone: it is freed when nothing runs */
	struct link link;
	struct rpc_dial *dial;
	bool sent, received;                 /* the sender's and this node's program have succeeded */
	SCH_LIST(struct agent_volume) metas; /* of the volumes that were begun */
	size_t at;                           /* the volume that is being fetched */
	struct volume_progress before, now;  /* of the earlier volumes, and of that one */
	struct volume_install *install;
	uint64_t calling_since, again_ms;
	uint64_t began, ended; /* the pass, by uv_now */
	unsigned failures;     /* in a row */
	char *error;
	struct rpc_call *asked; /* the sender waits for a pass out of turn */
	bool answers;           /* the pass that runs began after it had asked */
	uv_timer_t tick, again;
	int handles;
};

static void call(struct receiver *r);
static void on_due(uv_timer_t *timer);

static void report(const struct receiver *r)
{
	struct wire_moved m = { .pass = r->order.pass,
		                .done = r->state == OVER && !r->error,
		                .total_bytes = r->before.total_bytes + r->now.total_bytes,
		                .done_bytes = r->before.done_bytes + r->now.done_bytes,
		                .sent_bytes = r->before.sent_bytes + r->now.sent_bytes,
		                .error = r->error };
	mesh_id_set(m.id, r->order.id);
	if (!r->dropped && (!r->order.every_ns || r->state == OVER))
		(void)rpc_leader_send(r->t->env.leader, WIRE_MOVED, &m); /* the next leader is told anew */
}

/* ---- the end ---- */

static void start_waiting(struct transfers *t);

static void on_timer_closed(uv_handle_t *h)
{
	struct receiver *r = h->data;
	struct transfers *t = r->t;
	if (--r->handles)
		return;
	vec_remove_item(&t->receivers, r);
	sch_list_clear(&agent_volume_schema, &r->metas);
	sch_clear(&wire_move_schema, &r->order);
	free(r->error);
	free(r);
	start_waiting(t);
	transfers_check_stopped(t);
}

static void maybe_free(struct receiver *r)
{
	if (!r->dropped || r->install || uv_is_closing((uv_handle_t *)&r->tick))
		return;
	uv_close((uv_handle_t *)&r->tick, on_timer_closed);
	uv_close((uv_handle_t *)&r->again, on_timer_closed);
}

static void stop(struct receiver *r)
{
	r->state = OVER;
	uv_timer_stop(&r->tick);
	uv_timer_stop(&r->again);
	r->link.conn = NULL;
	if (r->link.job)
		volume_job_cancel(TAKE(r->link.job));
	rpc_dial_cancel(TAKE(r->dial));
}

static void schedule(struct receiver *r)
{
	if (!r->order.every_ns || r->state != OVER)
		return;
	uint64_t now = uv_now(r->t->env.loop), every = (uint64_t)r->order.every_ns / NS_PER_MS;
	uint64_t due = r->failures ? r->ended + MIN(every, RETRY_MS << MIN(r->failures - 1, 20)) : r->began + every;
	uv_timer_start(&r->again, on_due, due > now && !r->asked ? due - now : 0, 0);
}

/* why: NULL if the pass has succeeded. */
static void answer(struct receiver *r, const char *why)
{
	if (r->asked && why)
		rpc_fail(TAKE(r->asked), MESH_E_RUNTIME, why);
	else if (r->asked)
		rpc_end(TAKE(r->asked), 0, NULL);
	r->answers = false;
}

static void end_pass(struct receiver *r)
{
	r->ended = uv_now(r->t->env.loop);
	r->failures = r->error ? r->failures + 1 : 0;
	stop(r);
	report(r);
	if (r->answers)
		answer(r, r->error);
	schedule(r);
}

/* node: where it has happened. */
static void fail(struct receiver *r, const node_id *node, const char *why)
{
	const char *name = rpc_port_name(r->t->env.port, node->s);
	r->error = r->at < r->order.volumes.n ? xasprintf("volume %s on %s: %s", r->order.volumes.v[r->at], name, why)
	                                      : xasprintf("%s: %s", name, why);
	if (r->order.every_ns)
		log_warn("a standby was not refreshed reason=\"%s\"", r->error);
	else
		log_warn("a pass of a move has failed move=%s pass=%u reason=\"%s\"", r->order.id, r->order.pass,
		         r->error);
	end_pass(r);
}

static void succeed(struct receiver *r)
{
	if (r->order.every_ns)
		log_info("a standby was refreshed volume=%s bytes=%llu sent=%llu", r->order.volumes.v[0],
		         (unsigned long long)r->before.total_bytes, (unsigned long long)r->before.sent_bytes);
	else
		log_info("volumes came from another node move=%s pass=%u last=%d bytes=%llu sent=%llu", r->order.id,
		         r->order.pass, r->order.last, (unsigned long long)r->before.total_bytes,
		         (unsigned long long)r->before.sent_bytes);
	end_pass(r);
}

static void on_installed(void *arg, int code, const struct mesh_err *err)
{
	struct receiver *r = arg;
	r->install = NULL;
	inventory_hurry(*r->t->env.inventory);
	if (r->dropped) {
		maybe_free(r);
	} else if (code) {
		fail(r, &r->order.to, mesh_err_text(err, code));
	} else {
		succeed(r);
		transfers_hold(r->t);
	}
}

/* ---- one volume ---- */

static void next_volume(struct receiver *r)
{
	if (r->at < r->order.volumes.n) {
		r->state = CALLING;
		r->calling_since = uv_now(r->t->env.loop);
		r->again_ms = AGAIN_MS;
		call(r);
	} else if (r->order.every_ns) {
		r->state = INSTALLING;
		r->install =
			agent_standby_install(r->t->env.agent, r->order.id, r->metas.v, r->metas.n, on_installed, r);
	} else if (r->order.last) {
		r->state = INSTALLING;
		r->install = agent_move_install(r->t->env.agent, r->order.id, r->metas.v, r->metas.n, on_installed, r);
	} else {
		succeed(r);
	}
}

static void maybe_whole(struct receiver *r)
{
	if (!r->sent || !r->received)
		return;
	r->before.done_bytes += r->now.done_bytes;
	r->before.total_bytes += r->now.total_bytes;
	r->before.sent_bytes += r->now.sent_bytes;
	r->now = (struct volume_progress){ 0 };
	r->at++;
	next_volume(r);
}

static bool on_data(void *arg, const uint8_t *p, size_t n)
{
	return link_send(&((struct receiver *)arg)->link, p, n);
}

static void on_written(void *arg, size_t n)
{
	link_written(&((struct receiver *)arg)->link, n);
}

static void on_progress(void *arg, const struct volume_progress *p)
{
	((struct receiver *)arg)->now = *p;
}

static void on_job_end(void *arg, int code, const struct mesh_err *err)
{
	struct receiver *r = arg;
	r->link.job = NULL;
	r->received = !code;
	if (code)
		fail(r, &r->order.to, mesh_err_text(err, code));
	else
		maybe_whole(r);
}

/* Only labels, the time and the passes are taken over: options from another node could make this one mount anything. */
static void take_meta(struct receiver *r, const uint8_t *p, size_t n)
{
	static const struct volume_job_ops ops = { on_data, on_written, on_progress, .on_end = on_job_end };
	struct agent_volume *meta = LIST_ADD(&r->metas);
	struct mesh_err err = { 0 };
	r->state = COPYING;
	if (sch_decode(&agent_volume_schema, meta, p, n)) {
		fail(r, &r->order.from, "its description cannot be read");
		return;
	}
	smap_clear(&meta->options);
	str_set(&meta->name, r->order.volumes.v[r->at]);
	str_set(&meta->driver, "local");
	const struct md_stamp *stamp = md_stamp_named(&r->order.received, meta->name);
	sch_replace(&md_stamp_schema, &meta->stamp, stamp ? stamp : &(struct md_stamp){ 0 });
	meta->taken_at = r->order.every_ns ? r->metas.v[0].taken_at : 0;
	if (r->order.every_ns && (!stamp || meta->taken_at <= 0 || (stamp->id && stamp->id != meta->created_at)))
		fail(r, &r->order.from, "it is not the volume that the leader has named");
	else if ((r->order.every_ns ? agent_standby_receive : agent_move_receive)(r->t->env.agent, r->order.id, meta,
	                                                                          &ops, r, &r->link.job, &err))
		fail(r, &r->order.to, err.msg);
}

static bool may_call_again(const struct receiver *r)
{
	return r->state == CALLING && uv_now(r->t->env.loop) - r->calling_since < CALLING_MS;
}

static void on_frame(void *arg, uint16_t type, uint32_t stream, const uint8_t *p, size_t n)
{
	struct receiver *r = arg;
	(void)stream;
	if (type == NET_CALL && r->state == CALLING)
		take_meta(r, p, n);
	else if (!link_frame(&r->link, type, p, n))
		fail(r, &r->order.from, "it sent a frame that does not belong to a copy");
}

static void on_again(uv_timer_t *timer)
{
	call(timer->data);
}

static void call_failed(struct receiver *r, const struct mesh_err *err)
{
	if (may_call_again(r)) {
		uv_timer_start(&r->again, on_again, r->again_ms, 0);
		r->again_ms = 2 * r->again_ms < LINK_TICK_MS ? 2 * r->again_ms : LINK_TICK_MS;
		return;
	}
	CLEAN_FREE char *why =
		xasprintf("%s: %s", r->state == CALLING ? "the node cannot be reached" : "the connection was lost",
	                  mesh_err_text(err, MESH_E_CLOSED));
	fail(r, &r->order.from, why);
}

static void on_end(void *arg, enum rpc_dial_state state, const struct mesh_err *err)
{
	struct receiver *r = arg;
	r->dial = NULL;
	r->link.conn = NULL;
	if (state != RPC_ANSWERED || (err->code == MESH_E_FORBIDDEN && may_call_again(r))) {
		call_failed(r, err);
	} else if (err->code || r->state != COPYING) {
		fail(r, &r->order.from, mesh_err_text(err, MESH_E_PROTOCOL));
	} else {
		r->sent = true;
		if (r->link.job)
			volume_job_write(r->link.job, NULL, 0);
		maybe_whole(r);
	}
}

static void call(struct receiver *r)
{
	static const struct rpc_dial_ops ops = { on_frame, on_end, DIAL_MS, DIAL_MS };
	char *args[] = { r->order.id, r->order.volumes.v[r->at] };
	struct wire_call want = { (char *)(uintptr_t)TRANSFER_CALL, .since = r->order.pass,
		                  .until = r->at ? r->metas.v[0].taken_at : 0, .args = { .v = args, .n = 2 } };
	struct mesh_err err = { 0 };
	r->sent = r->received = false;
	r->dial = rpc_dial(r->t->env.port, r->order.from.s, NULL, &want, &ops, r, &err);
	if (r->dial)
		r->link = (struct link){ .conn = r->dial->conn };
	else
		call_failed(r, &err);
}

static void on_tick(uv_timer_t *timer)
{
	struct receiver *r = timer->data;
	if (r->link.conn && !link_tick(&r->link))
		fail(r, &r->order.from, "the node is silent");
	else
		report(r);
}

static void on_due(uv_timer_t *timer)
{
	struct receiver *r = timer->data;
	sch_list_clear(&agent_volume_schema, &r->metas);
	str_set(&r->error, NULL);
	r->before = r->now = (struct volume_progress){ 0 };
	r->at = 0;
	r->answers = r->asked;
	r->began = uv_now(timer->loop);
	uv_timer_start(&r->tick, on_tick, LINK_TICK_MS, LINK_TICK_MS);
	next_volume(r);
}

/* ---- orders ---- */

static struct receiver *find(const struct transfers *t, const struct wire_move *o)
{
	for (size_t i = 0; i < t->receivers.len; i++) {
		struct receiver *r = t->receivers.data[i];
		if (!r->dropped && streq(r->order.id, o->id) && r->order.pass == o->pass)
			return r;
	}
	return NULL;
}

bool receiver_is_done(const struct transfers *t, const struct wire_move *order)
{
	const struct receiver *r = find(t, order);
	return r && r->state == OVER && !r->error;
}

static void on_asker_gone(void *arg)
{
	struct receiver *r = arg;
	r->asked = NULL;
	r->answers = false;
}

void receivers_serve(struct transfers *t, struct rpc_call *call)
{
	const struct wire_move *o = transfers_order(t, call->request->args.v[0]);
	struct receiver *r = o && o->every_ns && ID_EQ(o->from, net_peer_of(call->conn)->node) ? find(t, o) : NULL;
	if (!r || r->asked) {
		rpc_fail(call, MESH_E_FORBIDDEN, "the leader has not told it to keep this standby");
		return;
	}
	r->asked = call;
	rpc_defer(call, on_asker_gone, r);
	schedule(r);
}

/* The passes of a move work in one folder. */
static void start_waiting(struct transfers *t)
{
	for (size_t i = 0; i < t->receivers.len; i++) {
		struct receiver *r = t->receivers.data[i];
		bool waits = false;
		for (size_t k = 0; k < i; k++)
			waits |= streq(t->receivers.data[k]->order.id, r->order.id);
		if (r->state == WAITING && !waits)
			next_volume(r);
	}
}

static void add(struct transfers *t, const struct wire_move *o)
{
	struct receiver *r = XNEW(struct receiver);
	*r = (struct receiver){ .t = t, .began = uv_now(t->env.loop), .handles = 2 };
	sch_copy(&wire_move_schema, &r->order, o);
	(void)uv_timer_init(t->env.loop, &r->tick); /* neither can fail */
	(void)uv_timer_init(t->env.loop, &r->again);
	r->tick.data = r->again.data = r;
	uv_timer_start(&r->tick, on_tick, LINK_TICK_MS, LINK_TICK_MS);
	vec_push(&t->receivers, r);
}

/* The stamps and the interval of a standby change under one id. */
static void update(struct receiver *r, const struct wire_move *o)
{
	report(r); /* a new leader has not heard it */
	if (!r->order.every_ns || !o->every_ns)
		return;
	md_stamps_set(&r->order.received, &o->received);
	r->order.every_ns = o->every_ns;
	schedule(r);
}

void receivers_follow(struct transfers *t)
{
	for (size_t i = 0; i < t->receivers.len; i++) {
		struct receiver *r = t->receivers.data[i];
		const struct wire_move *o = transfers_order(t, r->order.id);
		if (r->dropped || (o && o->pass == r->order.pass && strs_same_set(&o->volumes, &r->order.volumes)))
			continue;
		r->dropped = true;
		answer(r, "the node keeps that standby no more");
		stop(r);
		if (r->install)
			volume_install_cancel(r->install);
		maybe_free(r);
	}
	LIST_EACH(&t->orders.moves, const struct wire_move, o) {
		struct receiver *r = find(t, o);
		if (r)
			update(r, o);
		else if (o->pass && o->volumes.n && ID_EQ(o->to, rpc_port_self(t->env.port)))
			add(t, o);
	}
	start_waiting(t);
}
