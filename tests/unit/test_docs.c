// SPDX-License-Identifier: GPL-2.0-or-later
/* docs/reference/drops.md lists every drop reason with the number, name and text that the programs use, and with advice. */
#include <stdio.h>
#include <string.h>

#include "base/core/mem.h"
#include "bpf/abi.h"
#include "tests/support/test.h"

static const char *const drops[][2] = {
#define X(name, id, text) { id, text },
	ABI_DROPS(X)
#undef X
};

static char *doc;

static int setup(void **)
{
	FILE *f = fopen("docs/reference/drops.md", "r"); /* tests run in the source's top directory */
	size_t n;

	if (!f)
		return -1;
	doc = xcalloc(1, 1 << 20);
	n = fread(doc, 1, (1 << 20) - 1, f);
	fclose(f);
	return n ? 0 : -1;
}

static int teardown(void **)
{
	free(doc);
	return 0;
}

static void every_drop_is_told(void **)
{
	for (unsigned i = 0; i < ARRAY_SIZE(drops); i++) {
		CLEAN_FREE char *row = xasprintf("\n| %u | `%s` | %s | ", i, drops[i][0], drops[i][1]);
		const char *at = strstr(doc, row);
		if (!at)
			fail_msg("docs/reference/drops.md has no row \"%s\"", row + 1);
		assert_true(strcspn(at + strlen(row), "|\n") > 5); /* the column with advice */
	}
}

static void no_other_is(void **)
{
	CLEAN_FREE char *next = xasprintf("\n| %zu | `", ARRAY_SIZE(drops));

	assert_null(strstr(doc, next));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_drop_is_told),
		cmocka_unit_test(no_other_is),
	};

	return cmocka_run_group_tests_name("docs", tests, setup, teardown);
}
