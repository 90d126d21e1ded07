/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Runs one pass of a move: fetches its volumes one after the other, and after the last pass makes them volumes. For a
 * standby it repeats such a last pass by a timer.
 */
#include <sys/param.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "control/features/volumes/transfer/transfer_int.h"

#define REDIAL_MS 50     /* The sender may get its order later than this node. The delay doubles up to a tick. */
#define CALLING_MS 10000 /* The sender must accept a call within this time. */
#define DIAL_MS 60000    /* The timeouts of the connection and of the link are shorter. */
#define RETRY_MS 1000ull /* A standby waits this long after a failed pass. The delay doubles up to its interval. */
#define RETRY_DOUBLINGS_MAX 20

enum state {
	WAITING, /* The pass before this one has not ended yet. */
	CALLING,
	COPYING,
	INSTALLING,
	OVER, /* The report is final, or a standby waits for its next pass. */
};

struct receiver {
	struct transfers *t;
	struct wire_move order;
	enum state state;
	bool dropped; /* The order is gone, so the receiver is freed when nothing runs. */
	struct link link;
	struct rpc_dial *dial;
	bool sent, received;                      /* The sender's program has succeeded, and this node's has. */
	SCH_LIST(struct agent_volume) metas;      /* Each volume that was begun has one. */
	size_t volume_index;                      /* This volume of the order is being fetched. */
	struct volume_progress finished, current; /* finished is the sum of the earlier volumes. */
	struct volume_install *install;
	uint64_t calling_since, redial_ms;
	uint64_t began, ended; /* These are the times of the pass, by uv_now. */
	unsigned failures;     /* This many passes have failed in a row. */
	char *error;
	struct rpc_call *request; /* With this call, the sender waits for a pass out of turn. */
	bool serves_request;      /* The running pass began after that request. */
	uv_timer_t tick;
	uv_timer_t wakeup; /* It starts the next call, or the next pass of a standby. */
	int handles;
};

static void call_sender(struct receiver *r);
static void on_due(uv_timer_t *timer);

static void report(const struct receiver *r)
{
	if (r->dropped)
		return;
	if (order_is_standby(&r->order) && r->state != OVER)
		return;

	struct wire_moved m = { .pass = r->order.pass,
		                .done = r->state == OVER && !r->error,
		                .total_bytes = r->finished.total_bytes + r->current.total_bytes,
		                .done_bytes = r->finished.done_bytes + r->current.done_bytes,
		                .sent_bytes = r->finished.sent_bytes + r->current.sent_bytes,
		                .error = r->error };
	mesh_id_set(m.id, r->order.id);
	(void)rpc_leader_send(r->t->env.leader, WIRE_MOVED, &m); /* The next leader is told anew. */
}

/* ---- the end ---- */

static void start_waiting(struct transfers *t);

static void on_timer_closed(uv_handle_t *h)
{
	struct receiver *r = h->data;
	struct transfers *t = r->t;
	r->handles--;
	if (r->handles)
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
	uv_close((uv_handle_t *)&r->wakeup, on_timer_closed);
}

static void stop(struct receiver *r)
{
	r->state = OVER;
	uv_timer_stop(&r->tick);
	uv_timer_stop(&r->wakeup);

	r->link.conn = NULL;
	if (r->link.job)
		volume_job_cancel(TAKE(r->link.job));
	rpc_dial_cancel(TAKE(r->dial));
}

static uint64_t next_pass_at(const struct receiver *r)
{
	uint64_t every_ms = (uint64_t)r->order.every_ns / NS_PER_MS;
	if (!r->failures)
		return r->began + every_ms;

	uint64_t backoff_ms = RETRY_MS << MIN(r->failures - 1, RETRY_DOUBLINGS_MAX);
	return r->ended + MIN(every_ms, backoff_ms);
}

static void schedule(struct receiver *r)
{
	if (!order_is_standby(&r->order) || r->state != OVER)
		return;

	uint64_t now = uv_now(r->t->env.loop);
	uint64_t due = r->request ? now : next_pass_at(r);
	uv_timer_start(&r->wakeup, on_due, due > now ? due - now : 0, 0);
}

/* Answers the sender's request, if there is one. why is NULL if the pass has succeeded. */
static void answer(struct receiver *r, const char *why)
{
	if (r->request && why)
		rpc_fail(TAKE(r->request), MESH_E_RUNTIME, why);
	else if (r->request)
		rpc_end(TAKE(r->request), 0, NULL);
	r->serves_request = false;
}

static void end_pass(struct receiver *r)
{
	r->ended = uv_now(r->t->env.loop);
	r->failures = r->error ? r->failures + 1 : 0;

	stop(r);
	report(r);
	if (r->serves_request)
		answer(r, r->error);
	schedule(r);
}

static const char *title_of(const struct receiver *r)
{
	const char *name = r->order.volumes.v[r->volume_index];
	return smap_get(&r->order.paths, name) ?: name;
}

/* Ends the pass with an error that has happened on node. */
static void fail(struct receiver *r, const node_id *node, const char *why)
{
	const char *name = rpc_port_name(r->t->env.port, node->s);
	if (r->volume_index < r->order.volumes.n)
		r->error = xasprintf("volume %s on %s: %s", title_of(r), name, why);
	else
		r->error = xasprintf("%s: %s", name, why);

	if (order_is_standby(&r->order))
		log_warn("a standby was not refreshed reason=\"%s\"", r->error);
	else
		log_warn("a pass of a move has failed move=%s pass=%u reason=\"%s\"", r->order.id, r->order.pass,
		         r->error);
	end_pass(r);
}

static void succeed(struct receiver *r)
{
	if (order_is_standby(&r->order))
		log_info("a standby was refreshed volume=%s bytes=%llu sent=%llu", r->order.volumes.v[0],
		         (unsigned long long)r->finished.total_bytes, (unsigned long long)r->finished.sent_bytes);
	else
		log_info("volumes came from another node move=%s pass=%u last=%d bytes=%llu sent=%llu", r->order.id,
		         r->order.pass, r->order.last, (unsigned long long)r->finished.total_bytes,
		         (unsigned long long)r->finished.sent_bytes);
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
	if (r->volume_index < r->order.volumes.n) {
		r->state = CALLING;
		r->calling_since = uv_now(r->t->env.loop);
		r->redial_ms = REDIAL_MS;
		call_sender(r);
	} else if (order_is_standby(&r->order)) {
		r->state = INSTALLING;
		r->install =
			agent_standby_install(r->t->env.agent, r->order.id, r->metas.v, r->metas.n, on_installed, r);
	} else if (r->order.last) {
		r->state = INSTALLING;
		r->install = agent_move_install(r->t->env.agent, r->order.id, r->metas.v, r->metas.n, on_installed, r);
	} else if (r->order.paths.n) {
		/* What would stop the last pass stops this one, while the tasks still run. */
		r->state = INSTALLING;
		r->install = agent_move_compare(r->t->env.agent, r->order.id, r->metas.v, r->metas.n, on_installed, r);
	} else {
		succeed(r);
	}
}

static void finish_volume_if_done(struct receiver *r)
{
	if (!r->sent || !r->received)
		return;

	r->finished.done_bytes += r->current.done_bytes;
	r->finished.total_bytes += r->current.total_bytes;
	r->finished.sent_bytes += r->current.sent_bytes;
	r->current = (struct volume_progress){ 0 };

	r->volume_index++;
	next_volume(r);
}

static bool on_data(void *arg, const uint8_t *p, size_t n)
{
	struct receiver *r = arg;
	return link_send(&r->link, p, n);
}

static void on_written(void *arg, size_t n)
{
	struct receiver *r = arg;
	link_written(&r->link, n);
}

static void on_progress(void *arg, const struct volume_progress *p)
{
	struct receiver *r = arg;
	r->current = *p;
}

static void on_job_end(void *arg, int code, const struct mesh_err *err)
{
	struct receiver *r = arg;
	r->link.job = NULL;
	r->received = !code;

	if (code)
		fail(r, &r->order.to, mesh_err_text(err, code));
	else
		finish_volume_if_done(r);
}

static int start_job(struct receiver *r, const struct agent_volume *meta, struct mesh_err *err)
{
	static const struct volume_job_ops ops = {
		.on_data = on_data,
		.on_written = on_written,
		.on_progress = on_progress,
		.on_end = on_job_end,
	};

	if (order_is_standby(&r->order))
		return agent_standby_receive(r->t->env.agent, r->order.id, meta, &ops, r, &r->link.job, err);
	return agent_move_receive(r->t->env.agent, r->order.id, meta, &ops, r, &r->link.job, err);
}

/* Returns whether meta describes a snapshot of the volume that the leader's stamp names. stamp may be NULL. */
static bool is_ordered_snapshot(const struct agent_volume *meta, const struct md_stamp *stamp)
{
	if (!stamp || meta->taken_at <= 0)
		return false;
	return !stamp->id || stamp->id == meta->created_at;
}

/* Only labels, the time and the passes are taken over: options from another node could make this one mount anything. */
static void receive_meta(struct receiver *r, const uint8_t *p, size_t n)
{
	struct agent_volume *meta = LIST_ADD(&r->metas);
	r->state = COPYING;
	if (sch_decode(&agent_volume_schema, meta, p, n)) {
		fail(r, &r->order.from, "its description cannot be read");
		return;
	}

	smap_clear(&meta->options);
	str_set(&meta->name, r->order.volumes.v[r->volume_index]);
	str_set(&meta->driver, "local");
	str_set(&meta->path, smap_get(&r->order.paths, meta->name)); /* Only the leader says where files go. */
	str_set(&meta->proof.moved_from, NULL);
	const struct md_stamp *stamp = md_stamp_named(&r->order.received, meta->name);
	sch_replace(&md_stamp_schema, &meta->stamp, stamp ? stamp : &(struct md_stamp){ 0 });

	bool standby = order_is_standby(&r->order);
	meta->taken_at = standby ? r->metas.v[0].taken_at : 0;
	if (standby && !is_ordered_snapshot(meta, stamp)) {
		fail(r, &r->order.from, "it is not the volume that the leader has named");
		return;
	}

	struct mesh_err err = { 0 };
	if (start_job(r, meta, &err))
		fail(r, &r->order.to, err.msg);
}

static bool may_call_again(const struct receiver *r)
{
	return r->state == CALLING && uv_now(r->t->env.loop) - r->calling_since < CALLING_MS;
}

static void on_frame(void *arg, uint16_t type, uint32_t, const uint8_t *p, size_t n)
{
	struct receiver *r = arg;

	if (type == NET_CALL && r->state == CALLING)
		receive_meta(r, p, n);
	else if (!link_frame(&r->link, type, p, n))
		fail(r, &r->order.from, "it sent a frame that does not belong to a copy");
}

static void on_redial(uv_timer_t *timer)
{
	call_sender(timer->data);
}

static void call_failed(struct receiver *r, const struct mesh_err *err)
{
	if (may_call_again(r)) {
		uv_timer_start(&r->wakeup, on_redial, r->redial_ms, 0);
		r->redial_ms = MIN(2 * r->redial_ms, LINK_TICK_MS);
		return;
	}

	const char *what = r->state == CALLING ? "the node cannot be reached" : "the connection was lost";
	CLEAN_FREE char *why = xasprintf("%s: %s", what, mesh_err_text(err, MESH_E_CLOSED));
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
		finish_volume_if_done(r);
	}
}

static void call_sender(struct receiver *r)
{
	static const struct rpc_dial_ops ops = { on_frame, on_end, DIAL_MS, DIAL_MS };
	char *args[] = { r->order.id, r->order.volumes.v[r->volume_index] };
	struct wire_call want = { (char *)(uintptr_t)TRANSFER_CALL, .since = r->order.pass,
		                  .until = r->volume_index ? r->metas.v[0].taken_at : 0,
		                  .args = { .v = args, .n = 2 } };
	struct mesh_err err = { 0 };

	r->sent = false;
	r->received = false;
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
	r->finished = (struct volume_progress){ 0 };
	r->current = (struct volume_progress){ 0 };
	r->volume_index = 0;

	r->serves_request = r->request != NULL;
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

static void on_request_gone(void *arg)
{
	struct receiver *r = arg;
	r->request = NULL;
	r->serves_request = false;
}

/* Returns the receiver of the standby that the call names, or NULL. The caller must be that standby's source. */
static struct receiver *find_requested(const struct transfers *t, const struct rpc_call *call)
{
	const struct wire_move *o = transfers_order(t, call->request->args.v[0]);
	if (!o || !order_is_standby(o))
		return NULL;
	if (!ID_EQ(o->from, net_peer_of(call->conn)->node))
		return NULL;
	return find(t, o);
}

void receivers_serve(struct transfers *t, struct rpc_call *call)
{
	struct receiver *r = find_requested(t, call);
	if (!r || r->request) {
		rpc_fail(call, MESH_E_FORBIDDEN, "the leader has not told it to keep this standby");
		return;
	}

	r->request = call;
	rpc_defer(call, on_request_gone, r);
	schedule(r);
}

static bool has_earlier_pass(const struct transfers *t, size_t index)
{
	const char *id = t->receivers.data[index]->order.id;
	for (size_t i = 0; i < index; i++)
		if (streq(t->receivers.data[i]->order.id, id))
			return true;
	return false;
}

/* The passes of a move work in one folder, so each waits until the one before it is freed. */
static void start_waiting(struct transfers *t)
{
	for (size_t i = 0; i < t->receivers.len; i++) {
		struct receiver *r = t->receivers.data[i];
		if (r->state == WAITING && !has_earlier_pass(t, i))
			next_volume(r);
	}
}

static void add(struct transfers *t, const struct wire_move *o)
{
	struct receiver *r = XNEW(struct receiver);
	*r = (struct receiver){ .t = t, .began = uv_now(t->env.loop), .handles = 2 };
	sch_copy(&wire_move_schema, &r->order, o);

	(void)uv_timer_init(t->env.loop, &r->tick); /* Neither call can fail. */
	(void)uv_timer_init(t->env.loop, &r->wakeup);
	r->tick.data = r;
	r->wakeup.data = r;
	uv_timer_start(&r->tick, on_tick, LINK_TICK_MS, LINK_TICK_MS);

	vec_push(&t->receivers, r);
}

/* The stamps and the interval of a standby change under one id. */
static void update(struct receiver *r, const struct wire_move *o)
{
	report(r); /* A new leader has not heard the report. */
	if (!order_is_standby(&r->order) || !order_is_standby(o))
		return;

	md_stamps_set(&r->order.received, &o->received);
	r->order.every_ns = o->every_ns;
	schedule(r);
}

static bool is_still_ordered(const struct receiver *r)
{
	const struct wire_move *o = transfers_order(r->t, r->order.id);
	return o && o->pass == r->order.pass && strs_same_set(&o->volumes, &r->order.volumes);
}

static void drop(struct receiver *r)
{
	r->dropped = true;
	answer(r, "the node keeps that standby no more");

	stop(r);
	if (r->install)
		volume_install_cancel(r->install);
	maybe_free(r);
}

void receivers_follow(struct transfers *t)
{
	for (size_t i = 0; i < t->receivers.len; i++) {
		struct receiver *r = t->receivers.data[i];
		if (!r->dropped && !is_still_ordered(r))
			drop(r);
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
