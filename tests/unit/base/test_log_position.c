/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/text/log_position.h"

#include "tests/support/test.h"

static void a_log_may_break_off_anywhere(void **)
{
	static const int64_t times[] = { 1, 2, 2, 2, 3, 3 };
	for (size_t cut = 0; cut <= 6; cut++) {
		struct log_position p = { 0 };
		for (size_t i = 0; i < cut; i++)
			assert_true(log_position_advance(&p, times[i]));
		log_position_rewind(&p);
		for (size_t i = 0; i < 6; i++)
			assert_int_equal(log_position_advance(&p, times[i]), i >= cut);
	}
}

static void a_tail_may_begin_within_a_write(void **)
{
	struct log_position p = { .time_ns = 9, .tail = true };
	assert_true(log_position_advance(&p, 2));
	log_position_rewind(&p);
	for (int i = 0; i < 3; i++)
		assert_false(log_position_advance(&p, 2));
	assert_true(log_position_advance(&p, 3));
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(a_log_may_break_off_anywhere),
		                            cmocka_unit_test(a_tail_may_begin_within_a_write) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
