/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/core/buf.h"
#include "dataplane/plan/own.h"
#include "tests/support/test.h"

/* given ends with NULL. */
static void check(const char *const *given, const char *want)
{
	struct own_ranges all = { 0 };
	struct buf got = { 0 };
	char text[IP_ADDR_TEXT_MAX];
	for (; *given; given++) {
		struct ip_addr ip;
		unsigned prefix;
		assert_int_equal(ip_addr_parse(*given, &ip, &prefix), 0);
		own_add(&all, &ip, prefix);
	}
	for (size_t i = 0; i < all.len; i++)
		buf_printf(&got, "%s/%u ", ip_addr_format(&all.data[i].ip, text), all.data[i].prefix);
	assert_string_equal(buf_str(&got), want);
	buf_fini(&got);
	vec_fini(&all);
}
#define CHECK(want, ...) check((const char *const[]){ __VA_ARGS__, NULL }, want)

static void no_two_ranges_overlap(void **)
{
	CHECK("192.0.2.1/0 192.0.2.2/0 ", "192.0.2.1", "192.0.2.2", "192.0.2.1");
	CHECK("192.0.2.200/0 192.0.2.0/25 ", "192.0.2.1", "192.0.2.200", "192.0.2.64/26", "192.0.2.0/25", "192.0.2.9");
	CHECK("2001:db8::/64 2001:db9::1/0 ", "2001:db8::1", "2001:db8::/64", "2001:db8::/96", "2001:db9::1");
	CHECK("::/64 192.0.2.1/0 ", "::/64", "192.0.2.1");
}

static void what_no_client_dials_is_left_out(void **)
{
	CHECK("10.0.0.0/8 ", "127.0.0.0/8", "::1", "fe80::1", "0.0.0.0/0", "::/0", "10.0.0.0/8");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_two_ranges_overlap),
		cmocka_unit_test(what_no_client_dials_is_left_out),
	};
	return cmocka_run_group_tests_name("own", tests, NULL, NULL);
}
