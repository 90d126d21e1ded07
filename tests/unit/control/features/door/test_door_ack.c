/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A version is acknowledged when kernel and proxy have it, and a proxy that hangs holds up one change only. */
#include "control/features/door/node/ack.h"
#include "tests/support/test.h"

static struct door_ack settled_at(uint64_t version)
{
	struct door_ack a = { 0 };
	door_ack_received(&a, version, true, true, 0);
	door_ack_kernel(&a, version);
	assert_int_equal(door_ack_due(&a, 0), 0);
	door_ack_proxy(&a, version, 0);
	assert_int_equal(door_ack_due(&a, 0), version);
	return a;
}

static void both_must_have_it(void **)
{
	struct door_ack a = settled_at(1);
	door_ack_received(&a, 2, false, true, 0);
	door_ack_proxy(&a, 2, 0);
	assert_int_equal(door_ack_due(&a, 2 * DOOR_PATIENCE_MS), 1);
	door_ack_kernel(&a, 2);
	assert_int_equal(door_ack_due(&a, 2 * DOOR_PATIENCE_MS), 2);
	assert_false(a.late);
}

static void other_changes_wait_only_for_earlier_ones(void **)
{
	struct door_ack a = settled_at(1);
	door_ack_received(&a, 2, false, false, 0);
	door_ack_kernel(&a, 2);
	assert_int_equal(door_ack_due(&a, 0), 2);
	door_ack_received(&a, 3, false, true, 0);
	door_ack_received(&a, 4, false, false, 0);
	door_ack_kernel(&a, 4);
	assert_int_equal(door_ack_due(&a, 0), 2);
	door_ack_proxy(&a, 3, 0);
	assert_int_equal(door_ack_due(&a, 0), 4);
}

static void a_proxy_that_hangs_is_waited_for_once(void **)
{
	struct door_ack a = settled_at(1);
	door_ack_received(&a, 2, false, true, 1000);
	door_ack_received(&a, 3, false, true, 9000);
	door_ack_kernel(&a, 3);
	assert_int_equal(door_ack_due(&a, 999 + DOOR_PATIENCE_MS), 1);
	assert_int_equal(door_ack_due(&a, 1000 + DOOR_PATIENCE_MS), 3);
	door_ack_received(&a, 4, false, true, 20000);
	door_ack_kernel(&a, 4);
	assert_int_equal(door_ack_due(&a, 20000), 4);
	door_ack_proxy(&a, 4, 21000);
	door_ack_received(&a, 5, false, true, 22000);
	door_ack_kernel(&a, 5);
	assert_int_equal(door_ack_due(&a, 22000), 4);
}

static void a_busy_proxy_is_not_late(void **)
{
	struct door_ack a = settled_at(1);
	door_ack_received(&a, 2, false, true, 0);
	for (uint64_t v = 3, now = 0; v < 10; v++, now += DOOR_PATIENCE_MS / 2) {
		door_ack_received(&a, v, false, true, now);
		door_ack_kernel(&a, v);
		door_ack_proxy(&a, v - 1, now);
		assert_int_equal(door_ack_due(&a, now), v - 1);
	}
}

static void another_leader_has_other_numbers(void **)
{
	struct door_ack a = settled_at(70);
	door_ack_received(&a, 1, true, true, 0);
	door_ack_kernel(&a, 70);
	door_ack_proxy(&a, 70, 0);
	assert_int_equal(door_ack_due(&a, 0), 0);
	door_ack_kernel(&a, 1);
	door_ack_proxy(&a, 1, 0);
	assert_int_equal(door_ack_due(&a, 0), 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(both_must_have_it),
		cmocka_unit_test(other_changes_wait_only_for_earlier_ones),
		cmocka_unit_test(a_proxy_that_hangs_is_waited_for_once),
		cmocka_unit_test(a_busy_proxy_is_not_late),
		cmocka_unit_test(another_leader_has_other_numbers),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
