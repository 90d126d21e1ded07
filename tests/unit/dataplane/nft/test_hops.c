/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/drivers/nft/hops.h"
#include "tests/support/ip.h"
#include "tests/support/test.h"

static const struct kern_link eth = { .ifindex = 2, .name = "eth0", .carrier = true, .mac = { 2 } };

static void add(struct hops *routes, const char *dst, unsigned prefix, const char *via, const struct kern_link *link)
{
	const struct kern_route r = { .dst = ip_of(dst), .prefix = prefix, .via = ip_of(via), .plain = true };
	hops_add_route(routes, &r, link);
}

static void assert_resolves(struct hops *routes, const char *want)
{
	CLEAN_VEC struct hops out = { 0 };
	CLEAN_BUF struct buf text = { 0 };
	hops_resolve(routes, &out);
	VEC_EACH(&out, const struct hop, h)
		buf_printf(&text, "%08x-%08x>%x ", h->first, h->last, h->via);
	assert_string_equal(buf_str(&text), want);
	vec_fini(routes);
}

static void test_the_longest_prefix_decides(void **)
{
	struct hops routes = { 0 };
	add(&routes, "10.0.0.0", 24, "0.0.0.0", &eth);
	add(&routes, "0.0.0.0", 0, "10.0.0.1", &eth);
	add(&routes, "10.0.0.0", 8, "10.0.0.2", &eth);
	add(&routes, "::", 0, "fe80::1", &eth);
	assert_resolves(
		&routes,
		"01000000-09ffffff>a000001 0a000000-0a0000ff>0 0a000100-0affffff>a000002 0b000000-dfffffff>a000001 ");
}

static void test_what_is_in_doubt_is_left_to_the_stack(void **)
{
	const struct kern_link tunnel = { .ifindex = 3, .kind = "vxlan", .carrier = true, .mac = { 2 } },
			       ppp = { .ifindex = 4, .carrier = true }, dead = { .ifindex = 5, .mac = { 2 } };
	const struct ip_addr overlay = ip_of("10.7.0.0");
	struct hops routes = { 0 };
	add(&routes, "10.0.0.0", 13, "10.0.0.1", &eth);
	add(&routes, "10.1.0.0", 16, "0.0.0.0", NULL);
	add(&routes, "10.2.0.0", 16, "0.0.0.0", &tunnel);
	add(&routes, "10.3.0.0", 16, "0.0.0.0", &ppp);
	add(&routes, "10.4.0.0", 16, "0.0.0.0", &dead);
	add(&routes, "10.5.0.0", 16, "10.0.0.1", &eth);
	add(&routes, "10.5.0.0", 16, "10.0.0.2", &eth);
	hops_add_route(&routes, &(struct kern_route){ .dst = ip_of("10.6.0.0"), .prefix = 16 }, &eth);
	hops_reserve(&routes, &overlay, 16);
	add(&routes, "10.7.7.0", 24, "10.0.0.1", &eth);
	assert_resolves(&routes, "0a000000-0a00ffff>a000001 ");
}

static void test_a_table_that_was_cut_short_gives_nothing(void **)
{
	struct hops routes = { 0 };
	add(&routes, "0.0.0.0", 0, "10.0.0.1", &eth);
	for (int i = 0; i < HOPS_MAX; i++)
		add(&routes, "10.1.0.0", 16, "0.0.0.0", NULL);
	assert_resolves(&routes, "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_the_longest_prefix_decides),
		cmocka_unit_test(test_what_is_in_doubt_is_left_to_the_stack),
		cmocka_unit_test(test_a_table_that_was_cut_short_gives_nothing),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
