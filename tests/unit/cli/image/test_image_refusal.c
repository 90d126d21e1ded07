/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/support/test.h"
#include "cli/image/refusal.c"

static void the_name_of_an_image_asks_for_no_login(void **)
{
	assert_false(refusal_wants_login("No such image: r.test/denied:1", "r.test/denied:1"));
	assert_true(refusal_wants_login("pull access denied for r.test/denied:1", "r.test/denied:1"));
	assert_true(refusal_wants_login("denied: requested access", "e"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_name_of_an_image_asks_for_no_login),
	};
	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
