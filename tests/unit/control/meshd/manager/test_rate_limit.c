/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/os/clock.h"
#include "control/meshd/manager/rate_limit.h"
#include "tests/support/test.h"

static unsigned taken(struct rate_limit *r, unsigned weight, size_t bytes, int64_t now)
{
	unsigned n = 0;
	while (n < 100000 && rate_limit_take(r, weight, bytes, now))
		n++;
	return n;
}

static void many_at_once_then_fewer(void **)
{
	struct rate_limit r = { 0 };
	int64_t now = 5 * NS_PER_SEC;
	assert_int_equal(taken(&r, 1, 0, now), RATE_LIMIT_MESSAGES);
	assert_int_equal(taken(&r, 1, 0, now), 0);
	assert_int_equal(taken(&r, 1, 0, now + NS_PER_SEC), RATE_LIMIT_MESSAGES_S);
	assert_int_equal(taken(&r, 10, 0, now + 2 * NS_PER_SEC), RATE_LIMIT_MESSAGES_S / 10);
	assert_true(rate_limit_wait(&r, now + 2 * NS_PER_SEC) > 4 * NS_PER_SEC);
	assert_int_equal(rate_limit_wait(&r, now + 8 * NS_PER_SEC), 0);
	assert_int_equal(taken(&r, 1, 0, now + 3600 * NS_PER_SEC), RATE_LIMIT_MESSAGES);
}

static void bytes_count_too(void **)
{
	struct rate_limit r = { 0 };
	unsigned n = taken(&r, 1, 16u << 20, 0);
	assert_true(n == 3 || n == 4);
	assert_int_equal(taken(&r, 0, 16u << 20, 0), 0);
	assert_true(taken(&r, 1, 100, 0) < 100000);
	assert_int_equal(taken(&r, 0, 16u << 20, 4 * NS_PER_SEC + NS_PER_SEC / 5), 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(many_at_once_then_fewer),
		cmocka_unit_test(bytes_count_too),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
