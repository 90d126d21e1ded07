/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Numbers, deadlines and endings of pending requests. */
#include "control/rpc/pending.h"
#include "tests/support/test.h"

#define HOUR_MS 3600000

static uv_loop_t loop;
static struct rpc_pending table;
static struct job {
	struct rpc_request request;
	unsigned fails, repeats;
	int code;
} a, b, c;

static void on_fail(struct rpc_request *r, const struct mesh_err *why)
{
	assert_null(rpc_pending_get(&table, r->number));
	((struct job *)r)->fails++;
	((struct job *)r)->code = why->code;
}

static void on_repeat(struct rpc_request *r)
{
	if (++((struct job *)r)->repeats == 3)
		rpc_request_extend(r, 1);
}

static const struct rpc_request_ops once = { on_fail }, repeated = { on_fail, on_repeat, 1 };

static int setup(void **)
{
	table = (struct rpc_pending){ &loop };
	a = b = c = (struct job){ 0 };
	return uv_loop_init(&loop);
}

static int teardown(void **)
{
	rpc_pending_fail(&table, &(struct mesh_err){ MESH_E_CLOSED });
	uv_run(&loop, UV_RUN_NOWAIT);
	return uv_loop_close(&loop);
}

static void a_request_ends_once_by_deadline_owner_or_cancel(void **)
{
	rpc_request_start(&table, &a.request, &once, 0);
	rpc_request_start(&table, &b.request, &once, 0);
	rpc_request_start(&table, &c.request, &once, RPC_NO_DEADLINE);
	assert_int_equal(a.fails, 0);
	rpc_request_stop(&b.request);
	uv_run(&loop, UV_RUN_DEFAULT);
	rpc_request_stop(&a.request);
	rpc_pending_fail(&table, &(struct mesh_err){ MESH_E_CLOSED });
	assert_true(a.fails == 1 && a.code == MESH_E_TIMEOUT);
	assert_int_equal(b.fails, 0);
	assert_true(c.fails == 1 && c.code == MESH_E_CLOSED);
}

static void a_request_is_repeated_until_its_deadline(void **)
{
	rpc_request_start(&table, &a.request, &repeated, HOUR_MS);
	uv_run(&loop, UV_RUN_DEFAULT);
	assert_true(a.repeats == 3 && a.fails == 1);
}

static void numbers_wrap_around_those_in_use(void **)
{
	rpc_request_start(&table, &a.request, &once, HOUR_MS);
	table.last = UINT32_MAX - 1;
	rpc_request_start(&table, &b.request, &once, HOUR_MS);
	rpc_request_start(&table, &c.request, &once, HOUR_MS);
	assert_ptr_equal(rpc_pending_get(&table, 1), &a);
	assert_ptr_equal(rpc_pending_get(&table, UINT32_MAX), &b);
	assert_ptr_equal(rpc_pending_get(&table, 2), &c);
	assert_null(rpc_pending_get(&table, 3));
	assert_null(rpc_pending_get(&table, (UINT64_C(1) << 32) + 1));
}

static void a_visit_skips_what_it_stops_and_starts(void **)
{
	rpc_request_start(&table, &a.request, &once, HOUR_MS);
	rpc_request_start(&table, &b.request, &once, HOUR_MS);
	RPC_EACH(&table, struct job, j) {
		assert_ptr_equal(j, &a);
		rpc_request_stop(&a.request);
		rpc_request_stop(&b.request);
		rpc_request_start(&table, &c.request, &once, HOUR_MS);
	}
	assert_non_null(c.request.table);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_request_ends_once_by_deadline_owner_or_cancel),
		TEST(a_request_is_repeated_until_its_deadline),
		TEST(numbers_wrap_around_those_in_use),
		TEST(a_visit_skips_what_it_stops_and_starts),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
