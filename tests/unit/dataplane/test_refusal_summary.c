/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A node's summary of refused packets. */
#include "base/core/mem.h"
#include "dataplane/report/refusals.h"
#include "tests/support/test.h"

#define HOUR (3600 * NS_PER_SEC)
#define BEGIN (500000 * HOUR)

static struct refusals all;
static struct refusals_window window;

static void add_as(struct refusal r, int64_t at)
{
	refusals_add(&all, &r, (struct refusal_span){ BEGIN + at, BEGIN + at, 1 });
}

static void add(const char *service, unsigned port, int64_t at)
{
	add_as((struct refusal){ .service = (char *)service, .to = (char[]){ "192.0.2.7" }, .port = (uint16_t)port },
	       at);
}

/* Returns the packets of the window, with those that are left out. */
static uint64_t look(int64_t since)
{
	uint64_t packets = 0;

	sch_clear(&refusals_window_schema, &window);
	refusals_since(&all, BEGIN + since, BEGIN, &window);
	LIST_EACH(&window.refusals, const struct refusal_sum, s)
		packets += s->span.packets;
	LIST_EACH(&window.left_out, const struct refusal_sum, s)
		packets += s->span.packets;
	return packets;
}

static size_t rows_of(const char *service)
{
	size_t n = 0;
	LIST_EACH(&window.refusals, const struct refusal_sum, s)
		n += streq(s->what.service, service);
	return n;
}

static int decode_own(void)
{
	CLEAN_BUF struct buf b = { 0 };
	SCH_LOCAL(refusals, again);

	sch_encode(&refusals_schema, &all, &b);
	int rc = refusals_decode(b.data, b.len, &again);
	assert_true(rc ? sch_empty(&refusals_schema, &again) : sch_equal(&refusals_schema, &all, &again));
	return rc;
}

static int clear(void **)
{
	sch_clear(&refusals_schema, &all);
	sch_clear(&refusals_window_schema, &window);
	return 0;
}

static void a_window_counts_by_the_hour(void **)
{
	for (int i = 0; i < 200; i++)
		add("web", 443, i * HOUR / 2);

	assert_int_equal(look(76 * HOUR), 48);
	assert_true(window.refusals.v[0].span.first == BEGIN + 76 * HOUR);
	/* A window that begins within a span gets all of it, and a first time that tells so. */
	assert_int_equal(look(76 * HOUR + 1), 48);
	assert_true(window.refusals.v[0].span.first == BEGIN + 76 * HOUR);
	assert_int_equal(look(10 * HOUR), 200);
	assert_true(window.refusals.v[0].span.first == BEGIN);
	assert_int_equal(look(100 * HOUR), 0);
	assert_int_equal(decode_own(), 0);
}

static void a_scan_takes_only_its_own_room(void **)
{
	add("web", 443, 0);
	for (unsigned port = 1; port <= 5000; port++)
		add("scanner", port, port);

	assert_int_equal(look(0), 5001);
	assert_int_equal(rows_of("web"), 1);
	assert_int_equal(rows_of("scanner"), REFUSALS_CALLER_ROWS_MAX);
	assert_int_equal(window.left_out.n, 1);
	assert_string_equal(window.left_out.v[0].what.service, "scanner");
}

static void outside_clients_take_only_their_own_room(void **)
{
	char db[] = "db", to[] = "10.0.0.3", container[] = "tool";

	add_as((struct refusal){ .task = container, .to_service = db, .to = to }, 0);
	for (unsigned i = 1; i <= 1000; i++) {
		CLEAN_FREE char *from = xasprintf("2001:db8::%x", i);
		add_as((struct refusal){ .from = from, .outside = true, .to_service = db, .to = to }, i);
	}

	assert_int_equal(look(0), 1001);
	assert_string_equal(window.refusals.v[0].what.task, "tool");
	assert_true(window.left_out.v[0].what.outside);
}

static void a_full_summary_takes_from_the_largest(void **)
{
	add("web", 443, 0);
	for (unsigned i = 0; i < 40 * 100; i++) {
		CLEAN_FREE char *service = xasprintf("s%u", i / 100);
		add(service, i, i + 1);
	}

	assert_int_equal(look(0), 4001);
	assert_int_equal(window.refusals.n, REFUSALS_ROWS_MAX);
	assert_int_equal(rows_of("web"), 1);
	assert_in_range(rows_of("s39"), 25, 27);
	assert_int_equal(decode_own(), 0);
}

static void the_oldest_caller_gives_way(void **)
{
	for (unsigned i = 0; i < REFUSALS_CALLERS_MAX + 10; i++) {
		CLEAN_FREE char *service = xasprintf("s%u", i);
		add(service, 80, i);
	}

	assert_int_equal(look(0), REFUSALS_CALLERS_MAX + 10);
	assert_int_equal(rows_of("s9"), 0);
	assert_int_equal(rows_of("s10"), 1);
	assert_null(window.left_out.v[0].what.service);
}

static void a_row_keeps_its_name_when_the_resolver_forgets_it(void **)
{
	char to[] = "192.0.2.7", one[] = "a.example", other[] = "b.example";

	add_as((struct refusal){ .to = to, .host = one }, 0);
	add_as((struct refusal){ .to = to }, 1);
	add_as((struct refusal){ .to = to, .host = other }, 2);

	look(0);
	assert_int_equal(window.refusals.n, 2);
	assert_string_equal(window.refusals.v[0].what.host, "a.example");
	assert_int_equal(window.refusals.v[0].span.packets, 2);
}

static void old_refusals_are_forgotten(void **)
{
	add("old", 80, 0);
	add("web", 80, 0);
	add("web", 80, 2 * HOUR);

	assert_false(refusals_expire(&all, BEGIN + REFUSALS_KEPT_NS));
	assert_true(refusals_expire(&all, BEGIN + REFUSALS_KEPT_NS + HOUR));
	assert_int_equal(all.callers.n, 1);
	assert_int_equal(look(0), 1);
}

static void a_file_beyond_a_limit_is_refused(void **)
{
	add("web", 80, 0);
	while (all.callers.v[0].rows.n <= REFUSALS_CALLER_ROWS_MAX)
		LIST_ADD(&all.callers.v[0].rows)->what.port = 1;
	assert_int_equal(decode_own(), MESH_E_CORRUPT);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(a_window_counts_by_the_hour, clear),
		cmocka_unit_test_teardown(a_scan_takes_only_its_own_room, clear),
		cmocka_unit_test_teardown(outside_clients_take_only_their_own_room, clear),
		cmocka_unit_test_teardown(a_full_summary_takes_from_the_largest, clear),
		cmocka_unit_test_teardown(the_oldest_caller_gives_way, clear),
		cmocka_unit_test_teardown(a_row_keeps_its_name_when_the_resolver_forgets_it, clear),
		cmocka_unit_test_teardown(old_refusals_are_forgotten, clear),
		cmocka_unit_test_teardown(a_file_beyond_a_limit_is_refused, clear),
	};
	return cmocka_run_group_tests_name("refusals", tests, NULL, NULL);
}
