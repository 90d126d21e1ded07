/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <string.h>

#include "base/core/mem.h"
#include "base/text/credentials.h"
#include "tests/support/test.h"

/* value: of A; NULL: the text is refused. said: a part of the first warning or of the error; NULL: there is none. */
static void check(enum credentials_syntax syntax, const char *text, const char *value, const char *said)
{
	CLEAN_CREDENTIALS struct credentials c = { 0 };
	struct mesh_err err = { 0 };
	int rc = credentials_parse(text, strlen(text), syntax, &c, &err);
	const char *message = !rc && c.warnings.n ? c.warnings.v[0] : err.msg;

	assert_int_equal(rc, value ? 0 : MESH_E_INVALID);
	if (value)
		assert_string_equal(smap_get(&c.variables, "A"), value);
	if (said)
		assert_non_null(strstr(message, said));
	else
		assert_string_equal(message, "");
	assert_null(strstr(message, "k7"));
}

static void a_pasted_password_stays_whole(void **)
{
	static const char *const rows[][2] = {
		{ "A=k7$Qm2", "k7$Qm2" },
		{ "A=\"k7${Qm2}\"", "k7${Qm2}" },
		{ "A=#k7#'\"\\n $1=$", "#k7#'\"\\n $1=$" },
		{ "A=' k7 #$$\\n\" ' ", " k7 #$$\\n\" " },
		{ "\xef\xbb\xbf# a\r\n\r\n export A=k7\r\n", "k7" },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		check(CREDENTIALS_ENV, rows[i][0], rows[i][1], NULL);
		check(CREDENTIALS_LITERAL, rows[i][0], rows[i][1], NULL);
	}
	check(CREDENTIALS_ENV, "A='k7\nx' # a comment", "k7\nx", NULL);
	check(CREDENTIALS_ENV_CUT, "A=k7$Qm2-x", "k7-x", "variable");
}

static void only_the_syntax_of_env_changes_a_value_and_warns(void **)
{
	/* The text, its value as in .env, the warning, and its literal value. */
	static const char *const rows[][4] = {
		{ "A=k7 #x", "k7", "line 1: a #", "k7 #x" },
		{ "A=k7$$x", "k7$x", "$$", "k7$$x" },
		{ "B=x\nA=k7$B", "k7x", "line 2: a $", "k7$B" },
		{ "A=${B:-k7}", "k7", "variable", "${B:-k7}" },
		{ "A=$k7", "", "empty", "$k7" },
		{ "A=\"k7\\t\\$x\"", "k7\t$x", "backslash", "k7\\t\\$x" },
		{ "A='k7'x", "k7", "second quote", "'k7'x" },
		{ "A='k7'#x'", "k7", "second quote", "k7'#x" },
		{ "A= k7", "k7", "blanks", " k7" },
		{ "A='k7", NULL, "line 1 has no closing quote", "'k7" },
		{ "A=k7${x", NULL, "single quotes", "k7${x" },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		check(CREDENTIALS_ENV, rows[i][0], rows[i][1], rows[i][2]);
		check(CREDENTIALS_LITERAL, rows[i][0], rows[i][3], NULL);
	}
}

static void what_is_left_out_is_named(void **)
{
	check(CREDENTIALS_ENV, "A=k7 ", "k7", "blanks");
	check(CREDENTIALS_LITERAL, "A=k7 ", "k7", "blanks");
	check(CREDENTIALS_ENV, "A=x\nk7", "x", "line 2: a word without =");
	check(CREDENTIALS_LITERAL, "A=x\nk7", NULL, "line 2 must be NAME=VALUE");
	check(CREDENTIALS_ENV, "A=k7\nA=x", "x", "line 2: it replaces");
}

static void variables_cannot_fill_the_memory(void **)
{
	CLEAN_BUF struct buf text = { 0 };

	for (int i = 0; i < 64; i++)
		buf_puts(&text, "A=x$A$A\n");
	check(CREDENTIALS_ENV, buf_str(&text), NULL, "cannot be filled in");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_pasted_password_stays_whole),
		cmocka_unit_test(only_the_syntax_of_env_changes_a_value_and_warns),
		cmocka_unit_test(what_is_left_out_is_named),
		cmocka_unit_test(variables_cannot_fill_the_memory),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
