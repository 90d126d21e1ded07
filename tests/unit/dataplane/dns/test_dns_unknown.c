/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The table of names that tasks have asked for in vain. */
#include <stdio.h>

#include "dataplane/parts/dns/unknown.h"
#include "tests/support/test.h"

static bool has(const struct dns_unknowns *all, const char *task, const char *name)
{
	for (size_t i = 0; i < all->n; i++)
		if (streq(all->v[i].task.s, task) && streq(all->v[i].name, name))
			return true;
	return false;
}

static void names_are_kept_until_they_resolve(void **)
{
	static const char *const names[] = {
		"db", "tasks.db", "db", "example.org", "localhost", "", "example.org.lan"
	};
	static struct dns_unknowns all;
	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		dns_unknown_note(&all, "a", names[i], (int64_t)i);
	assert_int_equal(all.n, 4);
	assert_int_equal(all.v[0].at, 2);
	assert_true(has(&all, "a", "tasks.db"));
	dns_unknown_forget(&all, "b", "db", 9);
	dns_unknown_forget(&all, "a", "example.org", 9);
	dns_unknown_forget(&all, "a", "db.example.org", 9000000000);
	assert_int_equal(all.n, 2);
	assert_true(has(&all, "a", "db") && has(&all, "a", "tasks.db"));
}

static void one_task_does_not_push_out_others(void **)
{
	static struct dns_unknowns all;
	char word[16];
	dns_unknown_note(&all, "a", "db", 0);
	for (int i = 1; i <= 1000; i++) {
		snprintf(word, sizeof(word), "x%d", i);
		dns_unknown_note(&all, "b", word, i);
	}
	assert_int_equal(all.n, 1 + DNS_UNKNOWN_TASK_MAX);
	assert_true(has(&all, "a", "db") && has(&all, "b", "x1000"));
	for (int i = 1; i <= DNS_UNKNOWN_MAX; i++) {
		snprintf(word, sizeof(word), "t%d", i);
		dns_unknown_note(&all, word, "db", 1000 + i);
	}
	assert_int_equal(all.n, DNS_UNKNOWN_MAX);
	assert_true(!has(&all, "a", "db") && has(&all, "t1", "db"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(names_are_kept_until_they_resolve),
		cmocka_unit_test(one_task_does_not_push_out_others),
	};
	return cmocka_run_group_tests_name("dns_unknown", tests, NULL, NULL);
}
