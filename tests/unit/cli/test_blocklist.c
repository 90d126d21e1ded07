/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/support/test.h"
#include "base/core/buf.h"
#include "cli/swarm/blocklist.c"

/* The bans with a blank behind each, or the error. */
static char *parsed(const char *text, size_t n)
{
	char one[BAN_TEXT_MAX];
	struct ban_list bans = { 0 };
	struct mesh_err err = { 0 };
	struct buf out = { 0 };
	int rc = blocklist_parse(text, n, &bans, &err);
	buf_puts(&out, err.msg);
	for (size_t i = 0; !rc && i < bans.len; i++)
		buf_printf(&out, "%s ", ban_format(&bans.data[i], one));
	vec_fini(&bans);
	return buf_take_str(&out);
}

static void public_lists_are_read(void **)
{
	static const char *const rows[][2] = {
		{ "", "" },
		{ "; DROP\n192.0.2.0/24 ; SBL1\n2001:db8::/32 ; SBL2\n", "192.0.2.0/24 2001:db8::/32 " },
		{ "{\"cidr\":\"192.0.2.0/25\",\"sblid\":\"SBL1\"}\n{\"type\":\"metadata\",\"records\":1}",
		  "192.0.2.0/25 " },
		{ "#\n# netset\n\n0.0.0.0/8\n  192.0.2.1  # caf\xe9\n", "0.0.0.0/8 192.0.2.1 " },
		{ "192.0.2.1\t10\n192.0.2.2#4#2#Scanner", "192.0.2.1 192.0.2.2 " },
		{ "Start\tEnd\tNetblock\n192.0.2.0\t192.0.2.255\t24\t62\tA NET, No.3\tZZ\t-\n", "192.0.2.0/24 " },
		{ "192.0.2.7-192.0.2.16", "192.0.2.7 192.0.2.8/29 192.0.2.16 " },
		{ "2001:db8::ffff - 2001:db8::1:1 # x", "2001:db8::ffff 2001:db8::1:0/127 " },
		{ "0.0.0.0-255.255.255.255", "0.0.0.0/0 " },
		{ "ff00::-ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff", "ff00::/8 " },
		{ "Bad: Inc #2:192.0.2.0-192.0.2.3", "192.0.2.0/30 " },
		{ "192.000.002.010 - 192.000.002.011 , 000 , x\n192.0.2.0 , 192.0.2.3 , 200 , allowed",
		  "192.0.2.10/31 " },
		{ "192.0.2.0/255.255.255.128\n::ffff:192.0.2.0/120", "192.0.2.0/25 192.0.2.0/24 " },
		{ BOM "192.0.2.1\r\n" BOM "192.0.2.2\r192.0.2.3", "192.0.2.1 192.0.2.2 192.0.2.3 " },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		CLEAN_FREE char *got = parsed(rows[i][0], strlen(rows[i][0]));
		assert_string_equal(got, rows[i][1]);
	}
}

static void a_line_is_understood_whole_or_refused(void **)
{
	static const char *const lines[] = { "192.0.2.1 192.0.2.9",
		                             "192.0.2.1,192.0.2.9",
		                             "192.0.2.1;192.0.2.9",
		                             "192.0.2.0 255.255.255.0",
		                             "192.0.2.1 - 9",
		                             "192.0.2.9-192.0.2.1",
		                             "192.0.2.1-2001:db8::1",
		                             "::1-192.0.2.1",
		                             "192.0.2.1:80",
		                             "192.0.2.1/24",
		                             "192.0.2.0/33",
		                             "192.0.2.0/",
		                             "192.0.2.0/255.0.255.0",
		                             "2001:db8::/255.255.255.255",
		                             "192.0.2.010",
		                             "192.0.2.*",
		                             "::/8",
		                             "0.0.0.0 example.com",
		                             "192.0.2.0\t192.0.2.255\t25",
		                             "<html>",
		                             "{\"asn\":64500}",
		                             "{\"cidr\":\"192.0.2.0/24\"",
		                             "{\"cidr\":\"192.0.2.1\"}{\"cidr\":\"192.0.2.2\"}" };
	for (size_t i = 0; i < ARRAY_SIZE(lines); i++) {
		CLEAN_FREE char *text = xasprintf("192.0.2.1\r\n\r\n%s\r\n", lines[i]);
		CLEAN_FREE char *got = parsed(text, strlen(text));
		if (!starts_with(got, "line 3: "))
			fail_msg("%s: %s", lines[i], got);
	}
	CLEAN_FREE char *got = parsed("192.0.2.1\0x", 11);
	assert_non_null(strstr(got, "line 1: this is no text"));
}

static void a_range_bans_exactly_its_addresses(void **)
{
	for (unsigned first = 240; first < 280; first++)
		for (unsigned last = first; last < 280; last++) {
			CLEAN_FREE char *text =
				xasprintf("10.0.%u.%u-10.0.%u.%u", first >> 8, first & 255, last >> 8, last & 255);
			struct ban_list bans = { 0 };
			unsigned next = first;
			assert_int_equal(blocklist_parse(text, strlen(text), &bans, NULL), 0);
			VEC_EACH(&bans, const struct ban, b) {
				assert_int_equal(b->net.b[14] << 8 | b->net.b[15], next);
				next += 1u << (128 - b->bits);
			}
			assert_int_equal(next, last + 1);
			vec_fini(&bans);
		}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(public_lists_are_read),
		cmocka_unit_test(a_line_is_understood_whole_or_refused),
		cmocka_unit_test(a_range_bans_exactly_its_addresses),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
