/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <string.h>

#include "control/features/door/node/verdict.h"
#include "tests/support/test.h"

/* signs: a letter for each poll. The result has '+' serves, '.' starts, '?' slow, '-' certainly silent, 'R' replaced. */
static const char *after(const char *signs)
{
	static const char letters[] = "asxbi";
	static char out[100];
	struct door_verdict v = { 0 };
	size_t i = 0;
	for (; signs[i]; i++) {
		bool replaced = door_verdict_update(&v, (enum door_sign)(strchr(letters, signs[i]) - letters));
		out[i] = replaced ? 'R' : v.serves ? '+' : !v.silent ? '.' : v.certain ? '-' : '?';
	}
	out[i] = '\0';
	return out;
}

static void only_an_idle_process_is_replaced_at_once(void **)
{
	assert_string_equal(after("aiaxabaiia"), "++++++++R+");
	assert_string_equal(after("abbibibbba"), "++???????+");
	assert_string_equal(after("axxxa"), "++--+");
	assert_string_equal(after("ssssssssbba"), ".........?+");
	assert_string_equal(after("ii"), ".R");
}

static unsigned replacements(enum door_sign sign, unsigned polls)
{
	struct door_verdict v = { .serves = true };
	unsigned n = 0;
	while (polls--)
		n += door_verdict_update(&v, sign);
	return n;
}

static void replacements_that_do_not_help_become_rare(void **)
{
	assert_int_equal(replacements(DOOR_SIGN_BUSY, VERDICT_BUSY_POLLS - 1), 0);
	assert_int_equal(replacements(DOOR_SIGN_BUSY, VERDICT_BUSY_POLLS), 1);
	assert_int_equal(replacements(DOOR_SIGN_IDLE, 3600), 13);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_an_idle_process_is_replaced_at_once),
		cmocka_unit_test(replacements_that_do_not_help_become_rare),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
