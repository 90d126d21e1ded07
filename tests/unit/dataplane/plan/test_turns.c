/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/plan/turns.h"
#include "tests/support/test.h"

static const char *order_of(const uint32_t *weights, size_t n)
{
	static char text[64];
	CLEAN_VEC struct turns t = { 0 };
	turns_order(weights, n, &t);
	assert_in_range(t.len, 0, sizeof(text) - 1);
	for (size_t i = 0; i < t.len; i++)
		text[i] = (char)('a' + t.data[i]);
	text[t.len] = '\0';
	return text;
}

static void test_turns_are_spread_by_weight(void **)
{
	assert_string_equal(order_of(NULL, 0), "");
	assert_string_equal(order_of((uint32_t[]){ 0, 0, 0 }, 3), "abc");
	assert_string_equal(order_of((uint32_t[]){ 100, 100, 100 }, 3), "abc");
	assert_string_equal(order_of((uint32_t[]){ 300, 200 }, 2), "abaab");
}

static void test_a_round_is_bounded_and_has_everyone(void **)
{
	const uint32_t weights[] = { UINT32_MAX, 1, UINT32_MAX / 2 };
	size_t count[3] = { 0 };
	CLEAN_VEC struct turns t = { 0 };
	turns_order(weights, 3, &t);
	VEC_EACH(&t, const uint32_t, i)
		count[*i]++;

	assert_in_range(t.len, 1000, 1024);
	assert_int_equal(count[1], 1);
	assert_in_range(count[0], 2 * count[2] - 2, 2 * count[2] + 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_turns_are_spread_by_weight),
		cmocka_unit_test(test_a_round_is_bounded_and_has_everyone),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
