/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Names of nodes that are reached by IPv6: all releases derive the same, and neighbours never share one. */

#include "base/net/underlay.h"
#include "tests/support/test.h"

static const char *name_of(const char *text)
{
	static char out[IP_ADDR_TEXT_MAX];
	struct ip_addr name, addr;
	char same[IP_ADDR_TEXT_MAX];
	assert_int_equal(underlay_parse(text, &name, &addr), 0);
	assert_string_equal(ip_addr_format(&addr, same), text);
	return ip_addr_format(&name, out);
}

/* Nodes of several releases work together, so these never change. */
static void test_fixed(void **)
{
	assert_string_equal(name_of("10.0.0.1"), "10.0.0.1");
	assert_string_equal(name_of("fd00::1"), "240.191.89.217");
	assert_string_equal(name_of("2001:db8:1:2:211:22ff:fe33:4455"), "240.185.17.105");
	struct ip_addr name;
	assert_int_equal(underlay_parse("node-1", &name, NULL), MESH_E_INVALID);
	assert_int_equal(underlay_parse(NULL, &name, NULL), MESH_E_INVALID);
}

/* Each address has another last bit, so the name of each must differ in the same bit. */
static void test_neighbours(void **)
{
	struct ip_addr a, first;
	assert_int_equal(ip_addr_parse("fd00:1:2:3::", &a, NULL), 0);
	first = underlay_name(&a);
	assert_int_equal(first.b[12] & 0xf8, 0xf0);
	for (int bit = 0; bit < 27; bit++) {
		struct ip_addr b = a;
		b.b[15 - bit / 8] ^= (uint8_t)(1 << bit % 8);
		struct ip_addr name = underlay_name(&b);
		name.b[15 - bit / 8] ^= (uint8_t)(1 << bit % 8);
		assert_memory_equal(&name, &first, sizeof(name));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_fixed), cmocka_unit_test(test_neighbours) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
