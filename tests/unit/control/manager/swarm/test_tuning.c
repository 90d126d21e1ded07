/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The numbers of the swarm's spec: what they mean, and which are refused. */
#include "base/core/mem.h"
#include "control/manager/swarm/tuning.h"
#include "control/model/objects/cluster.h"
#include "tests/support/test.h"

static void assert_usual(const struct md_cluster_spec *s)
{
	struct raft_tuning t = tuning_raft(s);
	assert_int_equal(t.election_ms, 500);
	assert_int_equal(t.heartbeat_ms, 50);
	assert_int_equal(t.snapshot_entries, 10000);
	assert_false(t.snapshot_exact);
	assert_int_equal(t.keep_entries, 2500);
	assert_int_equal(t.keep_snapshots, 0);
}

static void test_defaults(void **)
{
	struct md_cluster_spec s = { 0 };
	assert_usual(NULL);
	assert_int_equal(tuning_check(&s, NULL, NULL), 0);
	md_cluster_spec_defaults(&s);
	assert_usual(&s);
	sch_clear(&md_cluster_spec_schema, &s);
}

static void test_chosen_numbers(void **)
{
	struct md_cluster_spec s = { .raft = { 50, { true, 2 }, 7, 30, 3 } };
	struct raft_tuning t = tuning_raft(&s);
	assert_int_equal(tuning_check(&s, NULL, NULL), 0);
	assert_int_equal(t.election_ms, 1500);
	assert_int_equal(t.heartbeat_ms, 150);
	assert_int_equal(t.snapshot_entries, 50);
	assert_true(t.snapshot_exact);
	assert_int_equal(t.keep_entries, 7);
	assert_int_equal(t.keep_snapshots, 2);
	s.raft.snapshot_interval = UINT64_MAX;
	assert_true(tuning_raft(&s).snapshot_entries < UINT64_MAX / 4);
}

/* An earlier release may have stored them: then they count as the default, and do not stand in the way of other changes. */
static void test_numbers_that_would_break_the_cluster(void **)
{
	static const struct md_cluster_spec bad[] = {
		{ .raft.election_tick = 1 },
		{ .raft.election_tick = -10 },
		{ .raft.election_tick = INT64_MAX },
		{ .raft.heartbeat_tick = 10 },
		{ .raft.heartbeat_tick = -1 },
		{ .raft = { .election_tick = 20, .heartbeat_tick = INT64_MAX } },
		{ .raft.keep_old_snapshots = { true, UINT64_MAX } },
	};
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
		assert_int_equal(tuning_check(&bad[i], NULL, NULL), MESH_E_INVALID);
		assert_int_equal(tuning_check(&bad[i], &bad[i], NULL), 0);
		assert_usual(&bad[i]);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_defaults),
		cmocka_unit_test(test_chosen_numbers),
		cmocka_unit_test(test_numbers_that_would_break_the_cluster),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
