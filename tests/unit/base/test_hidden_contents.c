/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The contents of secrets leave a stack file in whatever way YAML spells them, and all else stays. */
#include "tests/support/test.h"

#include "base/core/mem.h"
#include "base/spec/stack_text.h"

#define HIDDEN "\"" HIDDEN_CONTENT "\""

static void contents_are_hidden(void **)
{
	/* Each row has a text, and what becomes of it. nullptr: it has nothing to hide. */
	static const char *const rows[][2] = {
		{ "secrets:\n  a:\n    content: hush # old\n", "secrets:\n  a:\n    content: " HIDDEN " # old\n" },
		{ "# Grüße €\r\nsecrets: {a: {content: 'hü''sh'}, b: {content: 1234}}\r\n",
		  "# Grüße €\r\nsecrets: {a: {content: " HIDDEN "}, b: {content: " HIDDEN "}}\r\n" },
		{ "secrets:\n  a:\n    content: |\n      hush\n      more\n\n  b: {file: b}\n",
		  "secrets:\n  a:\n    content: " HIDDEN "\n\n  b: {file: b}\n" },
		{ "x-a: &a !!str hush\nsecrets: {a: {content: *a}}",
		  "x-a: &a !!str " HIDDEN "\nsecrets: {a: {content: *a}}" },
		{ "x-a: &a {content: hush}\nsecrets: {a: {<<: *a}}",
		  "x-a: &a {content: " HIDDEN "}\nsecrets: {a: {<<: *a}}" },
		{ "secrets: {a: {content: '${A:-hush}'}}", "secrets: {a: {content: " HIDDEN "}}" },
		{ "secrets: {a: {content: &a same}}\nservices: {s: {user: *a}}", nullptr },
		{ "secrets: {a: {content: '${A}'}, b: {content: $B}, c: {content: }, d: }", nullptr },
		{ "x-a: &a {secrets: {a: {content: hush}}}\n<<: [*a]",
		  "x-a: &a {secrets: {a: {content: " HIDDEN "}}}\n<<: [*a]" },
		{ "secrets: &a {<<: *a, b: {content: ~}}", nullptr },
		{ "NAME=value\nOTHER=[", nullptr },
		{ "", nullptr },
		{ "secrets: [content]\nconfigs: {a: {content: open}}", nullptr },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		CLEAN_FREE char *hidden = stack_text_hide(rows[i][0]);
		assert_string_equal(hidden ?: "nothing", rows[i][1] ?: "nothing");
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(contents_are_hidden) };
	return cmocka_run_group_tests_name("stack_text", tests, nullptr, nullptr);
}
