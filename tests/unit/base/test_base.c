/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <errno.h>
#include <stdio.h>

#include "base/text/base64.h"
#include "base/core/buf.h"
#include "base/os/clock.h"
#include "base/core/err.h"
#include "base/core/id.h"
#include "base/core/map.h"
#include "base/core/sha256.h"
#include "control/loop/loop_time.h"
#include "tests/support/test.h"

static void an_error_tells_its_story_from_the_outside_in(void **)
{
	struct mesh_err err = { 0 };
	int rc = mesh_fail(&err, MESH_E_NOT_FOUND, "not found");
	rc = mesh_wrap(&err, rc, "network '%s'", "blue");
	rc = mesh_wrap(&err, rc, "service '%s'", "web");
	assert_int_equal(rc, MESH_E_NOT_FOUND);
	assert_string_equal(err.msg, "service 'web': network 'blue': not found");
	struct mesh_err sys = { 0 };
	mesh_fail(&sys, -ENOENT, "cannot open '%s'", "/x");
	assert_string_equal(sys.msg, "cannot open '/x': No such file or directory");
	assert_int_equal(mesh_code_http(MESH_E_CONFLICT), 409);
	assert_int_equal(mesh_fail(NULL, -EIO, "unheard"), -EIO);
}

static void a_map_keeps_what_it_is_told(void **)
{
	struct map m = { 0 };
	char key[16];
	for (intptr_t i = 1; i <= 5000; i++) {
		snprintf(key, sizeof(key), "k%ld", (long)i);
		assert_null(map_put(&m, key, (void *)i));
	}
	for (intptr_t i = 1; i <= 5000; i += 2) {
		snprintf(key, sizeof(key), "k%ld", (long)i);
		assert_ptr_equal(map_del(&m, key), (void *)i);
		assert_null(map_del(&m, key));
	}
	assert_int_equal(m.count, 2500);
	intptr_t last = 0;
	size_t seen = 0;
	MAP_FOREACH(&m, e) {
		assert_true((intptr_t)e->value > last); /* insertion order */
		last = (intptr_t)e->value;
		seen++;
	}
	assert_int_equal(seen, 2500);
	assert_ptr_equal(map_put(&m, "k2", (void *)9), (void *)2);
	assert_ptr_equal(map_get(&m, "k2"), (void *)9);
	/* Delete all entries while iterating, then fill the map again. */
	MAP_FOREACH(&m, e)
		map_del(&m, e->key);
	assert_int_equal(m.count, 0);
	map_put(&m, "again", &m);
	assert_ptr_equal(map_get(&m, "again"), &m);
	map_fini(&m);
}

static void durations_are_gos(void **)
{
	static const struct {
		const char *text;
		int64_t ns;
		const char *canonical;
	} good[] = {
		{ "10s", 10 * NS_PER_SEC, "10s" },
		{ "1m30s", 90 * NS_PER_SEC, "1m30s" },
		{ "1.5s", 1500 * NS_PER_MS, "1.5s" },
		{ "300ms", 300 * NS_PER_MS, "300ms" },
		{ "2h", 7200 * NS_PER_SEC, "2h0m0s" },
		{ "0", 0, "0s" },
		{ "-5s", -5 * NS_PER_SEC, "-5s" },
		{ "2160h0m0s", 7776000LL * NS_PER_SEC, "2160h0m0s" },
		{ "100ns", 100, "100ns" },
		{ "1.5us", 1500, "1.5\xc2\xb5s" },
		{ ".5s", 500 * NS_PER_MS, "500ms" },
		{ "-1.5h", -5400 * NS_PER_SEC, "-1h30m0s" },
	};
	static const char *const bad[] = { "",    "5",   "s",   "5x", "1.s.2", "9999999999h",
		                           "5 s", "1m5", "5ss", "-",  "nan",   "1e3" };
	char out[CLOCK_TEXT_MAX];
	for (size_t i = 0; i < ARRAY_SIZE(good); i++) {
		int64_t ns;
		assert_int_equal(duration_parse(good[i].text, &ns, NULL), 0);
		assert_int_equal(ns, good[i].ns);
		assert_string_equal(duration_format(ns, out), good[i].canonical);
	}
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
		int64_t ns;
		assert_int_equal(duration_parse(bad[i], &ns, NULL), MESH_E_INVALID);
	}
}

static void ages_are_rounded_as_docker_rounds_them(void **)
{
	static const struct {
		int64_t s;
		const char *text;
	} cases[] = { { 0, "Less than a second" }, { 1, "1 second" },          { 59, "59 seconds" },
		      { 60, "About a minute" },    { 119, "About a minute" },  { 120, "2 minutes" },
		      { 3599, "59 minutes" },      { 3600, "About an hour" },  { 5399, "About an hour" },
		      { 5400, "2 hours" },         { 47 * 3600, "47 hours" },  { 48 * 3600, "2 days" },
		      { 14 * 86400, "2 weeks" },   { 60 * 86400, "2 months" }, { 800 * 86400, "2 years" } };
	char out[64];

	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		duration_format_human(cases[i].s * NS_PER_SEC, out);
		assert_string_equal(out, cases[i].text);
	}
}

static void times_are_rfc3339(void **)
{
	char out[CLOCK_TEXT_MAX];
	int64_t ns;
	assert_int_equal(clock_parse("2026-11-20T12:59:03.437110845Z", &ns), 0);
	assert_string_equal(clock_format(ns, out), "2026-11-20T12:59:03.437110845Z");
	assert_int_equal(clock_parse("2026-11-20T13:59:03.5+01:00", &ns), 0);
	assert_string_equal(clock_format(ns, out), "2026-11-20T12:59:03.5Z");
	assert_int_equal(clock_parse("0001-01-01T00:00:00Z", &ns), 0);
	assert_int_equal(ns, 0);
	assert_string_equal(clock_format(0, out), "0001-01-01T00:00:00Z");
	assert_int_equal(clock_parse("1795180389.25", &ns), 0);
	assert_int_equal(ns, 1795180389250000000LL);
	assert_int_equal(clock_parse("yesterday", &ns), MESH_E_INVALID);
	assert_int_equal(clock_parse("2026-11-20T12:59:03", &ns), MESH_E_INVALID);
}

static void ids_look_like_the_engines(void **)
{
	struct mesh_rng a, b;
	char x[MESH_ID_LEN + 1], y[MESH_ID_LEN + 1];
	mesh_rng_seed(&a, 42);
	mesh_rng_seed(&b, 42);
	mesh_id_make(&a, x);
	mesh_id_make(&b, y);
	assert_true(mesh_id_valid(x));
	assert_string_equal(x, y); /* the same seed gives the same id */
	mesh_id_make(&a, x);
	assert_string_not_equal(x, y);
	assert_false(mesh_id_valid("short"));
	assert_false(mesh_id_valid("0123456789ABCDEFGHIJKLMNO"));
}

static void reading_past_the_end_is_noticed_once(void **)
{
	struct buf b = { 0 };
	buf_put_u16(&b, 0x1234);
	buf_put_varint(&b, 300);
	buf_put_varint(&b, UINT64_MAX);
	struct rd r = rd_of(b.data, b.len);
	assert_int_equal(rd_u16(&r), 0x1234);
	assert_int_equal(rd_varint(&r), 300);
	assert_true(rd_varint(&r) == UINT64_MAX);
	assert_false(r.bad);
	assert_int_equal(rd_u32(&r), 0);
	assert_true(r.bad);
	assert_null(rd_bytes(&r, 0));
	static const uint8_t endless[12] = { 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01 };
	r = rd_of(endless, sizeof(endless));
	(void)rd_varint(&r);
	assert_true(r.bad);
	buf_fini(&b);
}

/* A turn of four seconds counts as the longest allowed turn. Before and after it, the clock runs normally. */
static void a_loops_clock_stands_still_while_the_loop_does(void **)
{
	struct turn_clock c = { .mono = 50 * NS_PER_SEC };
	int64_t mono = c.mono;
	for (int i = 0; i < 10; i++)
		assert_int_equal(turn_clock_turn(&c, mono += TURN_TICK_MS * NS_PER_MS), 0);
	assert_int_equal(turn_clock_now(&c, mono), NS_PER_SEC);
	mono += 4 * NS_PER_SEC;
	assert_int_equal(turn_clock_now(&c, mono), NS_PER_SEC + TURN_MAX_NS);
	assert_int_equal(turn_clock_turn(&c, mono), 4 * NS_PER_SEC - TURN_MAX_NS);
	assert_int_equal(turn_clock_now(&c, mono + 5), NS_PER_SEC + TURN_MAX_NS + 5);
}

static void digests_are_those_of_the_standard(void **)
{
	static const struct {
		size_t n;
		const char *text;
	} want[] = { /* of so many "a" */
		     { 0, "sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855" },
		     { 1, "sha256:ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb" },
		     { 55, "sha256:9f4390f8d30c2dd92ec9f095b65e2b9ae9b0a925a5258e241c9f1e910f734318" },
		     { 56, "sha256:b35439a4ac6f0948b6d6f9e3c6af0f5f590ce20f1bde7090ef7970686ec6738a" },
		     { 64, "sha256:ffe054fe7ae0cb6dc65c3af9b61d5209f439851db43d0ba5997337df154668eb" },
		     { 1000, "sha256:41edece42d63e8d9bf515a9ba6932e1c20cbc9f5a5d134645adb5db1b9737ea3" }
	};
	char a[1000], out[72];
	memset(a, 'a', sizeof(a));
	for (size_t i = 0; i < sizeof(want) / sizeof(want[0]); i++) {
		sha256_text(a, want[i].n, out);
		assert_string_equal(out, want[i].text);
	}
}

static void base64_both_ways(void **)
{
	static const char *const cases[][2] = { { "", "" },        { "f", "Zg==" },   { "fo", "Zm8=" },
		                                { "foo", "Zm9v" }, { "k=v", "az12" }, { "\xfb\xff", "+/8=" } };
	static const char *const wrong[] = { "a", "ab", "abc", "ab=c", "ab==c", "a===", "ab\n=", "ab-_", "====" };
	struct bytes back;
	struct buf b = { 0 };
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		size_t n = strlen(cases[i][0]);
		CLEAN_FREE char *text = base64_dup(cases[i][0], n, false);
		assert_string_equal(text, cases[i][1]);
		assert_int_equal(base64_decode(text, &back), 0);
		assert_int_equal(back.n, n);
		assert_memory_equal(back.p, cases[i][0], n);
		free(back.p);
	}
	for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
		assert_int_equal(base64_decode(wrong[i], &back), MESH_E_INVALID);
		assert_null(back.p);
	}
	CLEAN_FREE char *url = base64_dup("\0\0\0\xfb\xff", 5, true);
	assert_string_equal(url, "AAAA-_8=");
	assert_int_equal(base64url_decode("AAAA-_8", &back), 0);
	assert_int_equal(back.n, 5);
	assert_memory_equal(back.p, "\0\0\0\xfb\xff", 5);
	free(back.p);
	base64_decode_lenient("Zm\r\n9v-_8!Zm9v", &b);
	assert_string_equal(buf_str(&b), "foo\xfb\xff");
	buf_clear(&b);
	base64_decode_lenient("Zg==Zm9v", &b);
	base64_decode_lenient("Zm8\fZm9v", &b);
	base64_decode_lenient("Zh\xff", &b);
	assert_string_equal(buf_str(&b), "ffof");
	assert_int_equal(base64_decode("Zh==", &back), 0); /* The unused bits need not be 0. */
	free(back.p);
	buf_fini(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(digests_are_those_of_the_standard),
		cmocka_unit_test(an_error_tells_its_story_from_the_outside_in),
		cmocka_unit_test(a_map_keeps_what_it_is_told),
		cmocka_unit_test(durations_are_gos),
		cmocka_unit_test(ages_are_rounded_as_docker_rounds_them),
		cmocka_unit_test(base64_both_ways),
		cmocka_unit_test(times_are_rfc3339),
		cmocka_unit_test(ids_look_like_the_engines),
		cmocka_unit_test(reading_past_the_end_is_noticed_once),
		cmocka_unit_test(a_loops_clock_stands_still_while_the_loop_does),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
