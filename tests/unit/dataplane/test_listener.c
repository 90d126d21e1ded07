/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/support/test.h"
#include "base/core/mem.h"
#include "dataplane/state/listener.h"

static void a_listener_meets_ports_on_its_addresses(void **)
{
	static const struct {
		const char *bound, *published;
		bool meets, v6only;
	} rows[] = {
		{ "127.0.0.53", "192.0.2.11", false },
		{ "127.0.0.53", "127.0.0.1", false },
		{ "127.0.0.53", "192.0.2.0/24", false },
		{ "127.0.0.53", "0.0.0.0", true },
		{ "127.0.0.53", NULL, true },
		{ "192.0.2.11", "192.0.2.0/24", true },
		{ "0.0.0.0", "192.0.2.11", true },
		{ "0.0.0.0", "127.0.0.2", true },
		{ "0.0.0.0", "192.0.2.12", false }, /* of another machine */
		{ "0.0.0.0", "2001:db8::11", false },
		{ "::", "192.0.2.11", true },
		{ "::", "0.0.0.0", false, true },
		{ "::", "2001:db8::11", true, true },
		{ "fe80::1", "2001:db8::11", false },
	};
	CLEAN_STRS struct str_list own = { 0 };
	strs_add(&own, "192.0.2.11");
	strs_add(&own, "2001:db8::11");
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		CLEAN_STRS struct str_list addresses = { 0 };
		char listener[IP_ADDR_TEXT_MAX];
		struct ip_addr ip;
		assert_int_equal(ip_addr_parse(rows[i].bound, &ip, NULL), 0);
		listener_format(&ip, rows[i].v6only, listener);
		if (rows[i].published)
			strs_add(&addresses, rows[i].published);
		if (listener_meets(listener, &addresses, &own) != rows[i].meets)
			fail_msg("row %zu", i);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(a_listener_meets_ports_on_its_addresses) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
