/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Events for drops that no program has seen. */
#include <netinet/in.h>

#include "dataplane/parts/trace/counted.h"
#include "tests/support/test.h"

static void read_counters(struct dp_stats *s, uint64_t isolated, uint64_t no_backend, uint64_t of_web)
{
	*LIST_ADD(&s->drops) = (struct dp_count){ xstrdup("isolated"), xstrdup(""), isolated };
	*LIST_ADD(&s->drops) = (struct dp_count){ xstrdup("no_backend"), xstrdup(""), no_backend };
	if (of_web)
		*LIST_ADD(&s->services) = (struct dp_service_stats){ .name = xstrdup("web"),
			                                             .network = xstrdup("net"),
			                                             .refused = of_web };
}

static void growth_becomes_events(void **)
{
	static const struct {
		uint64_t before[3], after[3];
		const char *events;
	} rows[] = {
		{ { 5, 4, 4 }, { 5, 4, 4 }, "" },
		{ { 5, 4, 4 }, { 7, 4, 4 }, "2 isolated to ;" },
		{ { 5, 4, 4 }, { 1, 4, 4 }, "1 isolated to ;" },
		{ { 0, 0, 0 }, { 0, 3, 3 }, "3 no_backend to web;" },
		{ { 0, 4, 4 }, { 0, 9, 6 }, "2 no_backend to web;3 no_backend to ;" },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		SCH_LOCAL(dp_stats, before);
		SCH_LOCAL(dp_stats, after);
		SCH_LOCAL(dp_events, events);
		CLEAN_BUF struct buf text = { 0 };
		read_counters(&before, rows[i].before[0], rows[i].before[1], rows[i].before[2]);
		read_counters(&after, rows[i].after[0], rows[i].after[1], rows[i].after[2]);

		counted_events(&before, &after, 1, &events);
		LIST_EACH(&events.list, const struct dp_event, e)
			buf_printf(&text, "%llu %s to %s;", (unsigned long long)e->count, e->reason, e->to_name ?: "");
		assert_string_equal(buf_str(&text), rows[i].events);
	}
}

static struct dp_place place(const char *text)
{
	struct dp_place p = { 0 };
	assert_int_equal(dp_place_parse(text, &p), 0);
	return p;
}

static void a_filter_has_drops_between_its_sides(void **)
{
	struct dp_place client = place("192.0.2.7:4000"), port = place("10.0.0.1:80"), other = place("10.0.0.1:81");
	struct dp_filter f = { .packets = true, .protocol = IPPROTO_UDP };

	vec_push(&f.to, port);
	assert_true(dp_filter_has_drop(&f, IPPROTO_UDP, &client, &port));
	assert_true(dp_filter_has_drop(&f, IPPROTO_UDP, &port, &client));
	assert_false(dp_filter_has_drop(&f, IPPROTO_TCP, &client, &port));
	assert_false(dp_filter_has_drop(&f, IPPROTO_UDP, &client, &other));
	vec_push(&f.from, place("192.0.2.8"));
	assert_false(dp_filter_has_drop(&f, IPPROTO_UDP, &client, &port));
	f.drops = true;
	assert_true(dp_filter_has_drop(&f, IPPROTO_TCP, &client, &other));
	dp_filter_fini(&f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(growth_becomes_events),
		cmocka_unit_test(a_filter_has_drops_between_its_sides),
	};
	return cmocka_run_group_tests_name("drop_events", tests, NULL, NULL);
}
