/* SPDX-License-Identifier: GPL-2.0-or-later */
/* When a table of the data plane is nearly full. */
#include "control/meshd/worker/tables.h"
#include "tests/support/test.h"

static void a_table_warns_from_four_fifths_on(void **)
{
	const struct dp_fills fills = { { { "vips", 799, 1000 },
		                          { "flows", 800, 1000, .service = "broker" },
		                          { "conntrack", 70, 64 },
		                          { "later", 9, 10 } },
		                        4 };
	CLEAN_FINDINGS struct findings out = { 0 };

	tables_assess(&fills, &out);
	assert_int_equal(out.n, 3);
	LIST_EACH(&out, const struct finding, f) {
		assert_int_equal(f->severity, FINDING_WARNING);
		assert_string_equal(f->cause, "table");
	}
	assert_non_null(strstr(out.v[0].text, "has 800 of 1000 entries, and broker has the most"));
	assert_non_null(strstr(out.v[0].mend, "--flows"));
	assert_non_null(strstr(out.v[1].mend, "nf_conntrack_max"));
	assert_non_null(strstr(out.v[1].mend, "nf_conntrack in /etc/modules-load.d/"));
	assert_non_null(strstr(out.v[2].text, "the table later"));
}

static void a_table_without_a_limit_never_warns(void **)
{
	const struct dp_fills fills = { { { "conntrack", 0, 0 }, { "conntrack", 500, 0 } }, 2 };
	CLEAN_FINDINGS struct findings out = { 0 };

	tables_assess(&fills, &out);
	assert_int_equal(out.n, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_table_warns_from_four_fifths_on),
		cmocka_unit_test(a_table_without_a_limit_never_warns),
	};
	return cmocka_run_group_tests_name("tables", tests, NULL, NULL);
}
