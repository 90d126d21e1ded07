/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Time zones and cron expressions: what is refused, and (expression, zone, time) -> next time. */
#include <time.h>

#include "base/os/clock.h"
#include "control/model/calendar/cron.h"
#include "base/core/id.h"
#include "base/core/mem.h"
#include "tests/support/test.h"

#define BERLIN "CET-1CEST,M3.5.0,M10.5.0/3"
#define NEW_YORK "EST5EDT,M3.2.0,M11.1.0"
#define LORD_HOWE "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0"
#define IRELAND "IST-1GMT0,M10.5.0,M3.5.0/1"

static int64_t sec(const char *text)
{
	int64_t ns;
	assert_int_equal(clock_parse(text, &ns), 0);
	return ns / NS_PER_SEC;
}

/* The instants after from, as RFC 3339. */
static void test_next(void **)
{
	static const struct {
		const char *cron, *zone, *from, *next[4];
	} cases[] = {
		{ "0 3 * * *", "UTC0", "2026-01-31T02:59:59Z", { "2026-01-31T03:00:00Z", "2026-02-01T03:00:00Z" } },
		{ "0 3 * * *", "UTC0", "2026-01-31T03:00:00Z", { "2026-02-01T03:00:00Z" } },
		{ "*/20 * * * *", "UTC0", "2026-12-31T23:39:00Z", { "2026-12-31T23:40:00Z", "2027-01-01T00:00:00Z" } },
		{ "59 23 31 12 *", "UTC0", "2026-12-31T23:59:00Z", { "2027-12-31T23:59:00Z" } },
		{ "0 12 * * mon-fri", "UTC0", "2026-12-18T12:00:00Z", { "2026-12-21T12:00:00Z" } },
		{ "0 12 * * sat-sun",
		  "UTC0",
		  "2026-12-18T12:00:00Z",
		  { "2026-12-19T12:00:00Z", "2026-12-20T12:00:00Z", "2026-12-26T12:00:00Z" } },
		{ "0 12 * * 7", "UTC0", "2026-12-18T12:00:00Z", { "2026-12-20T12:00:00Z" } },
		/* Two day fields: one is enough. With a "*", both count. */
		{ "0 0 13 * fri",
		  "UTC0",
		  "2026-12-01T00:00:00Z",
		  { "2026-12-04T00:00:00Z", "2026-12-11T00:00:00Z", "2026-12-13T00:00:00Z", "2026-12-18T00:00:00Z" } },
		{ "0 0 13 * ?", "UTC0", "2026-12-01T00:00:00Z", { "2026-12-13T00:00:00Z", "2027-01-13T00:00:00Z" } },
		/* So they do if a field only begins with one. */
		{ "0 4 1-7 * */7", "UTC0", "2026-12-01T00:00:00Z", { "2026-12-06T04:00:00Z", "2027-01-03T04:00:00Z" } },
		{ "0 0 */2 * mon", "UTC0", "2026-12-01T00:00:00Z", { "2026-12-07T00:00:00Z", "2026-12-21T00:00:00Z" } },
		{ "0 0 1-31/2 * mon",
		  "UTC0",
		  "2026-12-12T00:00:00Z",
		  { "2026-12-13T00:00:00Z", "2026-12-14T00:00:00Z" } },
		{ "0 0 29 2 */7", "UTC0", "2088-03-01T00:00:00Z", { "2128-02-29T00:00:00Z" } },
		/* Days that not every month or year has. */
		{ "0 0 31 * *", "UTC0", "2026-03-31T00:00:00Z", { "2026-05-31T00:00:00Z", "2026-07-31T00:00:00Z" } },
		{ "0 0 29 2 *", "UTC0", "2026-01-01T00:00:00Z", { "2028-02-29T00:00:00Z", "2032-02-29T00:00:00Z" } },
		{ "* * 29 2 *", "UTC0", "2096-02-29T23:59:00Z", { "2104-02-29T00:00:00Z", "2104-02-29T00:01:00Z" } },
		{ "0 9 29 2 *", "UTC0", "2096-02-29T23:59:00Z", { "2104-02-29T09:00:00Z" } },
		{ "@weekly", "UTC0", "2026-12-18T12:00:00Z", { "2026-12-20T00:00:00Z", "2026-12-27T00:00:00Z" } },
		{ "@Monthly", BERLIN, "2026-12-18T12:00:00Z", { "2026-12-31T23:00:00Z", "2027-01-31T23:00:00Z" } },
		/* 29 March 2026: 02:00 to 03:00 is left out. */
		{ "30 2 * * *",
		  BERLIN,
		  "2026-03-28T00:00:00Z",
		  { "2026-03-28T01:30:00Z", "2026-03-29T01:00:00Z", "2026-03-30T00:30:00Z" } },
		{ "0,30 2,3 * * *",
		  BERLIN,
		  "2026-03-29T00:00:00Z",
		  { "2026-03-29T01:00:00Z", "2026-03-29T01:30:00Z", "2026-03-30T00:00:00Z" } },
		{ "30 * * * *", BERLIN, "2026-03-29T00:00:00Z", { "2026-03-29T00:30:00Z", "2026-03-29T01:30:00Z" } },
		/* 25 October 2026: 02:00 to 03:00 exists twice. */
		{ "30 2 * * *", BERLIN, "2026-10-24T12:00:00Z", { "2026-10-25T00:30:00Z", "2026-10-26T01:30:00Z" } },
		{ "30 * * * *",
		  BERLIN,
		  "2026-10-25T00:00:00Z",
		  { "2026-10-25T00:30:00Z", "2026-10-25T01:30:00Z", "2026-10-25T02:30:00Z" } },
		{ "0 3 * * *", BERLIN, "2026-10-24T12:00:00Z", { "2026-10-25T02:00:00Z", "2026-10-26T02:00:00Z" } },
		{ "30 1 * * *", NEW_YORK, "2026-10-31T12:00:00Z", { "2026-11-01T05:30:00Z", "2026-11-02T06:30:00Z" } },
		/* Half an hour, on the other half of the globe. */
		{ "15 2 * * *", LORD_HOWE, "2026-10-03T00:00:00Z", { "2026-10-03T15:30:00Z", "2026-10-04T15:15:00Z" } },
		{ "*/15 * * * *",
		  LORD_HOWE,
		  "2026-10-03T15:14:00Z",
		  { "2026-10-03T15:15:00Z", "2026-10-03T15:30:00Z", "2026-10-03T15:45:00Z" } },
		{ "45 1 * * *", LORD_HOWE, "2026-04-04T00:00:00Z", { "2026-04-04T14:45:00Z", "2026-04-05T15:15:00Z" } },
		{ "30 1 * * *", IRELAND, "2026-03-28T12:00:00Z", { "2026-03-29T01:00:00Z", "2026-03-30T00:30:00Z" } },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct cron c;
		struct mesh_err err = { 0 };
		char text[CLOCK_TEXT_MAX];
		struct zone *z = zone_of_rule(cases[i].zone);
		if (!z || cron_parse(cases[i].cron, &c, &err))
			fail_msg("%s %s: %s", cases[i].cron, cases[i].zone, err.msg);
		int64_t at = sec(cases[i].from);
		for (size_t k = 0; k < 4 && cases[i].next[k]; k++) {
			at = cron_next(&c, z, at);
			if (at != sec(cases[i].next[k]))
				fail_msg("%s %s after %s: %s, not %s", cases[i].cron, cases[i].zone, cases[i].from,
				         clock_format(at * NS_PER_SEC, text), cases[i].next[k]);
		}
		zone_free(z);
	}
}

static void test_refused(void **)
{
	static const struct {
		const char *cron, *says;
	} cases[] = {
		{ "", "five fields" },
		{ "0 3 * *", "five fields" },
		{ "0 0 3 * * *", "leave out the seconds" },
		{ "0 3 * * * * *", "five fields" },
		{ "60 3 * * *", "minute '60' is not" },
		{ "0 24 * * *", "hour '24' is not" },
		{ "0 0 0 * *", "day of the month '0'" },
		{ "0 0 30 2 */7", "never comes" },
		{ "0 0 * 13 *", "month '13'" },
		{ "0 0 * january *", "month 'january'" },
		{ "0 0 * * 8", "day of the week '8'" },
		{ "0 0 L * *", "L, W and # are not supported" },
		{ "0 0 * * fri#2", "L, W and # are not supported" },
		{ "0 0 15W * *", "L, W and # are not supported" },
		{ "5-1 * * * *", "ends before it begins" },
		{ "*/0 * * * *", "minute '*/0'" },
		{ "1,,2 * * * *", "minute ''" },
		{ "-1 * * * *", "minute '-1'" },
		{ "1- * * * *", "minute '1-'" },
		{ "? * * * *", "minute '?'" },
		{ "99999999999 * * * *", "minute" },
		{ "0 0 30 2 *", "never comes" },
		{ "0 0 31 2,4,6,9,11 *", "never comes" },
		{ "@every 5m", "every 5 minutes is */5" },
		{ "@reboot", "none of @yearly" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct cron c;
		struct mesh_err err = { 0 };
		int rc = cron_parse(cases[i].cron, &c, &err);
		if (rc != MESH_E_INVALID || !strstr(err.msg, cases[i].says))
			fail_msg("'%s': %d %s", cases[i].cron, rc, err.msg);
	}
}

/* Compares with a search minute by minute, for random expressions, zones and times. */
static void test_naive_twin(void **)
{
	static const char *const zones[] = { "UTC0", BERLIN, NEW_YORK, LORD_HOWE, IRELAND, "<+0545>-5:45" };
	static const char *const exprs[] = { "*/7 * * * *",    "5 */3 * * *",   "0,30 1-4 * * *", "17 2 */2 * *",
		                             "0 0 1,15 * mon", "45 23 * * sun", "1 1 1 * *" };
	struct mesh_rng rng;
	mesh_rng_seed(&rng, 7);
	for (int n = 0; n < 400; n++) {
		struct cron c;
		struct zone *z = zone_of_rule(zones[mesh_rng_below(&rng, ARRAY_SIZE(zones))]);
		assert_int_equal(cron_parse(exprs[mesh_rng_below(&rng, ARRAY_SIZE(exprs))], &c, NULL), 0);
		int64_t from = 1790000000 + (int64_t)mesh_rng_below(&rng, 40000000), at = from - from % 60 + 60;
		int64_t next = cron_next(&c, z, from);
		bool all = c.hours == 0xffffff;
		for (;; at += 60) {
			int64_t now = at + zone_offset(z, at), was = at - 60 + zone_offset(z, at - 60);
			bool hit = false;
			/* The local minutes since the last step: none new when the clock was set back. */
			for (int64_t l = all || now <= was ? now : was + 60; l <= now && !hit; l += 60) {
				time_t t = (time_t)l;
				struct tm tm;
				gmtime_r(&t, &tm);
				bool day = c.days >> tm.tm_mday & 1, week = c.weekdays >> tm.tm_wday & 1;
				hit = c.minutes >> tm.tm_min & 1 && c.hours >> tm.tm_hour & 1 &&
				      c.months >> (tm.tm_mon + 1) & 1 &&
				      (c.any_day || c.any_weekday ? day && week : day || week) &&
				      (all || zone_instant(z, l) == at);
			}
			if (hit)
				break;
		}
		assert_int_equal(next, at);
		zone_free(z);
	}
}

/* The C library reads the same files. */
static void test_files(void **)
{
	static const char *const names[] = { "Europe/Berlin",  "America/New_York",    "Africa/Casablanca",
		                             "Asia/Kathmandu", "Australia/Lord_Howe", "Europe/Dublin",
		                             "America/Nuuk",   "Etc/GMT+5",           "Pacific/Apia" };
	struct mesh_rng rng;
	struct mesh_err err = { 0 };
	struct zone *z;
	assert_int_equal(zone_load("UTC", &z, NULL), 0);
	assert_int_equal(zone_offset(z, 1790000000), 0);
	zone_free(z);
	static const char *const bad[] = { "",       "Mars/Olympus", "../../etc/passwd", "/etc/passwd",
		                           "Europe", "Europe/",      "zone.tab",         "." };
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
		assert_int_equal(zone_load(bad[i], &z, &err), MESH_E_INVALID);
		assert_null(z);
	}
	if (access("/usr/share/zoneinfo/Europe/Berlin", F_OK)) {
		assert_int_equal(zone_load("Europe/Berlin", &z, &err), MESH_E_INVALID);
		return;
	}
	mesh_rng_seed(&rng, 1);
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		if (zone_load(names[i], &z, &err))
			fail_msg("%s", err.msg);
		setenv("TZ", names[i], 1);
		tzset();
		for (int n = 0; n < 3000; n++) {
			time_t t = (time_t)mesh_rng_below(&rng, 4000000000);
			struct tm tm;
			localtime_r(&t, &tm);
			if (zone_offset(z, t) != tm.tm_gmtoff)
				fail_msg("%s at %lld: %d, not %ld", names[i], (long long)t, zone_offset(z, t),
				         tm.tm_gmtoff);
		}
		zone_free(z);
	}
	unsetenv("TZ");
	tzset();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_next),
		cmocka_unit_test(test_refused),
		cmocka_unit_test(test_naive_twin),
		cmocka_unit_test(test_files),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
