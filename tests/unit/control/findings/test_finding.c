/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The memory of findings. */
#include "base/core/mem.h"
#include "control/findings/finding.h"
#include "tests/support/test.h"

static void a_copy_outlives_its_original(void **)
{
	CLEAN_FINDINGS struct findings all = { 0 }, copies = { 0 };
	struct finding *f = finding_add(&all, FINDING_ERROR, FOUND_VOLUME, "n2", "mount that disk", "it is missing");
	f->item = xstrdup("rows");
	f->root = xstrdup("node n2");
	finding_command(f, "meshctl volume ls");

	findings_add_copies(&copies, &all);
	assert_ptr_not_equal(copies.v[0].item, f->item);
	findings_fini(&all);

	assert_int_equal(copies.v[0].code, FOUND_VOLUME);
	assert_string_equal(copies.v[0].item, "rows");
	assert_string_equal(copies.v[0].root, "node n2");
	assert_string_equal(copies.v[0].commands.v[0], "meshctl volume ls");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_copy_outlives_its_original),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
