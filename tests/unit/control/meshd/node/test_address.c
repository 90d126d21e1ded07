/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Addresses that a user gives a node. lo stands for any interface: it has 127.0.0.1 everywhere, and no other is needed. */
#include "base/core/mem.h"
#include "control/meshd/node/address.h"
#include "tests/support/test.h"

static void test_forms(void **)
{
	static const struct {
		const char *in;
		bool local;
		const char *addr; /* NULL: refused, with why in the text */
		int port;
		const char *why;
	} cases[] = {
		{ "10.0.0.1", false, "10.0.0.1", 7, NULL },
		{ "10.0.0.1:2378", false, "10.0.0.1", 2378, NULL },
		{ "[fd00:0::1]:2378", false, "fd00::1", 2378, NULL },
		{ "[fd00::1]", false, "fd00::1", 7, NULL },
		{ "fd00::1", false, "fd00::1", 7, NULL },
		{ "::ffff:10.0.0.1", false, "10.0.0.1", 7, NULL },
		{ "manager-1.example:80", false, "manager-1.example", 80, NULL },
		{ "lo", true, "127.0.0.1", 7, NULL },
		{ "lo:80", true, "127.0.0.1", 80, NULL },
		{ "0.0.0.0:80", true, "0.0.0.0", 80, NULL },
		{ "[::]:80", true, "::", 80, NULL },
		{ "[fe80::1]:2377", false, NULL, 0, "link-local" },
		{ "fe80::1%lo", false, NULL, 0, "link-local" },
		{ "[febf::1]", true, NULL, 0, "link-local" },
		{ "192.0.2.1", true, NULL, 0, "'192.0.2.1' is not one of this machine's" },
		{ "[2001:db8::1]:2377", true, NULL, 0, "'2001:db8::1' is not one of this machine's" },
		{ "no-such-name.invalid", true, NULL, 0, "neither an IP address nor an interface" },
		{ "10.0.0.1:0", false, NULL, 0, "the port must be 1 to 65535" },
		{ "10.0.0.1:65536", false, NULL, 0, "bad port" },
		{ "[fd00::1", false, NULL, 0, "bad brackets" },
		{ "", false, NULL, 0, "no host" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct mesh_err err = { 0 };
		char addr[64];
		uint16_t port = 0;
		int rc = address_resolve(cases[i].in, 7, cases[i].local, addr, &port, &err);
		if (!cases[i].addr) {
			if (rc != MESH_E_INVALID || !strstr(err.msg, cases[i].why))
				fail_msg("'%s': %d %s", cases[i].in, rc, err.msg);
			continue;
		}
		if (rc)
			fail_msg("'%s': %s", cases[i].in, err.msg);
		assert_string_equal(addr, cases[i].addr);
		assert_int_equal(port, cases[i].port);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_forms) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
