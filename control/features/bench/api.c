/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * POST /_mesh/bench: calls the receiver, and then the sender. The answer has a JSON object a line: the progress, and at
 * last "Result" or "Error". When the client goes, both calls are cancelled.
 */
#include <errno.h>

#include "base/core/mem.h"
#include "base/net/underlay.h"
#include "control/api/common/handler.h"
#include "control/features/bench/choose.h"
#include "control/features/bench/explain.h"

#define DEADLINE_MS 28000
static_assert(DEADLINE_MS < BENCH_LIFE_S * 1000, "the manager gives up before mesh-bench does");

struct end {
	struct run *run;
	node_id node;
	char *hostname, *addr;
	bool behind_nat;
	struct rpc_ask *ask; /* NULL: the call has not begun, or has ended */
	struct bench_report report;
	struct mesh_err failure;
};

struct run {
	struct api *api;
	struct stream *stream;
	struct end sender, receiver;
	const char *subnet;
	uint32_t port;
	char token[BENCH_TOKEN_BYTES + 1];
};

static void write_line(struct run *run, struct jw *w)
{
	jw_close(w, '}');
	buf_put_u8(&w->b, '\n');
	(void)stream_write(run->stream, w->b.data, w->b.len); /* there are only a few lines */
	buf_fini(&w->b);
}

static void write_progress(struct run *run, uint32_t done, const char *status)
{
	struct jw w = jw_begin('{');
	jw_kstr(&w, "From", run->sender.hostname);
	jw_kstr(&w, "To", run->receiver.hostname);
	jw_kstr(&w, "Status", status);
	jw_kint(&w, "Done", done);
	jw_kint(&w, "Steps", BENCH_STEPS);
	write_line(run, &w);
}

static void write_step(struct run *run, uint32_t step)
{
	static const char *const paths[BENCH_PATH_MAX] = { "bare link", "overlay", "virtual IP" };
	static const char *const measures[BENCH_MEASURE_MAX] = { "round trip", "connections", "one stream",
		                                                 "four streams" };
	CLEAN_FREE char *status = xasprintf("%s, %s", measures[bench_step_measure(step)], paths[bench_step_path(step)]);
	write_progress(run, step, status);
}

static void cancel_calls(struct run *run)
{
	rpc_ask_cancel(TAKE(run->sender.ask));
	rpc_ask_cancel(TAKE(run->receiver.ask));
}

static void finish(struct run *run, struct jw *last)
{
	cancel_calls(run);
	write_line(run, last);
	stream_end(run->stream);
}

static void fail(const struct end *e, const char *why)
{
	CLEAN_FREE char *text = xasprintf("node %s: %s", e->hostname, why);
	struct jw w = jw_begin('{');
	jw_kstr(&w, "Error", text);
	finish(e->run, &w);
}

static void copy_side(const struct end *e, struct bench_side *out)
{
	sch_copy(&bench_side_schema, out, &e->report.side);
	out->node = e->node;
	str_set(&out->hostname, e->hostname);
	out->behind_nat = e->behind_nat;
}

/* Returns the errno that keeps the node from listening on the bare link, or 0. */
static uint32_t listen_error_of(const struct end *e)
{
	if (e->behind_nat)
		return EADDRNOTAVAIL;
	return e->report.paths[BENCH_BARE].error;
}

static void succeed(struct run *run)
{
	SCH_LOCAL(bench_result, result);
	uint32_t listen_error = listen_error_of(&run->receiver);

	result.port = run->port;
	copy_side(&run->sender, &result.from);
	copy_side(&run->receiver, &result.to);
	for (int i = 0; i < BENCH_PATH_MAX; i++)
		sch_copy(&bench_path_schema, &result.paths[i], &run->sender.report.paths[i]);
	if (listen_error)
		result.paths[BENCH_BARE].error = listen_error;
	bench_explain(&result, !listen_error);

	struct jw w = jw_begin('{');
	jw_key(&w, "Result");
	md_json_write(&w, &bench_result_schema, &result);
	finish(run, &w);
}

static void call(struct end *e, const struct end *peer);

static void on_record(void *arg, const char *, const char *p, size_t n)
{
	struct end *e = arg;
	struct run *run = e->run;

	sch_clear(&bench_report_schema, &e->report);
	if (bench_report_decode(p, n, &e->report))
		fail(e, "its report cannot be read: give both nodes the manager's version of meshd");
	else if (e == &run->receiver && !run->sender.ask)
		call(&run->sender, e);
	else if (e == &run->sender && e->report.step < BENCH_STEPS)
		write_step(run, e->report.step);
	else if (e == &run->sender)
		succeed(run);
}

static void on_node_end(void *arg, const char *, int code, const struct mesh_err *err)
{
	struct end *e = arg;

	if (code == MESH_E_TIMEOUT)
		mesh_fail(&e->failure, code,
		          "the measurement has not ended in %d s: \"meshctl doctor\" tests the nodes",
		          DEADLINE_MS / 1000);
	else
		mesh_fail(&e->failure, MESH_E_CLOSED, "%s",
		          code ? mesh_err_text(err, code) : "it has ended the measurement");
}

/* The last report cancels both calls, so one that ends has failed. */
static void on_end(void *arg)
{
	struct end *e = arg;
	e->ask = NULL;
	fail(e, e->failure.msg);
}

static void call(struct end *e, const struct end *peer)
{
	static const struct rpc_ask_ops ops = { on_record, on_node_end, on_end };
	struct run *run = e->run;
	const struct bench_order order = { .sends = e == &run->sender,
		                           .peer = peer->node,
		                           .peer_addr = peer->addr,
		                           .subnet = (char *)run->subnet,
		                           .port = run->port,
		                           .token = run->token,
		                           .skips_bare = listen_error_of(peer) != 0 };
	struct jw w = { 0 };

	md_json_write(&w, &bench_order_schema, &order);
	CLEAN_FREE char *json = buf_take_str(&w.b);
	const struct rpc_question q = { BENCH_CALL, { &json, 1 }, DEADLINE_MS, e->node.s };
	if (run->api->ops->store(run->api->arg))
		e->ask = run->api->ops->ask(run->api->arg, &q, &ops, e);
	else
		fail(e, "the node that was asked is no manager any more: ask another");
}

static void end_init(struct end *e, struct run *run, const struct md_node *n)
{
	*e = (struct end){ .run = run, .hostname = xstrdup(md_node_name(n)) };
	mesh_id_set(e->node.s, n->meta.id);

	/* The peer finds its card by the route to addr, and the route to a placeholder leads to meshd's own device. */
	e->behind_nat = underlay_text_is_behind_nat(md_node_data_path(n));
	e->addr = xstrdup(e->behind_nat && n->status.addr ? n->status.addr : md_node_data_path(n));
}

static void end_fini(struct end *e)
{
	free(e->hostname);
	free(e->addr);
	sch_clear(&bench_report_schema, &e->report);
}

static void on_closed(void *arg)
{
	struct run *run = arg;
	cancel_calls(run);
	end_fini(&run->sender);
	end_fini(&run->receiver);
	free(run);
}

static int read_port(struct req *r, uint32_t *out, struct mesh_err *err)
{
	const char *text = req_query(r, "port");
	char *end = NULL;
	long port = text ? strtol(text, &end, 10) : BENCH_PORT;
	if ((end && *end) || port < BENCH_PORT_MIN || port > UINT16_MAX)
		return mesh_fail(err, MESH_E_INVALID, "port \"%.16s\": must be from %d to %d", text, BENCH_PORT_MIN,
		                 UINT16_MAX);
	*out = (uint32_t)port;
	return 0;
}

/* The daemon's own generator also makes ids, which are public. */
static void make_token(char out[BENCH_TOKEN_BYTES + 1])
{
	struct mesh_rng rng;
	mesh_rng_seed_random(&rng);
	mesh_base36_make(&rng, out, BENCH_TOKEN_BYTES);
}

static int plan(struct req *r, struct run *run, struct mesh_err *err)
{
	struct api_local_state local;
	struct bench_pair pair;

	if (!r->api->ops->ask)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "this daemon cannot ask other nodes");
	int rc = read_port(r, &run->port, err);
	if (rc)
		return rc;

	api_local(r->api, &local);
	rc = bench_choose_nodes(r->store, local.node_id, req_query(r, "from") ?: "", req_query(r, "to") ?: "", &pair,
	                        err);
	if (rc)
		return rc;
	run->subnet = bench_choose_subnet(r->store, &pair);
	if (!run->subnet)
		return mesh_fail(
			err, MESH_E_EXHAUSTED,
			"no subnet is free for the measurement: keep networks and routes out of 198.19.255.248/29");

	run->api = r->api;
	end_init(&run->sender, run, pair.from);
	end_init(&run->receiver, run, pair.to);
	make_token(run->token);
	return 0;
}

static void api_mesh_bench(struct req *r)
{
	static const struct stream_ops ops = { .closed = on_closed };
	struct mesh_err err = { 0 };
	struct run *run = XNEW(struct run);

	int rc = plan(r, run, &err);
	if (rc) {
		free(run);
		req_fail(r, rc, &err);
		return;
	}

	run->stream = req_stream(r, 200, "application/x-ndjson", &ops, run);
	write_progress(run, 0, "preparing");
	call(&run->receiver, &run->sender);
}

const struct route bench_routes[] = {
	{ "POST", "/_mesh/bench", api_mesh_bench, R_MANAGER },
	{ 0 },
};
