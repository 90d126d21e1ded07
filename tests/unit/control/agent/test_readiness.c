/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/core/mem.h"
#include "control/agent/task/readiness.h"
#include "control/model/labels/ready.h"
#include "tests/support/test.h"

static void only_a_new_verdict_is_reported_at_once(void **)
{
	SCH_LOCAL(md_task_status, status);
	struct readiness_pace pace = { 0 };
	int writes = 0;

	for (int second = 1; second <= 3600; second++) {
		CLEAN_FREE char *output = xasprintf("lag %d", second);
		writes += readiness_take(
			&status, &pace,
			&(struct agent_probe){ .end = second * NS_PER_SEC, .code = 1, .output = output });
	}
	assert_in_range(writes, 10, 16);
	assert_int_equal(status.readiness->since, NS_PER_SEC);

	char output[] = "primary\n\xff";
	struct agent_probe passed = { .end = 3601 * NS_PER_SEC, .output = output };
	assert_true(readiness_take(&status, &pace, &passed));
	assert_true(status.readiness->ready);
	assert_string_equal(status.readiness->output, "primary");

	passed.end *= 2;
	assert_false(readiness_take(&status, &pace, &passed));
}

static void only_an_array_runs_without_a_shell(void **)
{
	static const struct {
		const char *command, *first_word; /* A command without a first word is refused. */
	} rows[] = {
		{ "test -f /x", "CMD-SHELL" },
		{ "[ -f /x ]", "CMD-SHELL" },
		{ "[[ -f /x ]]", "CMD-SHELL" },
		{ "[ \"$A\" = b ]", "CMD-SHELL" },
		{ "[ \"/app\", \"ready\" ]", "/app" },
		{ "[\"CMD\",\"/app\"]", "CMD" },
		{ "[]" },
		{ "[\"CMD\"]" },
		{ "[\"/app\", 1]" },
		{ "['/app']" },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct str_map labels = { 0 };
		CLEAN_STRS struct str_list test = { 0 };
		smap_set(&labels, MD_LABEL_READY, rows[i].command);
		assert_int_equal(md_ready_validate(&labels, NULL), rows[i].first_word ? 0 : MESH_E_INVALID);
		md_ready_test(&labels, &test);
		if (rows[i].first_word)
			assert_string_equal(test.v[0], rows[i].first_word);
		smap_clear(&labels);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_new_verdict_is_reported_at_once),
		cmocka_unit_test(only_an_array_runs_without_a_shell),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
