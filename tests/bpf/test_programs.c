// SPDX-License-Identifier: GPL-2.0-or-later
/* The tc and XDP programs under BPF_PROG_TEST_RUN. The tables are in programs/; tests that span them are here. */
#include "tests/bpf/programs/detour.h"
#include "tests/bpf/programs/changes.h"
#include "tests/bpf/programs/edges.h"
#include "tests/bpf/programs/encrypted.h"
#include "tests/bpf/programs/idle.h"
#include "tests/bpf/programs/open.h"
#include "tests/bpf/programs/translated.h"
#include "tests/bpf/programs/flood.h"
#include "tests/bpf/programs/fragments.h"
#include "tests/bpf/programs/in_tasks.h"
#include "tests/bpf/programs/ingress.h"
#include "tests/bpf/programs/kept.h"
#include "tests/bpf/programs/links.h"
#include "tests/bpf/programs/many.h"
#include "tests/bpf/programs/networks.h"
#include "tests/bpf/programs/asleep.h"
#include "tests/bpf/programs/traffic.h"
#include "tests/bpf/programs/probe.h"
#include "tests/bpf/programs/proxy.h"
#include "tests/bpf/programs/refusals.h"
#include "tests/bpf/programs/reach.h"
#include "tests/bpf/programs/outer.h"
#include "tests/bpf/programs/policy.h"
#include "tests/bpf/programs/search.h"
#include "tests/bpf/programs/shortcut.h"
#include "tests/bpf/programs/split.h"
#include "tests/bpf/programs/states.h"
#include "tests/bpf/programs/sums.h"
#include "tests/bpf/programs/task.h"
#include "tests/bpf/programs/tunnel.h"
#include "tests/bpf/programs/xdp.h"

/*
 * Truncated packets of every kind do no damage, and none is forwarded with an incomplete header. (In a test run the
 * kernel accepts no IPv4 frame shorter than its fixed header.)
 */
static void cut_short(void **)
{
	static const struct pk kinds[] = {
		{ C(8081), .proto = TCP, .tcp = SYN },
		{ C(8081), .proto = TCP, .tcp = SYN, .options = true },
		{ C(8081), .proto = UDP },
		{ T("10.0.1.2"), .proto = ICMP, .icmp = 8 },
		{ T("10.0.1.12"), .proto = TCP, .tcp = SYN },
	};
	static const struct row progs[] = {
		{ "uplink", PROG_UPLINK, UP0 },
		{ "lo", PROG_LO, LO },
		{ "task", PROG_TASK, H0 },
		{ "vxlan", PROG_VXLAN, VX, .vni = INGRESS_VNI, .from = N2 },
	};

	for (size_t k = 0; k < ARRAY_SIZE(kinds); k++)
		for (size_t p = 0; p < ARRAY_SIZE(progs); p++)
			for (size_t cut = ETH_HLEN + 20; cut < 62; cut++) {
				alignas(8) uint8_t in_mem[2 + 256], out[512];
				uint8_t *f = in_mem + 2;
				size_t n;
				(void)build(&kinds[k], f);
				int verdict = test_run(&progs[p], f, cut, out, &n);
				size_t need = ETH_HLEN + (kinds[k].options ? 28 : 20) + 8;
				if (cut < need)
					assert_int_not_equal(verdict, TC_ACT_REDIRECT);
			}
}

static void metrics(void **)
{
	struct dp_stats st = {};

	ebpf_stats(e, &st);
	assert_int_equal(st.drops.n, DROP_MAX);
	assert_string_equal(st.drops.v[DROP_SPOOF].id, "spoof");
	assert_true(st.drops.v[DROP_SPOOF].n > 0);
	assert_int_equal(st.events.n, EVENT_MAX);
	assert_true(st.events.v[EVENT_SECOND_CHANCE].n > 0);
	for (size_t i = 0; i < st.tables.n; i++)
		assert_true(st.tables.v[i].used <= st.tables.v[i].max);
	sch_clear(&dp_stats_schema, &st);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(uplink),
		cmocka_unit_test(answers),
		cmocka_unit_test(loopback),
		cmocka_unit_test(tunnel),
		cmocka_unit_test(probes),
		cmocka_unit_test(new_data_takes_an_open_shortcut),
		cmocka_unit_test(only_offered_segments_are_restored),
		cmocka_unit_test(a_task_cannot_pose_as_a_shortcut),
		cmocka_unit_test(task),
		cmocka_unit_test(a_datagram_restores_the_evicted_entry_of_its_answer),
		cmocka_unit_test(routers),
		cmocka_unit_test(multicast),
		cmocka_unit_test(udp_sent_first),
		cmocka_unit_test(detour),
		cmocka_unit_test(neighbours),
		cmocka_unit_test(service_datagrams_leave_who_drains),
		cmocka_unit_test(edges),
		cmocka_unit_test(datagrams_are_seen),
		cmocka_unit_test(no_client_port_is_free),
		cmocka_unit_test(a_port_of_a_closed_connection_is_used_again),
		cmocka_unit_test(a_port_where_datagrams_rest_is_used_again),
		cmocka_unit_test(clients_of_one_name),
		cmocka_unit_test(icmp_errors),
		cmocka_unit_test(a_finished_sum_that_looks_unfinished),
		cmocka_unit_test(datagrams_go_to_the_address_that_answered),
		cmocka_unit_test(broken),
		cmocka_unit_test(drain),
		cmocka_unit_test(a_moved_connection_is_searched_for),
		cmocka_unit_test(flow_count_follows_tcp),
		cmocka_unit_test(refusals),
		cmocka_unit_test(cut_short),
		cmocka_unit_test(metrics),
		cmocka_unit_test(nothing_leaks),
		cmocka_unit_test(flows_keep_their_task),
		cmocka_unit_test(the_longest_prefix_decides),
		cmocka_unit_test(flows_keep_their_task_through_rules),
		cmocka_unit_test(the_second_chance_follows_the_range),
		cmocka_unit_test(clients_of_a_range_wait_for_its_sleeper),
		cmocka_unit_test(many_services),
		cmocka_unit_test(many_addresses),
		cmocka_unit_test(many_nodes),
		cmocka_unit_test(syn_flood),
		cmocka_unit_test(quiet_flows_outlive_others),
		cmocka_unit_test(a_full_table_refuses),
		cmocka_unit_test(a_full_table_gives_up_all_half_closed_connections),
		cmocka_unit_test(a_full_table_keeps_a_reserve),
		cmocka_unit_test(closed_connections_take_nothing_of_a_reserve),
		cmocka_unit_test(a_connection_outlives_its_evicted_handshake),
		cmocka_unit_test(forged_acknowledgements_fill_no_table),
		cmocka_unit_test(wrong_counts_are_corrected),
		cmocka_unit_test(choices_outlive_others),
		cmocka_unit_test(flows_to_a_service_outlive_others),
		cmocka_unit_test(an_unanswered_datagram_ends_before_a_session),
		cmocka_unit_test(a_flood_of_answered_queries_gives_its_room_back),
		cmocka_unit_test(unread_datagrams_keep_the_flow_of_their_socket),
		cmocka_unit_test(answers_alone_keep_both_entries_of_a_flow_to_a_service),
		cmocka_unit_test(quiet_sessions_keep_their_task_after_scaling_up),
		cmocka_unit_test(clients_that_only_listen_keep_their_task_after_scaling_up),
		cmocka_unit_test(only_sessions_go_on_to_a_task_that_stops),
		cmocka_unit_test(a_stream_without_answers_leaves_a_task_that_stops),
		cmocka_unit_test(a_session_with_affinity_stays_with_a_task_that_stops),
		cmocka_unit_test(listeners_keep_a_task_of_this_node_after_scaling_up),
		cmocka_unit_test(sums_fold),
		cmocka_unit_test(sums_differ),
		cmocka_unit_test(outer_received),
		cmocka_unit_test(outer_cut_short),
		cmocka_unit_test(outer_sent),
		cmocka_unit_test(xdp),
		cmocka_unit_test(xdp_has_no_way),
		cmocka_unit_test(xdp_neighbour_moves),
		cmocka_unit_test(another_xdp_program_stays),
		cmocka_unit_test(address_ranges),
		cmocka_unit_test(banned_clients),
		cmocka_unit_test(asleep),
		cmocka_unit_test(rules),
		cmocka_unit_test(a_scan_leaves_room_for_other_refusals),
		cmocka_unit_test(fragments),
		cmocka_unit_test(too_big),
		cmocka_unit_test(answers_follow_rules),
		cmocka_unit_test(answers_by_the_stack),
		cmocka_unit_test(local_prefixes),
		cmocka_unit_test(clients_in_a_network_of_the_task),
		cmocka_unit_test(told_by_any_device),
		cmocka_unit_test(encrypted),
		cmocka_unit_test(proxies),
		cmocka_unit_test(affinity),
		cmocka_unit_test(affinity_turned_on_and_off),
		cmocka_unit_test(rules_go_before_affinity),
		cmocka_unit_test(datagrams_through_a_switch),
		cmocka_unit_test(datagrams_leave_who_drains),
		cmocka_unit_test(only_old_datagram_flows_stay_with_a_suspect),
		cmocka_unit_test(datagrams_by_another_table),
		cmocka_unit_test(datagrams_outlast_the_task_that_passed_them_on),
		cmocka_unit_test(many_networks),
		cmocka_unit_test(a_subnet_taken_over_stays_isolated),
		cmocka_unit_test(restart_sweeps),
		cmocka_unit_test(programs_outlive_the_daemon),
		cmocka_unit_test(every_drop_reason_was_hit),
	};
	const struct CMUnitTest translated[] = { cmocka_unit_test(only_what_the_router_sees_has_the_private_address) };

	if (geteuid() != 0) {
		puts("1..1\nok 1 programs # SKIP needs root");
		return 0;
	}
	return cmocka_run_group_tests_name("programs", tests, setup, teardown) +
	       cmocka_run_group_tests_name("translated", translated, setup_translated, teardown);
}
