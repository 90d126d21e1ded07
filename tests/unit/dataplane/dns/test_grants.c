/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which addresses a service may call because of its rules for host names. The kernel's map is a table here. */
#include <errno.h>
#include <stdio.h>

#include "dataplane/parts/grants/table.h"
#include "tests/support/test.h"

#define T0 1000u
#define HOUR 3600u

static struct map kernel; /* "address port" -> uint32_t, when it was used */
static struct map saved;  /* "address rule" */
static bool no_memory;

static const char *text_of(const struct ip_addr *addr, uint64_t number)
{
	static char text[80], ip[IP_ADDR_TEXT_MAX];
	snprintf(text, sizeof(text), "%s %llu", ip_addr_format(addr, ip), (unsigned long long)number);
	return text;
}

static int add(const struct ebpf_grants *, const struct grant_key *k)
{
	return no_memory ? -ENOMEM : !MAP_ENSURE(&kernel, text_of(&k->addr, k->port), uint32_t);
}

static void del(const struct ebpf_grants *, const struct grant_key *k)
{
	free(map_del(&kernel, text_of(&k->addr, k->port)));
}

static uint32_t used(const struct ebpf_grants *, const struct grant_key *k)
{
	return *(uint32_t *)map_get(&kernel, text_of(&k->addr, k->port));
}

static void set_used(const struct ebpf_grants *, const struct grant_key *k, uint32_t now_s)
{
	*(uint32_t *)map_get(&kernel, text_of(&k->addr, k->port)) = now_s;
}

static int put_answer(const struct ebpf_grants *, const struct saved_answer *a)
{
	*MAP_ENSURE(&saved, text_of(&a->key.addr, a->key.rule), uint32_t) = a->at_s;
	return 0;
}

static void del_answer(const struct ebpf_grants *, const struct answer_key *k)
{
	free(map_del(&saved, text_of(&k->addr, k->rule)));
}

static struct grants *g;
static struct grant_counts counts;

static int begin(void **)
{
	static const struct grant_maps maps = { add, del, used, set_used, put_answer, del_answer };
	struct dp_name_rule names[] = { { (char *)"api.pay.test", 443 },
		                        { (char *)"*.s3.test", 443 },
		                        { (char *)"any.test", 0 } };
	char *inside[] = { (char *)"10.0.1.0/24", (char *)"fd00:1::/64", (char *)"192.0.2.11", (char *)"2001:db8::11" };
	const struct dp_service s = { .names = { names, ARRAY_SIZE(names) }, .inside = { inside, ARRAY_SIZE(inside) } };

	counts = (struct grant_counts){ 0 };
	no_memory = false;
	g = grants_new(&s, 7, &maps, &counts);
	return 0;
}

static int end(void **)
{
	grants_free(g);
	map_free_values(&kernel);
	map_free_values(&saved);
	return 0;
}

static struct ip_addr ip(const char *text)
{
	struct ip_addr addr;
	assert_int_equal(ip_addr_parse(text, &addr, NULL), 0);
	return addr;
}

static const char *nth(unsigned i)
{
	static char text[IP_ADDR_TEXT_MAX];
	snprintf(text, sizeof(text), "100.64.%u.%u", i / 256, i % 256);
	return text;
}

static void answer(const char *name, const char *address, uint32_t now_s)
{
	struct ip_addr addr = ip(address);
	grants_answer(g, name, &addr, now_s, now_s);
}

static void use(const char *address, uint32_t now_s)
{
	struct ip_addr addr = ip(address);
	grants_in_use(g, &addr, 443, now_s);
}

/* The table and the kernel must agree. */
static bool allows(const char *address, uint16_t port)
{
	struct ip_addr addr = ip(address);
	bool open = map_has(&kernel, text_of(&addr, port)) || map_has(&kernel, text_of(&addr, 0));
	assert_int_equal(grants_allow(g, &addr, port), open);
	return open;
}

static void only_the_names_and_ports_of_rules_open(void **)
{
	static const char *const others[] = { "pay.test", "x.api.pay.test", "api.pay.test.lan", "s3.test",
		                              "evils3.test" };
	for (size_t i = 0; i < ARRAY_SIZE(others); i++)
		answer(others[i], "203.0.113.1", T0);
	assert_int_equal(kernel.count, 0);

	answer("api.pay.test", "203.0.113.1", T0);
	answer("a.b.s3.test", "2001:db8:2::1", T0);
	answer("any.test", "10.9.9.9", T0);
	assert_true(allows("203.0.113.1", 443) && allows("2001:db8:2::1", 443) && allows("10.9.9.9", 22));
	assert_false(allows("203.0.113.1", 80) || allows("203.0.113.2", 443));
}

static void no_answer_opens_the_cluster_or_the_machine(void **)
{
	static const char *const closed[] = { "10.0.1.7",       "fd00:1::7",       "192.0.2.11", "2001:db8::11",
		                              "127.0.0.1",      "127.8.9.1",       "::1",        "::",
		                              "0.0.0.0",        "169.254.169.254", "fe80::1",    "febf::1",
		                              "224.0.0.251",    "255.255.255.255", "ff02::1",    "::ffff:127.0.0.1",
		                              "::ffff:10.0.1.7" };
	for (size_t i = 0; i < ARRAY_SIZE(closed); i++)
		answer("any.test", closed[i], T0);
	assert_int_equal(kernel.count + saved.count, 0);
	assert_int_equal(counts.inside, ARRAY_SIZE(closed));

	answer("any.test", "192.0.2.12", T0);
	assert_true(allows("192.0.2.12", 80));
}

static void an_address_lasts_an_hour_after_its_last_answer_or_use(void **)
{
	for (unsigned i = 0; i < 3; i++)
		answer("api.pay.test", nth(i), T0);
	answer("api.pay.test", nth(1), T0 + HOUR);
	use(nth(2), T0 + HOUR);

	grants_expire(g, T0 + HOUR + GRANTS_LOOK_S);
	assert_true(allows(nth(0), 443));
	grants_expire(g, T0 + 2 * HOUR + GRANTS_LOOK_S);
	assert_true(!allows(nth(0), 443) && allows(nth(1), 443) && allows(nth(2), 443));
	grants_expire(g, T0 + 3 * HOUR);
	assert_int_equal(kernel.count + saved.count, 0);
}

static void an_address_of_two_rules_lasts_as_long_as_the_later(void **)
{
	answer("api.pay.test", nth(0), T0);
	answer("eu.s3.test", nth(0), T0 + HOUR);
	grants_expire(g, T0 + 2 * HOUR);
	assert_true(allows(nth(0), 443));
	assert_int_equal(saved.count, 1);
}

static void an_earlier_answer_does_not_shorten_the_time(void **)
{
	struct ip_addr addr = ip(nth(0));
	answer("api.pay.test", nth(0), T0 + HOUR);
	grants_answer(g, "api.pay.test", &addr, T0, T0 + HOUR);
	grants_expire(g, T0 + 2 * HOUR);
	assert_true(allows(nth(0), 443));
	MAP_FOREACH(&saved, e)
		assert_int_equal(*(uint32_t *)e->value, T0 + HOUR);
}

static void many_names_of_one_address_take_one_place(void **)
{
	char name[32];
	for (unsigned i = 0; i < 2 * GRANTS_MAX; i++) {
		snprintf(name, sizeof(name), "b%u.s3.test", i);
		answer(name, nth(0), T0);
	}
	assert_int_equal(saved.count, 1);
}

static void the_oldest_unused_addresses_make_room(void **)
{
	answer("eu.s3.test", nth(0), T0);
	answer("eu.s3.test", nth(1), T0);
	use(nth(0), T0 + 1);
	for (unsigned i = 2; i < GRANTS_MAX; i++)
		answer("eu.s3.test", nth(i), T0 + 2);
	assert_int_equal(counts.evicted, 0);

	for (unsigned i = GRANTS_MAX; i < 3 * GRANTS_MAX; i++) {
		answer("eu.s3.test", nth(i), T0 + 3 + i / 100);
		assert_true(allows(nth(i), 443) && kernel.count <= GRANTS_MAX);
	}
	assert_true(allows(nth(0), 443) && !allows(nth(1), 443) && allows(nth(3 * GRANTS_MAX - 8000), 443));
	assert_int_equal(counts.evicted, 3 * GRANTS_MAX - kernel.count);
	assert_int_equal(saved.count, kernel.count);
}

static void addresses_in_use_are_never_evicted(void **)
{
	for (unsigned i = 0; i < GRANTS_MAX; i++) {
		answer("eu.s3.test", nth(i), T0);
		use(nth(i), T0);
	}
	answer("eu.s3.test", nth(GRANTS_MAX), T0 + GRANTS_IN_USE_S);
	assert_true(!allows(nth(GRANTS_MAX), 443) && counts.refused == 1 && !counts.evicted);

	answer("eu.s3.test", nth(GRANTS_MAX), T0 + GRANTS_IN_USE_S + 1);
	assert_true(allows(nth(GRANTS_MAX), 443));
}

static void a_refusal_of_the_kernel_is_counted_and_tried_again(void **)
{
	no_memory = true;
	answer("api.pay.test", nth(0), T0);
	assert_true(!allows(nth(0), 443) && counts.refused == 1);
	no_memory = false;
	answer("api.pay.test", nth(0), T0);
	assert_true(allows(nth(0), 443));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(only_the_names_and_ports_of_rules_open),
		TEST(no_answer_opens_the_cluster_or_the_machine),
		TEST(an_address_lasts_an_hour_after_its_last_answer_or_use),
		TEST(an_address_of_two_rules_lasts_as_long_as_the_later),
		TEST(an_earlier_answer_does_not_shorten_the_time),
		TEST(many_names_of_one_address_take_one_place),
		TEST(the_oldest_unused_addresses_make_room),
		TEST(addresses_in_use_are_never_evicted),
		TEST(a_refusal_of_the_kernel_is_counted_and_tried_again),
	};
	return cmocka_run_group_tests_name("grants", tests, NULL, NULL);
}
