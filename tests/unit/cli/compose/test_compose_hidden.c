/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The contents of secrets leave a stack file in whatever way YAML spells them, and all else stays. */
#include "tests/support/test.h"

#include "cli/compose/hidden.c"
#include "cli/compose/mistakes.c"
#include "cli/compose/value.c"
#include "cli/compose/yaml.c"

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
		{ "secrets: {a: {content: &a same}}\nservices: {s: {user: *a}}",
		  "secrets: {a: {content: &a same}}\nservices: {s: {user: *a}}" },
		{ "secrets: {a: {content: '${A}'}, b: {content: $B}, c: {content: }, d: }", nullptr },
		{ "secrets: [content]\nconfigs: {a: {content: open}}", nullptr },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct arena arena = { 0 };
		struct cv *root;
		assert_int_equal(yaml_read(&arena, "s.yml", rows[i][0], strlen(rows[i][0]), &root, nullptr), 0);

		CLEAN_FREE char *hidden = hidden_text(rows[i][0], root);
		assert_string_equal(hidden ?: "nothing", rows[i][1] ?: "nothing");
		arena_fini(&arena);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(contents_are_hidden) };
	return cmocka_run_group_tests_name("compose_hidden", tests, nullptr, nullptr);
}
