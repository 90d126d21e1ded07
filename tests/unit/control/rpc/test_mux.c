/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Credit and endings of streams, between the table of a manager and that of the node "a". */
#include "base/core/map.h"
#include "control/rpc/mux.h"
#include "control/net/net.h"
#include "tests/support/test.h"

struct frame {
	uint16_t type;
	uint32_t id;
	struct buf body;
};
struct side {
	struct mux *table;
	struct VEC(struct frame) sent;
	enum mux_sent answer;
};
struct user {
	struct rpc_call *stream;
	bool full;
	unsigned frames, rooms, ends;
	struct mesh_err err;
	struct user *closes; /* whose stream any callback closes */
};
static struct side manager, node;

static enum mux_sent record(void *arg, const char *, uint16_t type, uint32_t id, const void *p, size_t n)
{
	struct side *s = arg;
	struct frame f = { type, id };
	buf_put(&f.body, p, n);
	vec_push(&s->sent, f);
	return s->answer;
}

/* Hands what from has sent to the other side, and returns the number of frames that a stream took. */
static unsigned deliver(struct side *from)
{
	unsigned taken = 0;
	for (size_t i = 0; i < from->sent.len; i++) {
		struct frame f = from->sent.data[i];
		taken += mux_frame(from == &node ? manager.table : node.table, from == &node ? "a" : "", f.type, f.id,
		                   f.body.data, f.body.len);
		buf_fini(&f.body);
	}
	vec_fini(&from->sent);
	return taken;
}

static void close_other(struct user *u)
{
	if (u->closes)
		rpc_end(TAKE(u->closes->stream), 0, NULL);
}

static bool on_data(void *arg, const uint8_t *, size_t)
{
	struct user *u = arg;
	u->frames++;
	close_other(u);
	return !u->full;
}

static void on_room(void *arg)
{
	((struct user *)arg)->rooms++;
}

static void on_end(void *arg, int code, const struct mesh_err *err)
{
	struct user *u = arg;
	assert_int_equal(code, err->code);
	u->stream = NULL;
	u->ends++;
	u->err = *err;
	close_other(u);
}

static const struct rpc_call_ops ops = { on_data, on_room, on_end, .lost = "lost" };

/* Returns the stream's number. served is NULL for other nodes than "a". */
static uint32_t open_to(const char *name, struct user *asker, struct user *served)
{
	asker->stream = mux_open(manager.table, name, &(struct wire_call){ 0 }, RPC_NO_DEADLINE, &ops, asker);
	struct frame call = manager.sent.data[--manager.sent.len];
	assert_int_equal(call.type, NET_CALL);
	buf_fini(&call.body);
	if (served) {
		served->stream = mux_accept(node.table, call.id);
		served->stream->ops = &ops;
		rpc_defer(served->stream, NULL, served);
	}
	return call.id;
}

static struct user reader, writer, other;

static int setup(void **)
{
	manager = (struct side){ mux_new(NULL, record, &manager) };
	node = (struct side){ mux_new(NULL, record, &node) };
	reader = writer = other = (struct user){ 0 };
	open_to("a", &reader, &writer);
	return 0;
}

static int teardown(void **)
{
	mux_lost(manager.table, NULL);
	mux_lost(node.table, NULL);
	deliver(&manager);
	deliver(&node);
	mux_free(manager.table, NULL);
	mux_free(node.table, NULL);
	return 0;
}

static void a_sender_waits_for_credit(void **)
{
	assert_true(mux_send(writer.stream, "x", 1, MUX_CREDIT - 1));
	assert_true(mux_send(writer.stream, "free", 4, 0));
	assert_false(mux_send(writer.stream, "y", 1, 1));
	assert_int_equal(deliver(&node), 3);
	assert_int_equal(reader.frames, 3);
	mux_drain(node.table, "");
	mux_consumed(reader.stream, 1);
	assert_int_equal(deliver(&manager), 0);
	assert_int_equal(writer.rooms, 0);
	mux_consumed(reader.stream, MUX_CREDIT - 1);
	assert_int_equal(manager.sent.data[0].body.len, 4);
	assert_memory_equal(manager.sent.data[0].body.data, "\0\0\4\0", 4); /* as nodes of all releases read it */
	deliver(&manager);
	assert_int_equal(writer.rooms, 1);
	assert_true(mux_send(writer.stream, "x", 1, MUX_CREDIT - 1));
	assert_false(mux_send(writer.stream, "y", 1, 1));
}

static void a_full_reader_gives_no_credit_and_delays_no_other(void **)
{
	static struct user second;
	open_to("a", &other, &second);
	reader.full = true;
	assert_false(mux_send(writer.stream, "x", 1, MUX_CREDIT));
	deliver(&node);
	mux_consumed(reader.stream, MUX_CREDIT);
	assert_int_equal(deliver(&manager), 0);
	assert_true(mux_send(second.stream, "x", 1, 1));
	mux_resume(reader.stream);
	deliver(&manager);
	assert_int_equal(writer.rooms, 1);
	assert_int_equal(second.rooms, 0);
}

static void a_sender_waits_for_the_send_queue(void **)
{
	manager.answer = MUX_FULL;
	assert_false(mux_send(reader.stream, "x", 1, MUX_CREDIT / 2));
	deliver(&manager);
	mux_consumed(writer.stream, MUX_CREDIT / 2);
	assert_int_equal(deliver(&node), 1);
	mux_drain(manager.table, "b");
	assert_int_equal(reader.rooms, 0);
	mux_drain(manager.table, "a");
	mux_drain(manager.table, "a");
	assert_int_equal(reader.rooms, 1);
}

static void an_end_carries_its_error_once(void **)
{
	struct mesh_err err = { 0 };
	rpc_end(writer.stream, mesh_fail(&err, -EIO, "the disk"), &err);
	assert_true(mux_send(reader.stream, "late", 4, 4));
	assert_int_equal(deliver(&manager), 0);
	deliver(&node);
	mux_lost(manager.table, "a");
	assert_int_equal(writer.ends, 0);
	assert_int_equal(reader.ends, 1);
	assert_int_equal(reader.err.code, -EIO);
	assert_string_equal(reader.err.msg, err.msg);
}

static void an_empty_end_is_no_error_and_a_malformed_one_is(void **)
{
	rpc_end(reader.stream, 0, NULL);
	assert_int_equal(manager.sent.data[0].body.len, 0);
	deliver(&manager);
	assert_int_equal(writer.ends, 1);
	assert_int_equal(writer.err.code, 0);
	assert_true(mux_frame(manager.table, "b", NET_END, open_to("b", &other, NULL), (const uint8_t *)"\xff", 1));
	assert_int_equal(other.err.code, MESH_E_PROTOCOL);
}

static void a_node_reaches_and_ends_only_its_own_streams(void **)
{
	assert_false(mux_frame(manager.table, "a", NET_END, open_to("b", &other, NULL), NULL, 0));
	mux_lost(manager.table, "a");
	assert_int_equal(reader.err.code, MESH_E_CLOSED);
	assert_string_equal(reader.err.msg, "lost");
	assert_int_equal(other.ends, 0);
	mux_free(manager.table, "demoted");
	assert_string_equal(other.err.msg, "demoted");
	assert_int_equal(manager.sent.len, 0);
	manager = (struct side){ mux_new(NULL, record, &manager), manager.sent, MUX_UNREACHABLE };
	open_to("a", &other, NULL);
	assert_null(other.stream);
}

static void callbacks_may_close_streams(void **)
{
	reader.full = true;
	reader.closes = &reader;
	assert_true(mux_send(writer.stream, "x", 1, 1));
	assert_true(mux_send(writer.stream, "y", 1, 1));
	assert_int_equal(deliver(&node), 1);
	open_to("b", &reader, NULL);
	open_to("b", &other, NULL);
	reader.closes = &other;
	mux_lost(manager.table, "b");
	assert_int_equal(reader.ends, 1);
	assert_int_equal(other.ends, 0);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_sender_waits_for_credit),
		TEST(a_full_reader_gives_no_credit_and_delays_no_other),
		TEST(a_sender_waits_for_the_send_queue),
		TEST(an_end_carries_its_error_once),
		TEST(an_empty_end_is_no_error_and_a_malformed_one_is),
		TEST(a_node_reaches_and_ends_only_its_own_streams),
		TEST(callbacks_may_close_streams),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
