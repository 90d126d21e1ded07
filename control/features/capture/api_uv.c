/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * POST /_mesh/services/{id}/capture: calls each node that has a task of the service, and passes its records on unread.
 * A node gets credit only while the client's connection has room, so the manager holds MUX_CREDIT and a batch for each.
 */
#include "base/core/mem.h"
#include "base/net/capture.h"
#include "control/api/common/handler.h"
#include "control/api/http/duplex.h"
#include "control/features/capture/order.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

constexpr uint64_t LOOK_MS = 100;
constexpr uint64_t RETRY_MS = 1000;
constexpr uint64_t LAST_COUNTS_MS = 3000; /* After a stop, a node may be silent for so long. */
constexpr size_t BATCH_BYTES_MAX = CAPTURE_FRAME_MAX / 2;
constexpr size_t OWED_BYTES_MAX = CAPTURE_FRAME_MAX;
constexpr size_t HOSTNAME_MAX = 255;

struct source {
	struct capture *capture;
	node_id node;
	char *hostname;
	struct rpc_ask *ask; /* NULL: no call is open. */
	size_t owed;         /* This credit goes back when the client has room. */
	uint64_t heard_ms, retry_ms;
	bool told; /* The client knows that the node's packets are missing. */
};

struct capture {
	struct api *api;
	struct duplex *client;
	service_id service;
	char *order;        /* JSON */
	struct map sources; /* node id -> struct source */
	uv_timer_t timer;
	uint64_t heard_ms, sent_ms;
	bool full;            /* The client takes no more for now. */
	const char *stopping; /* This is the text of the last frame, once the nodes are told to stop. */
	bool ended;           /* All calls have ended. */
};

static uint64_t now_ms(const struct capture *c)
{
	return uv_now(c->api->loop);
}

/* Returns NULL if this node is no manager any more. */
static struct store *store_of(const struct capture *c)
{
	return c->api->closing ? NULL : c->api->ops->store(c->api->arg);
}

static void send_frame(struct capture *c, enum capture_frame_kind kind, const char *node, const void *p, size_t n)
{
	CLEAN_BUF struct buf out = { 0 };

	capture_frame_encode(&(struct capture_frame){ kind, node, p, n }, &out);
	c->full = !duplex_write_framed(c->client, out.data, out.len);
	c->sent_ms = now_ms(c);
}

static void send_text(struct capture *c, enum capture_frame_kind kind, const char *node, const char *text)
{
	send_frame(c, kind, node, text, strlen(text));
}

/* ---- the end ---- */

static void cancel_calls(struct capture *c)
{
	c->ended = true;
	MAP_FOREACH(&c->sources, e) {
		struct source *s = e->value;
		rpc_ask_cancel(TAKE(s->ask));
	}
}

static void end(struct capture *c)
{
	cancel_calls(c);
	(void)uv_timer_stop(&c->timer);
	duplex_end(c->client);
}

/* The client closes first. Otherwise its next byte would cause a reset, which destroys what it has not read. */
static void end_if_stopped(struct capture *c)
{
	if (!c->stopping || c->ended)
		return;
	MAP_FOREACH(&c->sources, e)
		if (((const struct source *)e->value)->ask)
			return;

	send_text(c, CAPTURE_DONE, "", c->stopping);
	c->ended = true;
}

static void stop(struct capture *c, const char *why)
{
	if (c->stopping)
		return;

	c->stopping = why;
	MAP_FOREACH(&c->sources, e) {
		struct source *s = e->value;
		s->heard_ms = now_ms(c);
		if (s->ask)
			rpc_ask_write(s->ask, &(uint8_t){ CAPTURE_STOP }, 1);
	}
	end_if_stopped(c);
}

/* ---- nodes ---- */

static void tell_gap(struct source *s, const char *why)
{
	if (!s->told)
		send_text(s->capture, CAPTURE_GAP, s->hostname, why);
	s->told = true;
}

static void give_up(struct source *s, const char *why)
{
	rpc_ask_cancel(TAKE(s->ask));
	s->retry_ms = now_ms(s->capture) + RETRY_MS;
	tell_gap(s, why);
}

static void give_credit(struct source *s)
{
	if (s->capture->full)
		return;
	if (s->ask)
		rpc_ask_consumed(s->ask, s->owed);
	s->owed = 0;
	s->heard_ms = now_ms(s->capture);
}

static void on_records(void *arg, const char *, const char *p, size_t n)
{
	struct source *s = arg;

	s->owed += n;
	if (n > BATCH_BYTES_MAX || s->owed > OWED_BYTES_MAX) {
		give_up(s, "it sends more than it may");
		return;
	}
	s->told = false;
	send_frame(s->capture, CAPTURE_RECORDS, s->hostname, p, n);
	give_credit(s);
}

static bool may_run(const struct md_task *t)
{
	return !ID_EMPTY(t->node) && !md_task_ended(t);
}

static bool has_tasks(const struct source *s, const struct store *store)
{
	struct store_list tasks = store_tasks_of_service(store, s->capture->service.s);

	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (may_run(t) && streq(t->node.s, s->node.s))
			return true;
	}
	return false;
}

static void on_node_end(void *arg, const char *, int code, const struct mesh_err *err)
{
	struct source *s = arg;
	const struct store *store = store_of(s->capture);

	if (code && (!store || has_tasks(s, store)))
		tell_gap(s, mesh_err_text(err, code));
}

static void on_ask_end(void *arg)
{
	struct source *s = arg;

	s->ask = NULL;
	s->retry_ms = now_ms(s->capture) + RETRY_MS;
	end_if_stopped(s->capture);
}

static void call_node(struct source *s)
{
	static const struct rpc_ask_ops ops = { on_records, on_node_end, on_ask_end };
	struct capture *c = s->capture;
	const struct rpc_question q = { CAPTURE_CALL, { &c->order, 1 }, RPC_NO_DEADLINE, s->node.s };

	s->ask = c->api->ops->ask(c->api->arg, &q, &ops, s);
}

static void add_node(struct capture *c, const struct store *store, const char *id)
{
	const struct md_node *n = store_get(store, STORE_NODE, id);
	struct source *s = MAP_ENSURE(&c->sources, id, struct source);

	if (!s->capture) {
		*s = (struct source){ .capture = c, .hostname = xstrndup(n ? md_node_name(n) : id, HOSTNAME_MAX) };
		mesh_id_set(s->node.s, id);
	}
	/* A new call has new credit, so it waits until the client has taken the records of the last one. */
	if (s->ask || s->owed || now_ms(c) < s->retry_ms)
		return;

	if (!n)
		tell_gap(s, "it was removed from the cluster");
	else if (md_node_absent(n))
		tell_gap(s, "it is down");
	else
		call_node(s);
}

/* A node is called as soon as it is given a task, and then finds the running tasks by itself. */
static void add_nodes(struct capture *c, const struct store *store)
{
	struct store_list tasks = store_tasks_of_service(store, c->service.s);

	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (may_run(t))
			add_node(c, store, t->node.s);
	}
}

static void give_up_silent_nodes(struct capture *c)
{
	MAP_FOREACH(&c->sources, e) {
		struct source *s = e->value;
		if (s->ask && !c->full && now_ms(c) - s->heard_ms > LAST_COUNTS_MS)
			give_up(s, "it has not sent its last packets and counts");
	}
	end_if_stopped(c);
}

static void on_look(uv_timer_t *timer)
{
	struct capture *c = CONTAINER_OF(timer, struct capture, timer);
	const struct store *store = store_of(c);

	if (!store || now_ms(c) - c->heard_ms > (uint64_t)CAPTURE_SILENT_MS) {
		end(c);
		return;
	}
	if (c->ended)
		return;
	if (!c->full && now_ms(c) - c->sent_ms >= (uint64_t)CAPTURE_ALIVE_MS)
		send_text(c, CAPTURE_NOTE, "", "");

	if (c->stopping)
		give_up_silent_nodes(c);
	else if (store_get(store, STORE_SERVICE, c->service.s))
		add_nodes(c, store);
	else
		stop(c, "the service was removed");
}

/* ---- the client ---- */

static void on_input(void *arg, const uint8_t *p, size_t n)
{
	struct capture *c = arg;

	c->heard_ms = now_ms(c);
	if (!n)
		end(c);
	else if (memchr(p, CAPTURE_STOP, n))
		stop(c, "");
}

static void on_drained(void *arg)
{
	struct capture *c = arg;

	c->full = false;
	MAP_FOREACH(&c->sources, e)
		give_credit(e->value);
}

static void source_free(struct source *s)
{
	free(s->hostname);
	free(s);
}

static void on_timer_closed(uv_handle_t *h)
{
	CLEAN_FREE struct capture *c = CONTAINER_OF((uv_timer_t *)h, struct capture, timer);

	map_fini_with(&c->sources, source_free);
	free(c->order);
	api_handle_closed(c->api);
}

static void on_closed(void *arg, bool)
{
	struct capture *c = arg;

	cancel_calls(c);
	uv_close((uv_handle_t *)&c->timer, on_timer_closed);
}

static bool has_running_task(const struct store *store, const char *service)
{
	struct store_list tasks = store_tasks_of_service(store, service);

	for (size_t i = 0; i < tasks.n; i++)
		if (((const struct md_task *)tasks.v[i])->status.state == MD_TASK_RUNNING)
			return true;
	return false;
}

static void begin(struct req *r, const struct capture_order *order)
{
	static const struct duplex_ops ops = { on_input, on_drained, on_closed };
	struct capture *c = XNEW(struct capture);
	struct jw w = { 0 };

	md_json_write(&w, &capture_order_schema, order);
	*c = (struct capture){ .api = r->api, .service = order->service, .order = buf_take_str(&w.b) };
	c->heard_ms = c->sent_ms = now_ms(c);
	(void)uv_timer_init(c->api->loop, &c->timer); /* cannot fail */
	api_handle_opened(c->api);

	bool runs = has_running_task(r->store, c->service.s);
	c->client = req_duplex(r, &(struct duplex_spec){ .framed = true }, &ops, c);
	if (!c->client) {
		on_closed(c, false);
		return;
	}
	if (!runs)
		send_text(c, CAPTURE_NOTE, "", "the service has no running task: waiting for one");
	add_nodes(c, store_of(c));
	(void)uv_timer_start(&c->timer, on_look, LOOK_MS, LOOK_MS);
}

static int check(struct req *r, const struct md_service *svc, const struct capture_order *order, struct mesh_err *err)
{
	LIST_EACH(&svc->spec.task.networks, const struct md_network_config, on)
		if (streq(on->target, "host"))
			return mesh_fail(err, MESH_E_CONFLICT,
			                 "service %s is on the host's network, where its packets cannot be told from "
			                 "the machine's: run tcpdump on its nodes",
			                 svc->spec.name);
	if (!req_header(r, "Upgrade"))
		return mesh_fail(err, MESH_E_INVALID, "a capture needs the header \"Upgrade: tcp\"");
	if (!r->api->ops->ask)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "this daemon cannot ask other nodes");
	return capture_order_check(order, err);
}

static void api_mesh_capture(struct req *r)
{
	struct mesh_err err = { 0 };
	SCH_LOCAL(capture_order, order);

	const struct md_service *svc = need_object(r, STORE_SERVICE);
	if (!svc || req_decode(r, &capture_order_schema, &order))
		return;
	int rc = check(r, svc, &order, &err);
	if (rc) {
		req_fail(r, rc, &err);
		return;
	}

	mesh_id_set(order.service.s, svc->meta.id);
	begin(r, &order);
}

const struct route capture_routes[] = {
	{ "POST", "/_mesh/services/{}/capture", api_mesh_capture, R_MANAGER },
	{ 0 },
};
