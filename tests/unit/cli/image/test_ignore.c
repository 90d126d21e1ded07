/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/support/test.h"
#include "cli/image/ignore.c"

static void patterns_match_as_dockers_do(void **)
{
	static const struct {
		const char *text, *path;
		bool ignored;
	} cases[] = {
		{ "a", "a", true },
		{ "a", "a/b/c", true },
		{ "a", "ab", false },
		{ "a", "b/a", false },
		{ "/a/", "a", true },
		{ "./a/../b", "b", true },
		{ "  a \t", "a", true },
		{ "#a", "#a", false },
		{ " #a", "#a", true },
		{ ".", "a", false },
		{ "*", ".hidden", true },
		{ "*.o", "a.o", true },
		{ "*.o", "d/a.o", false },
		{ "*/*.o", "d/a.o", true },
		{ "a*c", "ab/c", false },
		{ "a/*", "a", false },
		{ "a/*", "a/b/c", true },
		{ "**/*.o", "a.o", true },
		{ "**/*.o", "d/e/a.o", true },
		{ "**/a", "ba", false },
		{ "a/**/b", "a/b", true },
		{ "a/**/b", "a/x/y/b", true },
		{ "a/**/b", "a/xb", false },
		{ "a/**", "a", false },
		{ "a/**", "a/x/y", true },
		{ "**", "a/b", true },
		{ "**.go", "d/a.go", true },
		{ "a**b", "axb", false },
		{ "a?c", "abc", true },
		{ "a?c", "a/c", false },
		{ "a?c",
		  "a\xc3\xa9"
		  "c",
		  true },
		{ "[a-c]x", "bx", true },
		{ "[^a-c]x", "bx", false },
		{ "[^a-c]x", "dx", true },
		{ "[!a]", "b", false },
		{ "a\\*", "a*", true },
		{ "a\\*", "ab", false },
		{ "a.c", "abc", false },
		{ "a(b)+$", "a(b)+$", true },
		{ "./!a", "!a", true },
		{ "*.md\n!README.md", "README.md", false },
		{ "!README.md\n*.md", "README.md", true },
		{ "d\n! /d/keep", "d/keep/x", false },
		{ "*\n!src\nsrc/*.o", "src/a.o", true },
	};

	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct str_list patterns = { 0 };
		assert_int_equal(ignore_parse(cases[i].text, "f", &patterns, NULL), 0);
		if (ignore_matches(&patterns, cases[i].path) != cases[i].ignored)
			fail_msg("\"%s\" and %s", cases[i].text, cases[i].path);
		strs_clear(&patterns);
	}
}

static void only_directories_with_exceptions_are_entered(void **)
{
	struct str_list patterns = { 0 };

	assert_int_equal(ignore_parse("*\n!src/**/*.go\n!doc/a/b\n!top\n", "f", &patterns, NULL), 0);
	assert_true(ignore_excepts_below(&patterns, "src") && ignore_excepts_below(&patterns, "src/x/y"));
	assert_true(ignore_excepts_below(&patterns, "doc") && ignore_excepts_below(&patterns, "doc/a"));
	assert_false(ignore_excepts_below(&patterns, "do") || ignore_excepts_below(&patterns, "doc/c"));
	assert_false(ignore_excepts_below(&patterns, "node_modules") || ignore_excepts_below(&patterns, "topic"));
	strs_clear(&patterns);
}

static void a_malformed_line_is_named(void **)
{
	static const char *const texts[] = { "a\n!", "a\n[", "a\n[]", "a\n[a-]", "a\nb\\" };

	for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
		struct str_list patterns = { 0 };
		struct mesh_err err = { 0 };
		assert_int_equal(ignore_parse(texts[i], "f", &patterns, &err), MESH_E_INVALID);
		assert_non_null(strstr(err.msg, "f: line 2: "));
		strs_clear(&patterns);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(patterns_match_as_dockers_do),
		cmocka_unit_test(only_directories_with_exceptions_are_entered),
		cmocka_unit_test(a_malformed_line_is_named),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
