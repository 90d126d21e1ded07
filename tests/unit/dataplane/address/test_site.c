/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The link of an address, on a machine with two cards, a VPN and a device of ours. */
#include "dataplane/parts/addresses/site.h"
#include "dataplane/netlink/held.h"
#include "tests/support/test.h"

enum { ETH0 = 2, ETH1, VPN, OURS };

static struct ip_addr ip(const char *text)
{
	struct ip_addr a;
	assert_int_equal(ip_addr_parse(text, &a, NULL), 0);
	return a;
}

static struct site find(const char *address, bool carrier, const char *outside)
{
	struct kern_link links[] = { { ETH0, .name = "eth0", .carrier = carrier, .mac = { 2, 1 } },
		                     { ETH1, .name = "eth1", .carrier = true, .mac = { 2, 2 } },
		                     { VPN, .name = "wg0", .carrier = true },
		                     { OURS, .name = "meshvx", .carrier = true, .mac = { 2, 3 } } };
	struct kern_addr addrs[] = { { ETH0, ip("192.0.2.11"), 24 },      { ETH1, ip("192.0.2.21"), 24 },
		                     { ETH0, ip("10.0.0.1"), 8 },         { ETH1, ip("10.1.0.1"), 16 },
		                     { ETH1, ip("2001:db8:1::11"), 128 }, { VPN, ip("198.51.100.1"), 24 },
		                     { OURS, ip("172.18.0.1"), 16 } };
	struct kern_route routes[] = { { ETH1, ip("2001:db8:1::"), 64 },
		                       { ETH0, ip("203.0.113.0"), 24, .has_via = true },
		                       { VPN, ip("0.0.0.0"), 0 } };
	const int uplinks[] = { ETH0, ETH1, VPN };
	struct ip_addr other = ip(outside ? outside : "::1");
	const struct site_in in = { &(struct kern_links){ links, ARRAY_SIZE(links) },
		                    &(struct kern_addrs){ addrs, ARRAY_SIZE(addrs) },
		                    &(struct kern_routes){ routes, ARRAY_SIZE(routes) },
		                    uplinks,
		                    ARRAY_SIZE(uplinks),
		                    &(struct ip_addrs){ &other, outside != NULL } };
	struct ip_addr a = ip(address);
	return site_of(&in, &a);
}

static void assert_on(struct site s, const char *link, const char *via)
{
	struct ip_addr own = ip(via);
	assert_int_equal(s.kind, SITE_ON_LINK);
	assert_string_equal(s.link, link);
	assert_memory_equal(&s.via, &own, sizeof(own));
}

static void test_the_narrowest_subnet_with_a_carrier(void **)
{
	assert_on(find("192.0.2.50", true, NULL), "eth0", "192.0.2.11");
	assert_on(find("192.0.2.50", false, NULL), "eth1", "192.0.2.21");
	assert_on(find("10.1.0.50", true, NULL), "eth1", "10.1.0.1");
	assert_on(find("2001:db8:1::50", true, NULL), "eth1", "2001:db8:1::11");
	assert_false(find("10.2.0.50", false, NULL).carrier);
	assert_true(find("10.2.0.50", true, NULL).ethernet);
	assert_false(find("198.51.100.50", true, NULL).ethernet);
}

static void test_addresses_that_no_link_can_have(void **)
{
	assert_int_equal(find("203.0.113.50", true, NULL).kind, SITE_OFF_LINK);
	assert_int_equal(find("172.18.0.50", true, NULL).kind, SITE_OFF_LINK);
	assert_int_equal(find("2001:db8:2::50", true, NULL).kind, SITE_OFF_LINK);
	assert_int_equal(find("192.0.2.21", true, NULL).kind, SITE_OWN);
	assert_int_equal(find("192.0.2.0", true, NULL).kind, SITE_SUBNET);
	assert_int_equal(find("192.0.2.255", true, NULL).kind, SITE_SUBNET);
	assert_int_equal(find("10.1.0.255", true, NULL).kind, SITE_ON_LINK);
}

static void test_behind_nat_a_subnet_of_outside_nodes_is_another_network(void **)
{
	assert_int_equal(find("192.0.2.50", true, "192.0.2.12").kind, SITE_LOOKALIKE);
	assert_int_equal(find("192.0.2.11", true, "192.0.2.12").kind, SITE_LOOKALIKE);
	assert_int_equal(find("192.0.2.50", true, "203.0.113.12").kind, SITE_ON_LINK);
}

static void test_only_our_route_marks_an_address(void **)
{
	struct kern_route routes[] = { { HELD_LOOPBACK, ip("192.0.2.50"), 32, 77, .local = true },
		                       { HELD_LOOPBACK, ip("192.0.2.51"), 32, 3, .local = true } };
	struct kern_addr all[] = { { ETH0, ip("192.0.2.50"), 32 },
		                   { ETH0, ip("192.0.2.51"), 32 },
		                   { ETH1, ip("192.0.2.50"), 24 } };
	struct kern_addrs addrs = { all, ARRAY_SIZE(all) }, held = { 0 };
	held_split(&(struct kern_routes){ routes, ARRAY_SIZE(routes) }, &addrs, &held);
	assert_true(held.len == 1 && held.data[0].ifindex == ETH0 && held.data[0].ip.b[15] == 50);
	assert_int_equal(addrs.len, 2);
	vec_fini(&held);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_the_narrowest_subnet_with_a_carrier),
		cmocka_unit_test(test_addresses_that_no_link_can_have),
		cmocka_unit_test(test_behind_nat_a_subnet_of_outside_nodes_is_another_network),
		cmocka_unit_test(test_only_our_route_marks_an_address),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
