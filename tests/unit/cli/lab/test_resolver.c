/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The lab's DNS server: it knows the lab's machines and no other names. Random bytes get a valid answer or none. */
#include <string.h>

#include "base/core/id.h"
#include "tests/support/test.h"
#include "cli/core/program.c"
#include "cli/lab/names.c"
#include "cli/lab/net.c"
#include "cli/lab/resolver.c"
#include "cli/lab/topology.c"
#include "cli/lab/vpn.c"
#include "tests/support/dns_query.h"

static const struct lab lab = { .name = "x", .index = 7, .nodes = 3 };

static size_t question(uint8_t *m, const char *name, uint8_t type)
{
	size_t n = make_query(m, 0xbeef, name, type);
	m[11] = 1; /* one additional record */
	return n;
}

static void answers(void **)
{
	static const struct {
		const char *name;
		uint8_t type, rcode, last; /* last: the address's last byte; 0: no address */
	} table[] = { { "n1", 1, 0, 11 },     { "N3", 1, 0, 13 },
		      { "client", 1, 0, 10 }, { "n4", 1, 3, 0 },
		      { "n1", 28, 0, 0 },     { "n1.example.org", 1, 3, 0 },
		      { "", 1, 3, 0 },        { "www.example.org", 1, 3, 0 } };
	for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
		uint8_t m[512 + 16];
		size_t asked = question(m, table[i].name, table[i].type), n = lab_resolver_answer(&lab, m, asked);
		assert_int_equal(n, asked + (table[i].last ? 16 : 0));
		assert_int_equal(m[0], 0xbe);
		assert_int_equal(m[2], 0x85);
		assert_int_equal(m[3], 0x80 | table[i].rcode);
		assert_int_equal(m[7], table[i].last != 0);
		assert_int_equal(m[11], 0); /* an OPT record after the question is not copied to the answer */
		if (table[i].last)
			assert_memory_equal(m + n - 4, ((uint8_t[]){ 172, 31, 7, table[i].last }), 4);
	}
}

/* In a lab whose nodes have only IPv6. */
static void answers6(void **)
{
	static const struct lab six = { .index = 7, .nodes = 3, .ipv6 = true };
	uint8_t m[512 + 28];
	size_t asked = question(m, "n1", 28), n = lab_resolver_answer(&six, m, asked);
	assert_int_equal(n, asked + 28);
	assert_memory_equal(m + n - 16, ((uint8_t[]){ 0xfd, 0x31, 0, 7, [15] = 11 }), 16);
	asked = question(m, "n1", 1);
	assert_int_equal(lab_resolver_answer(&six, m, asked), asked);
	assert_int_equal(m[3], 0x80);
}

static void noise(void **)
{
	struct mesh_rng r;
	mesh_rng_seed(&r, 1);
	for (int i = 0; i < 200000; i++) {
		uint8_t m[64 + 16];
		size_t n = mesh_rng_below(&r, 65);
		for (size_t k = 0; k < n; k++)
			m[k] = (uint8_t)mesh_rng_below(&r, mesh_rng_below(&r, 2) ? 8 : 256);
		if (n > 5) {
			m[2] = m[4] = 0;
			m[5] = 1;
		}
		assert_true(lab_resolver_answer(&lab, m, n) <= n + 16);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(answers), cmocka_unit_test(answers6),
		                            cmocka_unit_test(noise) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
