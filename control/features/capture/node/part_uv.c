/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A node's share in a capture: a tap on each running task of the service. Taps are read only while the call has credit.
 * So with a slow reader their sockets fill up, and the kernel drops and counts the further packets.
 */
#include <sys/param.h>

#include "base/core/mem.h"
#include "control/agent/containers.h"
#include "control/agent/task/events.h"
#include "control/blocking/work_uv.h"
#include "control/effects/node.h"
#include "control/features/capture/node/socket.h"
#include "control/features/capture/order.h"
#include "control/loop/handle_uv.h"
#include "control/model/labels/pod.h"
#include "control/rpc/call.h"

constexpr size_t CAPTURES_MAX = 16;
constexpr uint64_t LOOK_MS = 100;    /* Tasks that have started or ended are found this often. */
constexpr uint64_t REPORT_MS = 1000; /* Dropped packets are reported this often. */
constexpr size_t BATCH_BYTES = 64 << 10;
/* The sockets of a capture share SOCKETS_BYTES. */
constexpr size_t SOCKETS_BYTES = 32 << 20;
constexpr size_t SOCKET_BYTES_MIN = 256 << 10;
constexpr size_t SOCKET_BYTES_MAX = 4 << 20;
/* A tap that ends moves its packets to the backlog, so that a stalled reader keeps no namespace alive. */
constexpr size_t BACKLOG_PACKET_BYTES = 4 << 20;
constexpr size_t BACKLOG_BYTES_MAX = 8 << 20;
constexpr size_t SHORT_ID_LEN = 12;

struct tap {
	struct capture *capture;
	task_id task;
	int fd;
	uv_poll_t poll;
	bool parked; /* It has packets, and waits for credit. */
	bool runs;   /* The present look has found its task running. */
	uint64_t queued, read;
	uint64_t dropped; /* These are not reported yet. */
	struct work closing;
};

struct capture {
	struct part *part;
	struct rpc_call *call;
	service_id service;
	struct sock_fprog filter;
	int64_t began_ns;
	uv_timer_t timer;
	uint64_t reported_ms;
	struct VEC(struct tap *) taps;
	size_t turn;      /* This tap is the first to get new credit. */
	struct map known; /* task id -> its tap, or NULL if it has none any more or was reported as missed */
	struct VEC(struct buf) backlog; /* batches of whole records */
	size_t backlog_bytes;
	bool stopped;
};

struct part {
	const struct node_env *env;
	struct VEC(struct capture *) captures;
	struct capture_room *room; /* It is NULL before the first capture. */
};

/* ---- records ---- */

static void put(struct capture *c, const struct capture_record *r)
{
	if (!c->backlog.len || c->backlog.data[c->backlog.len - 1].len >= BATCH_BYTES)
		vec_push(&c->backlog, (struct buf){ 0 });

	struct buf *batch = &c->backlog.data[c->backlog.len - 1];
	size_t before = batch->len;
	capture_record_encode(r, batch);
	c->backlog_bytes += batch->len - before;
}

static void put_text(struct capture *c, enum capture_record_kind kind, const struct md_task *t, const char *text)
{
	struct capture_record r = { .kind = kind,
		                    .time_ns = (uint64_t)clock_wall_ns(),
		                    .number = md_pod_name(&t->service_labels) != NULL,
		                    .data = (const uint8_t *)text,
		                    .size = MIN(strlen(text), CAPTURE_TEXT_MAX) };

	mesh_id_set(r.task.s, t->meta.id);
	put(c, &r);
}

static void put_dropped(struct tap *t)
{
	if (!t->dropped)
		return;
	put(t->capture, &(struct capture_record){ .kind = CAPTURE_DROPPED,
	                                          .task = t->task,
	                                          .time_ns = (uint64_t)clock_wall_ns(),
	                                          .number = t->dropped });
	t->dropped = 0;
}

/* Reads until the socket is empty, or the backlog has so many bytes. */
static void put_packets(struct tap *t, size_t limit)
{
	struct capture *c = t->capture;
	struct capture_record r;

	while (c->backlog_bytes < limit && capture_socket_read(t->fd, c->part->room, &r)) {
		r.task = t->task;
		put(c, &r);
		t->read++;
	}
}

static void send_backlog(struct capture *c)
{
	while (c->backlog.len && !c->call->waits) {
		struct buf *batch = &c->backlog.data[0];
		(void)rpc_write_with_credit(c->call, batch->data, batch->len); /* call->waits has the result */
		c->backlog_bytes -= batch->len;
		buf_fini(batch);
		vec_remove(&c->backlog, 0);
	}
}

static void report_drops(struct capture *c)
{
	uint64_t now = uv_now(c->part->env->loop);
	if (c->call->waits || now - c->reported_ms < REPORT_MS)
		return;

	c->reported_ms = now;
	VEC_EACH(&c->taps, typeof(struct tap *), t)
		put_dropped(*t);
}

/* ---- taps ---- */

static void on_readable(uv_poll_t *poll, int, int)
{
	struct tap *t = CONTAINER_OF(poll, struct tap, poll);

	if (t->capture->call->waits) {
		t->parked = true;
		(void)uv_poll_stop(poll);
		return;
	}
	put_packets(t, BATCH_BYTES);
	send_backlog(t->capture);
}

static void close_socket(struct work *w)
{
	struct tap *t = CONTAINER_OF(w, struct tap, closing);
	close(TAKE_FD(t->fd));
}

static void on_socket_closed(struct work *w, int)
{
	CLEAN_FREE struct tap *t = CONTAINER_OF(w, struct tap, closing);
	if (t->fd >= 0) /* No thread has run. */
		close(t->fd);
}

static void on_poll_closed(uv_handle_t *h)
{
	struct tap *t = CONTAINER_OF((uv_poll_t *)h, struct tap, poll);

	t->closing.key = CAPTURE_CALL;
	work_start(h->loop, &t->closing, WORK_CPU, close_socket, on_socket_closed);
}

static void tap_close(struct tap *t)
{
	(void)map_put(&t->capture->known, t->task.s, NULL);
	vec_remove_item(&t->capture->taps, t);
	uv_close((uv_handle_t *)&t->poll, on_poll_closed);
}

/* Each packet that has passed the filter is then in the backlog, or counted there. */
static void tap_finish(struct tap *t)
{
	capture_socket_shut(t->fd);
	put_packets(t, BACKLOG_PACKET_BYTES);
	capture_socket_count(t->fd, &t->queued, &t->dropped);
	t->dropped += t->queued - t->read;
	put_dropped(t);
	tap_close(t);
}

static int tap_open(struct capture *c, const struct agent_container *container, struct mesh_err *err)
{
	CLEAN_CLOSE int fd = capture_socket_open(container->pid, &c->filter, err);
	if (fd < 0)
		return fd;
	CLEAN_FREE struct tap *t = XNEW(struct tap);
	int rc = uv_poll_init(c->part->env->loop, &t->poll, fd);
	if (rc)
		return mesh_fail(err, rc, "cannot watch a packet socket");

	t->capture = c;
	t->fd = TAKE_FD(fd);
	t->runs = true;
	mesh_id_set(t->task.s, container->task->meta.id);
	(void)uv_poll_start(&t->poll, UV_READABLE, on_readable);
	(void)map_put(&c->known, t->task.s, t);
	vec_push(&c->taps, TAKE(t));
	return 0;
}

static void share_memory(struct capture *c)
{
	VEC_EACH(&c->taps, typeof(struct tap *), t)
		capture_socket_resize((*t)->fd,
		                      MAX(SOCKET_BYTES_MIN, MIN(SOCKETS_BYTES / c->taps.len, SOCKET_BYTES_MAX)));
}

/* ---- following the tasks ---- */

/* Returns the name as "service logs" prints it. The caller frees it. */
static char *short_name(const struct agent_container *container)
{
	const char *id = strrchr(container->name, '.');
	return xstrndup(container->name, id ? (size_t)(id + 1 - container->name) + SHORT_ID_LEN : SIZE_MAX);
}

static void add_task(struct capture *c, const struct agent_container *container)
{
	CLEAN_FREE char *name = short_name(container);
	struct mesh_err err = MESH_ERR(MESH_E_CLOSED, "it has ended before its capture could begin");

	if (container->pid > 0 && !tap_open(c, container, &err)) {
		put_text(c, CAPTURE_BEGIN, container->task, name);
		share_memory(c);
		agent_container_event(*c->part->env->agent, container->id, "capture", &(struct str_map){ 0 });
		return;
	}

	CLEAN_FREE char *text = xasprintf("task %s is not captured: %s", name, err.msg);
	put_text(c, CAPTURE_MISSED, container->task, text);
	(void)map_put(&c->known, container->task->meta.id, NULL);
}

static bool on_container(void *arg, const struct agent_container *container)
{
	struct capture *c = arg;
	const char *id = container->task->meta.id;
	if (!streq(container->task->service.s, c->service.s))
		return true;

	struct tap *t = map_get(&c->known, id);
	bool runs = container->pid > 0;
	bool has_run = container->finished_at && container->started_at > c->began_ns;
	if (t)
		t->runs = runs;
	else if (!map_has(&c->known, id) && (runs || has_run))
		add_task(c, container);
	return true;
}

static void follow_tasks(struct capture *c)
{
	VEC_EACH(&c->taps, typeof(struct tap *), t)
		(*t)->runs = false;
	agent_each_container(*c->part->env->agent, true, on_container, c);

	for (size_t i = c->taps.len; i-- > 0;) {
		struct tap *t = c->taps.data[i];
		capture_socket_count(t->fd, &t->queued, &t->dropped);
		if (!t->runs)
			tap_finish(t);
	}
}

/* ---- the call ---- */

/* Its call has ended. */
static void capture_free(void *arg)
{
	struct capture *c = arg;

	while (c->taps.len) {
		capture_socket_shut(c->taps.data[0]->fd);
		tap_close(c->taps.data[0]);
	}
	vec_fini(&c->taps);
	map_fini(&c->known);
	vec_fini_with(&c->backlog, buf_fini);
	free(c->filter.filter);
	vec_remove_item(&c->part->captures, c);
	handle_close_free(&c->timer, c);
}

static void fail(struct capture *c, const char *why)
{
	rpc_fail(c->call, MESH_E_CLOSED, why);
	capture_free(c);
}

static void send_rest(struct capture *c)
{
	send_backlog(c);
	if (c->backlog.len)
		return;
	rpc_end(c->call, 0, NULL);
	capture_free(c);
}

static void on_look(uv_timer_t *timer)
{
	struct capture *c = CONTAINER_OF(timer, struct capture, timer);

	follow_tasks(c);
	report_drops(c);
	send_backlog(c);
	if (c->backlog_bytes > BACKLOG_BYTES_MAX)
		fail(c, "too many tasks have started while nothing was read");
}

/* Parked taps take turns, so that a busy task does not use up the credit of a quiet one. */
static void on_room(void *arg)
{
	struct capture *c = arg;
	if (c->stopped) {
		send_rest(c);
		return;
	}

	report_drops(c);
	send_backlog(c);
	for (size_t i = 0; i < c->taps.len && !c->call->waits; i++) {
		struct tap *t = c->taps.data[c->turn++ % c->taps.len];
		if (!t->parked)
			continue;
		t->parked = false;
		(void)uv_poll_start(&t->poll, UV_READABLE, on_readable);
		on_readable(&t->poll, 0, UV_READABLE);
	}
}

static bool on_stop(void *arg, const uint8_t *, size_t)
{
	struct capture *c = arg;

	c->stopped = true;
	(void)uv_timer_stop(&c->timer);
	while (c->taps.len)
		tap_finish(c->taps.data[0]);
	send_rest(c);
	return true;
}

static int read_order(const struct rpc_call *call, struct capture_order *out, struct mesh_err *err)
{
	const struct part *p = call->context;
	const char *json = call->request->args.n ? call->request->args.v[0] : "";

	if (p->captures.len >= CAPTURES_MAX)
		return mesh_fail(err, MESH_E_EXHAUSTED, "%zu captures run there already: end one", CAPTURES_MAX);
	int rc = md_json_decode(&capture_order_schema, out, json, strlen(json), NULL, err);
	if (rc)
		return rc;
	if (ID_EMPTY(out->service))
		return mesh_fail(err, MESH_E_INVALID, "the order names no service");
	return capture_order_check(out, err);
}

static void serve(struct rpc_call *call)
{
	static const struct rpc_call_ops ops = { .on_data = on_stop, .on_room = on_room };
	struct part *p = call->context;
	struct mesh_err err = { 0 };
	SCH_LOCAL(capture_order, order);

	int rc = read_order(call, &order, &err);
	if (rc) {
		rpc_end(call, rc, &err);
		return;
	}

	struct capture *c = XNEW(struct capture);
	*c = (struct capture){ .part = p,
		               .call = call,
		               .service = order.service,
		               .filter = capture_order_program(&order),
		               .began_ns = clock_wall_ns() };
	vec_push(&p->captures, c);
	if (!p->room)
		p->room = XNEW(struct capture_room);
	call->ops = &ops;
	rpc_defer(call, capture_free, c);
	(void)uv_timer_init(p->env->loop, &c->timer); /* cannot fail */
	(void)uv_timer_start(&c->timer, on_look, 0, LOOK_MS);
}

/* ---- hooks ---- */

static void *on_open(const struct node_env *env)
{
	struct part *p = XNEW(struct part);
	p->env = env;
	return p;
}

static void on_close(void *self)
{
	CLEAN_FREE struct part *p = self;

	for (size_t i = p->captures.len; i-- > 0;)
		fail(p->captures.data[i], "its daemon has stopped");
	vec_fini(&p->captures);
	free(p->room);
}

static const struct rpc_method methods[] = { { CAPTURE_CALL, NULL, serve }, { 0 } };

const struct node_hooks capture_agent = {
	.open = on_open,
	.close = on_close,
	.methods = methods,
};
