/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/support/test.h"
#include "cli/core/units.c"

static void sizes(void **)
{
	static const struct {
		const char *text;
		int64_t bytes;
	} good[] = { { "0", 0 },  { "64M", 67108864 }, { "64m", 67108864 }, { "1g", 1 << 30 }, { "1.5GiB", 1610612736 },
		     { "5b", 5 }, { "10 kb", 10240 } };
	static const char *const bad[] = { "", "m", "5q", "-1m", "5mm", "99999p" };
	char out[32];
	int64_t v;

	for (size_t i = 0; i < ARRAY_SIZE(good); i++) {
		assert_int_equal(parse_bytes(good[i].text, &v, NULL), 0);
		assert_int_equal(v, good[i].bytes);
	}
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
		if (parse_bytes(bad[i], &v, NULL) == 0)
			fail_msg("'%s' was taken for a size", bad[i]);
	format_bytes(25276514304.0, out, sizeof(out));
	assert_string_equal(out, "23.54GiB");
	format_size(1984321, 3, out, sizeof(out));
	assert_string_equal(out, "1.98MB");
	format_size(0, 3, out, sizeof(out));
	assert_string_equal(out, "0B");
}

static void cpus(void **)
{
	int64_t v;

	assert_int_equal(parse_nano_cpus("0.1", &v, NULL), 0);
	assert_int_equal(v, 100000000);
	assert_int_equal(parse_nano_cpus("2", &v, NULL), 0);
	assert_int_equal(v, 2000000000);
	assert_int_not_equal(parse_nano_cpus("abc", &v, NULL), 0);
	assert_int_not_equal(parse_nano_cpus("-1", &v, NULL), 0);
	assert_int_not_equal(parse_nano_cpus("0.0000000001", &v, NULL), 0);
}

static void times(void **)
{
	char out[64];
	int64_t a, b;

	assert_int_equal(parse_time("2026-11-20T12:58:08.381821786Z", &a), 0);
	format_time(a, out, sizeof(out));
	assert_string_equal(out, "2026-11-20 12:58:08.381821786 +0000 utc");
	assert_int_equal(parse_time("2026-11-20T14:28:08.381821786+01:30", &b), 0);
	assert_int_equal(a, b);
	assert_int_not_equal(parse_time("0001-01-01T00:00:00Z", &a), 0);
	assert_int_not_equal(parse_time("yesterday", &a), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(sizes),
		cmocka_unit_test(cpus),
		cmocka_unit_test(times),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
