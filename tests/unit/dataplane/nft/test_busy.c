/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which services have filled a table. */
#include "dataplane/drivers/nft/busy.h"
#include "dataplane/drivers/nft/rules_int.h"
#include "tests/support/test.h"

static struct ip_addr task(uint8_t last)
{
	return (struct ip_addr){ { [10] = 0xff, 0xff, 10, 0, 0, last } };
}

/* The tasks 1 to 20 are of one service, and 21 is of another. */
static void add_owners(struct owned_addrs *out)
{
	for (uint8_t i = 1; i <= 21; i++)
		vec_push(out, ((struct owned_addr){ task(i), i < 21 ? "broker" : "web" }));
}

static void the_tasks_of_a_service_count_together(void **)
{
	CLEAN_VEC struct owned_addrs owners = { 0 };
	CLEAN_VEC struct nft_marks sample = { 0 };
	struct busy busy = { 0 };

	add_owners(&owners);
	for (unsigned i = 0; i < 1000; i++) {
		struct ip_addr ip = task(i < 60 ? 21 : (uint8_t)(1 + i % 20));
		vec_push(&sample, rules_task_mark(&ip));
	}
	busy_in_map(&sample, &owners, &busy);
	assert_int_equal(busy.tasks.len, 20);
	assert_in_range(busy.busiest.b[15], 1, 20);
	vec_fini(&busy.tasks);
}

static void the_entries_of_a_removed_service_blame_no_other(void **)
{
	CLEAN_VEC struct owned_addrs owners = { 0 };
	CLEAN_VEC struct nft_marks sample = { 0 };
	struct busy busy = { 0 };

	add_owners(&owners);
	for (unsigned i = 0; i < 1000; i++) {
		struct ip_addr ip = task(i < 5 ? 21 : 99);
		vec_push(&sample, rules_task_mark(&ip));
	}
	busy_in_map(&sample, &owners, &busy);
	assert_int_equal(busy.tasks.len, 0);
	assert_true(ip_addr_is_none(&busy.busiest));
}

static size_t refused_with(struct ct_flow like)
{
	CLEAN_VEC struct owned_addrs owners = { 0 };
	CLEAN_VEC struct ct_flows sample = { 0 };
	struct busy busy = { 0 };

	add_owners(&owners);
	like.answers = task(21);
	for (unsigned i = 0; i < 100; i++)
		vec_push(&sample, like);
	busy_in_conntrack(&sample, &owners, &busy);
	assert_int_equal(busy.busiest.b[15], 21);

	size_t n = busy.tasks.len;

	vec_fini(&busy.tasks);
	return n;
}

static void nobody_is_refused_for_entries_that_the_kernel_evicts(void **)
{
	assert_int_equal(refused_with((struct ct_flow){ .stream = true }), 1);
	assert_int_equal(refused_with((struct ct_flow){ .answered = true }), 0);
	assert_int_equal(refused_with((struct ct_flow){ .stream = true, .finished = true }), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_tasks_of_a_service_count_together),
		cmocka_unit_test(the_entries_of_a_removed_service_blame_no_other),
		cmocka_unit_test(nobody_is_refused_for_entries_that_the_kernel_evicts),
	};

	return cmocka_run_group_tests_name("busy", tests, NULL, NULL);
}
