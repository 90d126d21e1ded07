/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A manager and a node in one process, over loopback: calls on the session and at the node port, and requests to the leader. */
#include "control/model/wire/tasks.h"
#include "control/rpc/ask.h"
#include "control/rpc/leader.h"
#include "control/rpc/mux.h"
#include "control/rpc/port.h"
#include "control/rpc/streams/logs.h"
#include "control/net/confined/process.h"
#include "tests/unit/control/net/net_fixture.h"

#define HOUR_MS 3600000
#define UNTIL(condition)                                                                                               \
	while (!(condition))                                                                                           \
	uv_run(&f.loop, UV_RUN_ONCE)

struct side {
	struct net_identity *identity;
	struct net_conn *conn;
	struct mux *mux;
	struct rpc_port port;
};
static struct {
	uv_loop_t loop;
	uv_timer_t limit;
	struct cluster cluster;
	struct net_listener *listener;
	struct side manager, node;
	struct rpc_leader leader;
	node_id id; /* the node's */
	unsigned jobs, cancels, ends, messages;
	char record[64];
	struct mesh_err err;
	enum rpc_dial_state state;
} f;

static void serve_echo(struct rpc_call *call)
{
	assert_int_equal(call->request->args.n, 1);
	rpc_answer(call, &(struct wire_volume){ call->request->args.v[0] });
}

static void count(void *counter)
{
	++*(unsigned *)counter;
}

static void serve_never(struct rpc_call *call)
{
	f.jobs++;
	rpc_defer(call, count, &f.cancels);
}

static const struct rpc_method methods[] = {
	{ "echo", &wire_volume_schema, serve_echo, RPC_JSON },
	{ "never", NULL, serve_never },
	{ "public", &wire_volume_schema, serve_echo, RPC_NODE_PORT },
	{ "never", NULL, serve_never, RPC_NODE_PORT },
	{ 0 },
};

/* ---- the two ends ---- */

static void on_open(void *arg, struct net_conn *c, const struct net_peer *)
{
	struct side *s = arg;
	s->conn = c;
	s->mux = mux_new(&f.loop, mux_send_conn, c);
}

static void on_frame(void *arg, struct net_conn *c, uint16_t type, uint32_t id, const uint8_t *p, size_t n)
{
	if (arg == &f.node)
		assert_int_equal(rpc_serve(&(struct rpc_server){ methods }, f.node.mux, c, type, id, p, n), 0);
	else if (type == NET_SESSION)
		f.messages++;
	else
		(void)mux_frame(f.manager.mux, f.id.s, type, id, p, n);
}

static void on_close(void *arg, struct net_conn *, const struct mesh_err *)
{
	struct side *s = arg;
	s->conn = NULL;
	mux_free(TAKE(s->mux), NULL);
}

static const struct net_conn_ops conn_ops = { on_open, on_frame, NULL, on_close };

static int on_accept(void *arg, const struct net_peer *, const struct net_conn_ops **ops, void **conn_arg)
{
	*ops = &conn_ops;
	*conn_arg = arg;
	return 0;
}

static bool knows(void *, const struct net_peer *peer)
{
	return peer->manager;
}

static int setup(void **)
{
	memset(&f, 0, sizeof(f));
	uv_loop_init(&f.loop);
	uv_timer_init(&f.loop, &f.limit);
	uv_timer_start(&f.limit, on_deadline, 50000, 0);
	cluster_make(&f.cluster, 1);
	f.leader.pending.loop = &f.loop;
	f.manager.identity = node_of(&f.cluster, true);
	f.node.identity = node_of(&f.cluster, false);
	f.node.port = (struct rpc_port){ { &f.loop }, &f.node.identity, { methods, NULL, true }, knows };
	f.id = rpc_port_self(&f.node.port);
	assert_int_equal(rpc_port_listen(&f.node.port, "127.0.0.1:0", &f.err), 0);
	f.manager.port = (struct rpc_port){ { &f.loop },
		                            &f.manager.identity,
		                            .number = net_listener_port(f.node.port.listener) };
	assert_int_equal(
		net_listen(&f.loop, f.manager.identity, "127.0.0.1:0", on_accept, &f.manager, &f.listener, &f.err), 0);
	assert_int_equal(net_connect(&f.loop, f.node.identity, "127.0.0.1", net_listener_port(f.listener), NULL,
	                             &conn_ops, &f.node, &f.node.conn, &f.err),
	                 0);
	UNTIL(f.manager.mux && f.node.mux);
	return 0;
}

static int teardown(void **)
{
	assert_int_equal(f.leader.pending.v.len, 0);
	rpc_port_stop(&f.node.port, &(struct mesh_err){ MESH_E_CLOSED });
	net_listener_close(f.listener, NULL, NULL);
	if (f.node.conn)
		net_close(f.node.conn, NULL);
	uv_unref((uv_handle_t *)&f.limit);
	uv_run(&f.loop, UV_RUN_DEFAULT);
	uv_close((uv_handle_t *)&f.limit, NULL);
	uv_run(&f.loop, UV_RUN_DEFAULT);
	vec_fini(&f.node.port.callers);
	net_identity_free(f.manager.identity);
	net_identity_free(f.node.identity);
	cluster_fini(&f.cluster);
	return loop_finish(&f.loop);
}

static void on_done(void *, int code, const struct mesh_err *err)
{
	assert_int_equal(code, err->code);
	f.err = *err;
	f.ends++;
	uv_stop(&f.loop); /* after a timer, the loop would wait for the next event */
}

/* Waits for the next ending, and returns its code. */
static int outcome(void)
{
	UNTIL(f.ends);
	assert_int_equal(f.ends--, 1);
	uv_run(&f.loop, UV_RUN_NOWAIT);
	return f.err.code;
}

/* ---- a manager's calls ---- */

static void on_record(void *, const char *, const char *p, size_t n)
{
	snprintf(f.record, sizeof(f.record), "%.*s", (int)n, p);
}

static void on_node_end(void *arg, const char *node, int code, const struct mesh_err *err)
{
	assert_string_equal(node, f.id.s);
	on_done(arg, code, err);
}

static struct rpc_ask *ask(const char *name, uint64_t timeout_ms)
{
	static const struct rpc_ask_ops ops = { on_record, on_node_end };
	CLEAN_FREE char *own = xasprintf("@%s own", f.id.s);
	char foreign[] = "@other foreign", *args[] = { foreign, own };
	return rpc_ask(&f.loop, f.manager.mux, NULL,
	               &(struct rpc_question){ name, { .v = args, .n = 2 }, timeout_ms, f.id.s }, &ops, NULL);
}

static void the_table_answers_by_name_and_schema(void **)
{
	ask("echo", HOUR_MS);
	assert_int_equal(outcome(), 0);
	assert_non_null(strstr(f.record, "{\"Name\":\"own\""));
	ask("public", HOUR_MS);
	assert_int_equal(outcome(), MESH_E_UNSUPPORTED);
	assert_non_null(strstr(f.err.msg, "does not know \"public\": upgrade it"));
	ask(NULL, HOUR_MS);
	assert_int_equal(outcome(), MESH_E_UNSUPPORTED);
	assert_int_not_equal(rpc_serve(&f.node.port.server, f.node.mux, NULL, NET_CALL, 9, (const uint8_t *)"\xff", 1),
	                     0);
}

static void a_job_ends_by_cancel_deadline_or_a_lost_connection(void **)
{
	rpc_ask_cancel(ask("never", HOUR_MS));
	UNTIL(f.cancels == 1);
	ask("never", 1);
	assert_int_equal(outcome(), MESH_E_TIMEOUT);
	UNTIL(f.cancels == 2);
	ask("never", RPC_NO_DEADLINE);
	UNTIL(f.jobs == 3);
	net_close(f.node.conn, NULL);
	assert_int_equal(outcome(), MESH_E_CLOSED);
	UNTIL(f.cancels == 3);
}

/* Its queue of lines is NULL, which UBSan watches. */
static void a_log_without_lines_ends(void **)
{
	static const struct api_logs_ops ops = { .on_end = on_done };
	logs_open(&f.loop, f.manager.mux, NULL, NULL, 0, &(struct agent_log_opts){ 0 }, &ops, NULL);
	assert_int_equal(outcome(), 0);
}

/* ---- the node port ---- */

static void on_dial_frame(void *arg, uint16_t type, uint32_t stream, const uint8_t *p, size_t n)
{
	struct wire_volume v = { 0 };
	assert_true(type == NET_DATA && stream == 1);
	assert_int_equal(sch_decode(&wire_volume_schema, &v, p, n), 0);
	on_record(arg, NULL, v.name, strlen(v.name));
	sch_clear(&wire_volume_schema, &v);
}

static void on_dial_end(void *arg, enum rpc_dial_state state, const struct mesh_err *err)
{
	f.state = state;
	on_done(arg, err->code, err);
}

static struct rpc_dial *dial(const char *name, uint64_t silent_ms)
{
	static struct rpc_dial_ops ops = { on_dial_frame, on_dial_end, HOUR_MS };
	char *what = (char *)(uintptr_t)name;
	ops.silent_ms = silent_ms;
	return rpc_dial(&f.manager.port, f.id.s, "127.0.0.1",
	                &(struct wire_call){ what, .args = { .v = &what, .n = 1 } }, &ops, NULL, &f.err);
}

static void the_node_port_answers_only_its_own_rows(void **)
{
	dial("public", HOUR_MS);
	assert_int_equal(outcome(), 0);
	assert_int_equal(f.state, RPC_ANSWERED);
	assert_string_equal(f.record, "public");
	dial("echo", HOUR_MS);
	assert_int_equal(outcome(), MESH_E_UNSUPPORTED);
}

static void a_dial_ends_by_cancel_a_second_call_or_silence(void **)
{
	rpc_dial_cancel(dial("never", HOUR_MS));
	struct rpc_dial *d = dial("never", HOUR_MS);
	UNTIL(f.jobs == 1);
	rpc_dial_cancel(d);
	UNTIL(f.cancels == 1);
	d = dial("never", HOUR_MS);
	UNTIL(f.jobs == 2);
	(void)net_send(d->conn, NET_CALL, 2, d->request.data, d->request.len);
	assert_int_equal(outcome(), MESH_E_PROTOCOL);
	assert_int_equal(f.jobs, 2);
	dial("never", 1);
	assert_int_equal(outcome(), MESH_E_TIMEOUT);
	assert_int_equal(f.state, RPC_CONNECTED);
}

static void a_removed_node_gets_nothing_more(void **)
{
	struct dp_change only = { .kind = DP_NODE, .node = &(struct dp_node){ f.id } };
	dial("never", HOUR_MS);
	UNTIL(f.jobs);
	rpc_port_follow(&f.node.port, &(struct dp_delta){ .snapshot = true, .changes = { .v = &only, .n = 1 } });
	assert_int_equal(f.cancels, 1);
	assert_int_equal(outcome(), MESH_E_FORBIDDEN);
	dial("public", HOUR_MS);
	assert_int_equal(outcome(), MESH_E_FORBIDDEN);
}

/* ---- requests to the leader ---- */

static void welcome(void)
{
	rpc_leader_welcomed(&f.leader, f.node.conn);
}

static void a_lease_says_whether_it_may_have_taken_effect(void **)
{
	static const struct wire_run run;
	rpc_leader_run(&f.leader, &run, false, on_done, NULL);
	assert_int_equal(outcome(), MESH_E_NO_LEADER);
	rpc_leader_run(&f.leader, &run, true, on_done, NULL);
	rpc_leader_lost(&f.leader);
	assert_int_equal(outcome(), MESH_E_NO_LEADER);
	rpc_leader_run(&f.leader, &run, true, on_done, NULL);
	welcome();
	UNTIL(f.messages == 1);
	rpc_leader_found(&f.leader, &(struct wire_found){ f.leader.pending.last });
	rpc_leader_ran(&f.leader, &(struct wire_ran){ f.leader.pending.last, MESH_E_CONFLICT });
	assert_int_equal(outcome(), MESH_E_CONFLICT);
	rpc_leader_run(&f.leader, &run, false, on_done, NULL);
	rpc_leader_lost(&f.leader);
	assert_int_equal(outcome(), MESH_E_CLOSED);
	assert_non_null(strstr(f.err.msg, "may"));
}

static void on_found(void *arg, const struct wire_found *found)
{
	on_done(arg, found->wait, &(struct mesh_err){ found->wait });
}

static void a_leader_gets_only_what_it_takes(void **)
{
	assert_false(rpc_leader_send(&f.leader, WIRE_LOAD, &(struct wire_loads){ 0 }));
	assert_null(rpc_leader_find(&f.leader, "web", on_found, NULL));
	welcome();
	assert_false(rpc_leader_send(&f.leader, WIRE_MOVED, NULL));
	rpc_leader_cancel(rpc_leader_find(&f.leader, "web", on_found, NULL));
	uint32_t number = rpc_leader_find(&f.leader, "web", on_found, NULL)->number;
	rpc_leader_found(&f.leader, &(struct wire_found){ number - 1 });
	rpc_leader_found(&f.leader, &(struct wire_found){ number, .wait = true });
	assert_int_equal(outcome(), true);
	UNTIL(f.messages == 2);
}

static void on_needs(void *arg, const struct wire_needs *needs)
{
	assert_non_null(needs);
	count(arg);
}

static void needs_are_asked_until_a_leader_can_tell(void **)
{
	struct rpc_request *r = rpc_leader_needs(&f.leader, on_needs, &f.ends);
	rpc_request_extend(r, HOUR_MS);
	welcome();
	rpc_leader_lost(&f.leader);
	welcome();
	rpc_leader_found(&f.leader, &(struct wire_found){ r->number });
	UNTIL(f.messages == 3);
	rpc_leader_found(&f.leader, &(struct wire_found){ r->number, .needs = &(struct wire_needs){ 0 } });
	assert_int_equal(f.ends, 1);
}

#define TEST(fn) cmocka_unit_test_setup_teardown(fn, setup, teardown)

int main(void)
{
	tls_process_enter();
	const struct CMUnitTest tests[] = {
		TEST(the_table_answers_by_name_and_schema),
		TEST(a_job_ends_by_cancel_deadline_or_a_lost_connection),
		TEST(a_log_without_lines_ends),
		TEST(the_node_port_answers_only_its_own_rows),
		TEST(a_dial_ends_by_cancel_a_second_call_or_silence),
		TEST(a_removed_node_gets_nothing_more),
		TEST(a_lease_says_whether_it_may_have_taken_effect),
		TEST(a_leader_gets_only_what_it_takes),
		TEST(needs_are_asked_until_a_leader_can_tell),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
