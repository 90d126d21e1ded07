/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The way of a measurement's packets, and the causes of a gap. */
#include "tests/support/test.h"

#include <errno.h>

#include "base/core/mem.h"
#include "control/features/bench/explain.h"

#define BLOCKED "a firewall drops or changes TCP to port 4789"
#define FAILING "streams keep failing on the shortcut, so it pauses; a firewall may disturb TCP to port 4789"

static struct bench_side good_side(const char *hostname)
{
	return (struct bench_side){ .hostname = xstrdup(hostname),
		                    .link = xstrdup("eth0"),
		                    .mtu = 1500,
		                    .least_mtu = 1500,
		                    .segments_tcp = true,
		                    .segments_tunnels = true,
		                    .merges = true,
		                    .queues = 8 };
}

/* The bare link carries 100, and the tunnel what is given. No setting is at fault. */
static void measure(struct bench_result *r, uint64_t one, uint64_t four)
{
	r->from = good_side("n1");
	r->to = good_side("n2");
	for (int i = 0; i < BENCH_PATH_MAX; i++) {
		r->paths[i].way = i == BENCH_BARE ? BENCH_WAY_LINK : BENCH_WAY_TUNNEL;
		r->paths[i].figures[BENCH_ONE_STREAM] = (struct opt_u64){ true, i == BENCH_BARE ? 100 : one };
		r->paths[i].figures[BENCH_FOUR_STREAMS] = (struct opt_u64){ true, i == BENCH_BARE ? 100 : four };
	}
}

/* codes: each is followed by a blank. */
static void expect(const struct bench_result *measured, const char *codes)
{
	SCH_LOCAL(bench_result, r);
	CLEAN_BUF struct buf found = { 0 };

	sch_copy(&bench_result_schema, &r, measured);
	bench_explain(&r, true);
	for (size_t i = 0; i < r.causes.n; i++)
		buf_printf(&found, "%s ", r.causes.v[i].code);
	assert_string_equal(buf_str(&found), codes);
}

static void the_way_follows_the_counters(void **)
{
	struct bench_evidence e = { .bytes = 1000 * 65536, .shortcut = 1000, .tunnelled = 900 };

	assert_int_equal(bench_way_of(BENCH_BARE, &e), BENCH_WAY_LINK);
	assert_int_equal(bench_way_of(BENCH_OVERLAY, &e), BENCH_WAY_SHORTCUT);
	e.shortcut = 20;
	assert_int_equal(bench_way_of(BENCH_OVERLAY, &e), BENCH_WAY_TUNNEL);
	e.tunnelled = 20;
	assert_int_equal(bench_way_of(BENCH_OVERLAY, &e), BENCH_WAY_DEVICE);
	assert_int_equal(bench_translation_of(BENCH_VIRTUAL_IP, &e), BENCH_IN_PACKETS);
	e.translated_sockets = 5;
	assert_int_equal(bench_translation_of(BENCH_VIRTUAL_IP, &e), BENCH_AT_CONNECT);
	assert_int_equal(bench_translation_of(BENCH_OVERLAY, &e), BENCH_UNTRANSLATED);
	e.bytes = 0;
	assert_int_equal(bench_way_of(BENCH_OVERLAY, &e), BENCH_WAY_UNKNOWN);
}

static void settings_are_blamed_only_for_a_gap(void **)
{
	SCH_LOCAL(bench_result, r);

	measure(&r, 80, 80);
	r.to.merges = false;
	expect(&r, "");
	r.paths[BENCH_VIRTUAL_IP].figures[BENCH_ONE_STREAM].v = 79;
	expect(&r, "offloads ");
	r.to.merges = true;
	expect(&r, "");
}

static void without_the_bare_link_all_settings_are_named(void **)
{
	SCH_LOCAL(bench_result, r);

	measure(&r, 95, 95);
	r.paths[BENCH_BARE] = (struct bench_path){ .error = ETIMEDOUT };
	r.from.relayed = true;
	str_set(&r.from.fast_path, "on: the machine has no firewall rules");
	str_set(&r.to.fast_path, "off: table ip filter");
	expect(&r, "relay fast-path ");
}

static void a_shortcut_needs_nothing_for_tunnels(void **)
{
	SCH_LOCAL(bench_result, r);

	measure(&r, 50, 50);
	r.from.segments_tunnels = false;
	r.to.ignores_udp_ports = true;
	expect(&r, "offloads one-queue ");
	r.paths[BENCH_OVERLAY].way = BENCH_WAY_SHORTCUT;
	expect(&r, "");
	r.from.segments_tcp = false;
	expect(&r, "offloads ");
}

static void one_queue_slows_only_several_streams(void **)
{
	SCH_LOCAL(bench_result, r);

	measure(&r, 50, 95);
	r.to.ignores_udp_ports = true;
	expect(&r, "");
	r.paths[BENCH_OVERLAY].figures[BENCH_FOUR_STREAMS].v = 50;
	expect(&r, "one-queue ");
	r.to.queues = 1;
	expect(&r, "");
}

static void the_mtu_is_blamed(void **)
{
	SCH_LOCAL(bench_result, r);

	measure(&r, 50, 50);
	r.from.mtu = r.to.mtu = r.from.least_mtu = 9000;
	expect(&r, "mtu ");
	r.to.least_mtu = 9000;
	expect(&r, "");
	r.to.mtu = r.to.least_mtu = 700;
	expect(&r, "mtu ");
}

static void lost_full_packets_hide_other_causes(void **)
{
	SCH_LOCAL(bench_result, r);

	measure(&r, 0, 0);
	r.to.merges = false;
	expect(&r, "mtu ");
}

static void only_the_receivers_shortcut_counts(void **)
{
	static const char *const rows[][2] = {
		{ "tunnel to all nodes: " BLOCKED, "shortcut-port " },
		{ "tunnel to n0, n2: " BLOCKED "; shortcut to the other nodes: it works", "shortcut-port " },
		{ "tunnel to n2: " FAILING "; shortcut to the other nodes: it works", "shortcut-port " },
		{ "shortcut to n3: it works; tunnel to the other nodes: " BLOCKED, "shortcut-port " },
		{ "tunnel to n22, an2: " FAILING "; tunnel to the other nodes: the link segments tunnels", "" },
		{ "tunnel to n2: the link segments tunnels; tunnel to the other nodes: " BLOCKED, "" },
		{ "firewall", "" },
	};
	SCH_LOCAL(bench_result, r);

	measure(&r, 50, 50);
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		str_set(&r.from.bulk_tcp, rows[i][0]);
		expect(&r, rows[i][1]);
	}
}

static void ethtool_is_advised_only_where_it_works(void **)
{
	SCH_LOCAL(bench_result, r);

	measure(&r, 50, 50);
	r.from.segments_tcp = r.from.segments_tunnels = r.to.merges = false;
	r.from.cannot_segment_tunnels = true;
	bench_explain(&r, true);
	assert_int_equal(r.causes.n, 3);
	assert_string_equal(r.causes.v[0].mend, "run on n1: ethtool -K eth0 tso on");
	assert_null(strstr(r.causes.v[1].mend, "ethtool"));
	assert_string_equal(r.causes.v[2].mend, "run on n2: ethtool -K eth0 gro on");
}

static void nat_is_blamed_on_no_firewall_card_or_route(void **)
{
	SCH_LOCAL(bench_result, r);

	measure(&r, 50, 50);
	r.paths[BENCH_BARE] = (struct bench_path){ .error = EADDRNOTAVAIL };
	r.from.segments_tunnels = false;
	r.from.least_mtu = 1410;
	r.to.ignores_udp_ports = true;
	expect(&r, "offloads mtu one-queue ");

	r.to.behind_nat = true;
	bench_explain(&r, false);
	assert_int_equal(r.causes.n, 0);
	assert_non_null(strstr(r.paths[BENCH_BARE].error_text, "swap the nodes"));

	r.from.behind_nat = true;
	bench_explain(&r, false);
	assert_non_null(strstr(r.paths[BENCH_BARE].error_text, "both nodes are behind NAT"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_way_follows_the_counters),
		cmocka_unit_test(settings_are_blamed_only_for_a_gap),
		cmocka_unit_test(without_the_bare_link_all_settings_are_named),
		cmocka_unit_test(a_shortcut_needs_nothing_for_tunnels),
		cmocka_unit_test(one_queue_slows_only_several_streams),
		cmocka_unit_test(the_mtu_is_blamed),
		cmocka_unit_test(lost_full_packets_hide_other_causes),
		cmocka_unit_test(only_the_receivers_shortcut_counts),
		cmocka_unit_test(ethtool_is_advised_only_where_it_works),
		cmocka_unit_test(nat_is_blamed_on_no_firewall_card_or_route),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
