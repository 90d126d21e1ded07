/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <string.h>

#include "base/os/clock.h"
#include "control/meshd/manager/commits.h"
#include "tests/support/test.h"

static const struct str_list none;

/* text: a part of the only finding, or NULL for no finding. */
static void expect(const struct commits *c, const struct str_list *oversized, int second, const char *text)
{
	CLEAN_FINDINGS struct findings found = { 0 };
	commits_check(c, oversized, second * NS_PER_SEC, &found);
	assert_int_equal(found.n, text ? 1 : 0);
	if (text)
		assert_true(found.v->severity == FINDING_ERROR && strstr(found.v->text, text));
}

static void refusals_that_last_are_an_error(void **)
{
	struct commits c = { 0 };
	const struct mesh_err why = MESH_ERR(MESH_E_INVALID, "too large");
	for (int second = 0; second < 10; second++) {
		commits_proposed(&c, second * NS_PER_SEC);
		assert_int_equal(commits_refused(&c, why.code, &why), second == 0);
		expect(&c, &none, second, NULL);
	}
	expect(&c, &none, 10, "too large");

	commits_succeeded(&c);
	expect(&c, &none, 11, NULL);
	commits_proposed(&c, 20 * NS_PER_SEC);
	expect(&c, &none, 29, NULL);
	expect(&c, &none, 30, "the write does not end");
}

static void a_full_disk_is_told_once(void **)
{
	CLEAN_FINDINGS struct findings found = { 0 };
	struct commits c = { 0 };
	commits_proposed(&c, 0);
	finding_add(&found, FINDING_ERROR, FOUND_DISK, NULL, NULL, "full");
	commits_check(&c, &none, 60 * NS_PER_SEC, &found);
	assert_int_equal(found.n, 1);
}

static void a_service_that_is_left_out_is_named(void **)
{
	CLEAN_STRS struct str_list oversized = { 0 };
	strs_add(&oversized, "huge");
	expect(&(struct commits){ 0 }, &oversized, 0, "service huge");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(refusals_that_last_are_an_error),
		cmocka_unit_test(a_full_disk_is_told_once),
		cmocka_unit_test(a_service_that_is_left_out_is_named),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
