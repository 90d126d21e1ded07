/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: UDP flows end by idle time, and keep their task until then. Flows differ by their client's port. */
#pragma once

#include <sys/mman.h>

#include "tests/bpf/programs/open.h"

#define SINGLE 3000
#define SESSION 3001
#define UNANSWERED 3002

static void sweep_after(int seconds)
{
	expiry_sweep(e, clock_mono_ns() + seconds * NS_PER_SEC);
}

struct ageing {
	int fd, seconds;
};

static void age_flow(void *arg, const void *key, const void *value)
{
	const struct ageing *a = arg;
	struct abi_flow f = *(const struct abi_flow *)value;

	f.seen_ns -= (uint64_t)a->seconds * NS_PER_SEC;
	f.tick -= 1000;
	assert_int_equal(bpf_map_update_elem(a->fd, key, &f, BPF_EXIST), 0);
}

/* Makes all entries of a table of flows older. */
static void age_flows(enum abi_table t, int seconds)
{
	struct ageing a = { e->table_fd[t], seconds };

	assert_int_equal(map_each(a.fd, sizeof(struct abi_flow_key), sizeof(struct abi_flow), age_flow, &a), 0);
}

static void an_unanswered_datagram_ends_before_a_session(void **)
{
	sweep_after(1000);
	uint64_t evicted = table_stats("udp_flows").evicted;

	client_sends(SESSION, UDP, 0, 0);
	age_flows(TABLE_UDP_FLOWS, 3);
	task_sends(SESSION, UDP, 0);
	client_sends(SINGLE, UDP, 0, 0);
	age_flows(TABLE_UDP_FLOWS, 0);
	task_sends(SINGLE, UDP, 0);
	client_sends(UNANSWERED, UDP, 0, 0);

	sweep_after(28);
	assert_int_equal(table_stats("udp_flows").used, 3);
	sweep_after(33);
	assert_int_equal(table_stats("udp_flows").used, 2);
	sweep_after(178);
	task_sends(SINGLE, UDP, 0);
	task_sends(SESSION, UDP, 0);
	sweep_after(183);
	assert_int_equal(table_stats("udp_flows").used, 0);
	assert_int_equal(table_stats("udp_flows").evicted, evicted);
}

static uint64_t udp_flows_used(void)
{
	return table_stats("udp_flows").used + table_stats("udp_flows_overflow").used;
}

static void a_flood_of_answered_queries_gives_its_room_back(void **)
{
	sweep_after(1000);
	for (int port = SHORT; port < SHORT + OTHERS; port++) {
		client_sends(port, UDP, 0, 0);
		task_sends(port, UDP, 0);
	}
	uint64_t flooded = udp_flows_used();

	sweep_after(33);
	assert_true(udp_flows_used() < flooded / 2);
	sweep_after(183);
	assert_int_equal(udp_flows_used(), 0);
}

static void unread_datagrams_keep_the_flow_of_their_socket(void **)
{
	const int fd = e->table_fd[TABLE_UDP_SOCKS];
	const int64_t now = clock_mono_ns();
	struct abi_sock entry = { .seen = (uint32_t)(now >> ABI_SEEN_SHIFT) };
	const struct abi_sock_key unread = { .cookie = 7, .kind = SOCK_REVERSE };
	const struct abi_sock_key idle = { .cookie = 8, .kind = SOCK_REVERSE };
	uint64_t cookies[] = { 9, 7 };

	assert_int_equal(bpf_map_update_elem(fd, &unread, &entry, BPF_ANY), 0);
	assert_int_equal(bpf_map_update_elem(fd, &idle, &entry, BPF_ANY), 0);
	ebpf_renew_sockets(e, &(struct ebpf_cookies){ cookies, 2, 2 }, now + 170 * NS_PER_SEC);
	sweep_after(300);
	assert_int_equal(bpf_map_lookup_elem(fd, &unread, &entry), 0);
	assert_int_not_equal(bpf_map_lookup_elem(fd, &idle, &entry), 0);
	sweep_after(360);
	assert_int_not_equal(bpf_map_lookup_elem(fd, &unread, &entry), 0);
}

static void answers_alone_keep_both_entries_of_a_flow_to_a_service(void **)
{
	static const struct row back = { "back",
		                         PROG_VXLAN,
		                         VX,
		                         { O2_TO_O1(200, SESSION), .proto = UDP },
		                         TC_ACT_REDIRECT,
		                         .vni = VNI,
		                         .from = N2,
		                         .out = { .dmac = O1_MAC, VIP_TO_O1(200, SESSION), .proto = UDP } };

	sweep_after(1000);
	task_calls(SINGLE, UDP, 0);
	task_calls(SESSION, UDP, 0);
	run_row(&back);
	sweep_after(45);
	assert_int_equal(table_stats("udp_vip_flows").used, 2);
	age_flows(TABLE_UDP_VIP_FLOWS, 100);
	run_row(&back);

	sweep_after(100);
	assert_int_equal(table_stats("udp_vip_flows").used, 2);
	run_row(&back);
	sweep_after(183);
	assert_int_equal(table_stats("udp_vip_flows").used, 0);
}

/* Forgets the hashes of earlier tests with 0 seconds. */
static void age_hashes(int seconds)
{
	struct abi_udp_seen *seen =
		mmap(NULL, sizeof(*seen), PROT_READ | PROT_WRITE, MAP_SHARED, loaded_map(e, "udp_seen")->fd, 0);

	assert_true(seen != MAP_FAILED);
	for (size_t i = 0; i < ABI_UDP_SEEN; i++)
		seen->at[i] = seconds && seen->at[i]
		                      ? (uint16_t)(seen->at[i] - (seconds * NS_PER_SEC >> ABI_SEEN_SHIFT)) | 1
		                      : 0;
	munmap(seen, sizeof(*seen));
}

static void quiet_sessions_keep_their_task_after_scaling_up(void **)
{
	enum dp_backend_state states[CROWD];
	int at[100], new_flows = 0, ended_flows = 0;

	age_hashes(0);
	begin_crowd(states, 2);
	for (int f = 0; f < 100; f++)
		at[f] = datagram_goes_to(f);
	states[2] = states[3] = DP_SERVING;
	set_affine(states, NULL, 0);

	age_service(77, 170);
	age_hashes(170);
	for (int f = 0; f < 100; f++) {
		assert_int_equal(datagram_goes_to(f), at[f]);
		new_flows += datagram_goes_to(25000 + f) >= 2;
	}
	assert_in_range(new_flows, 25, 75);

	e->runtime->handed_over_ns = (uint64_t)clock_mono_ns();
	for (int f = 0; f < 100; f++)
		assert_true(datagram_goes_to(26000 + f) < 2);
	e->runtime->handed_over_ns = 0;

	age_service(77, 1000);
	sweep_after(175);
	for (int f = 0; f < 100; f++)
		assert_int_equal(datagram_goes_to(f), at[f]);
	sweep_after(185);
	for (int f = 0; f < 100; f++)
		ended_flows += datagram_goes_to(f) >= 2;
	assert_in_range(ended_flows, 25, 75);
	ebpf_del_service(e, 77);
}

/* The tasks are 10.0.0.21, which may stop, and 10.0.0.22. */
static void set_pair(enum dp_backend_state first, bool stops)
{
	struct ebpf_backend b[] = {
		{ .ip = ip_of("10.0.0.21"), .node = ip_of(N2), .state = first, .stops = stops },
		{ .ip = ip_of("10.0.0.22"), .node = ip_of(N2), .state = DP_SERVING },
	};

	OK(ebpf_set_service(e, &(struct ebpf_service){ .key = 77, .vni = INGRESS_VNI, .backends = b, .n = 2 }, &err));
}

/* Moves the times back, and keeps what each says about a session. */
static void pause_hashes(uint16_t units)
{
	struct abi_udp_seen *seen =
		mmap(NULL, sizeof(*seen), PROT_READ | PROT_WRITE, MAP_SHARED, loaded_map(e, "udp_seen")->fd, 0);

	assert_true(seen != MAP_FAILED);
	for (size_t i = 0; i < ABI_UDP_SEEN; i++)
		if (seen->at[i])
			seen->at[i] -= units;
	munmap(seen, sizeof(*seen));
}

static void only_sessions_go_on_to_a_task_that_stops(void **)
{
	enum dp_backend_state states[CROWD];
	int at[100], stayed = 0;

	age_hashes(0);
	begin_crowd(states, 2);
	for (int f = 0; f < 100; f++)
		at[f] = datagram_goes_to(f);
	pause_hashes(44);
	for (int f = 0; f < 50; f++)
		assert_int_equal(datagram_goes_to(f), at[f]);
	pause_hashes(44);

	set_pair(DP_DRAINING, true);
	for (int f = 0; f < 50; f++) {
		assert_int_equal(datagram_goes_to(f), at[f]);
		stayed += at[f] == 0;
	}
	assert_true(stayed);
	for (int f = 50; f < 100; f++)
		assert_int_equal(datagram_goes_to(f), 1);

	set_pair(DP_DRAINING, false);
	for (int f = 0; f < 50; f++)
		assert_int_equal(datagram_goes_to(f), 1);
	ebpf_del_service(e, 77);
}

static void set_task_here(enum dp_backend_state state, bool stops, uint32_t affinity_s)
{
	struct ebpf_backend b[] = {
		{ .ip = ip_of("10.0.0.11"), .local = true, .state = state, .stops = stops },
		{ .ip = ip_of("10.0.0.22"),
		  .node = ip_of(N2),
		  .state = state == DP_SERVING ? DP_STARTING : DP_SERVING },
	};
	struct ebpf_service s = { .key = 77, .vni = INGRESS_VNI, .backends = b, .n = 2, .affinity_s = affinity_s };

	OK(ebpf_set_service(e, &s, &err));
}

/* The task of this node sends to the client of datagram_goes_to(f). */
static void task_here_answers(int f)
{
	run_row(&(struct row){ "an answer",
	                       PROG_TASK,
	                       H1,
	                       { T1_TO(CLIENT, 80, (uint16_t)(30000 + f)), .proto = UDP },
	                       TC_ACT_REDIRECT });
}

static void check_only_the_session_stays(int stream, int session, uint32_t affinity_s)
{
	age_hashes(0);
	empty_choices();
	set_task_here(DP_SERVING, false, affinity_s);
	set_port(8099, 77, false);
	int here = datagram_goes_to(stream);

	assert_int_equal(datagram_goes_to(session), here);
	age_flows(TABLE_UDP_FLOWS, 4);
	pause_hashes(4);
	assert_int_equal(datagram_goes_to(stream), here);
	assert_int_equal(datagram_goes_to(session), here);
	task_here_answers(session);

	set_task_here(DP_DRAINING, true, affinity_s);
	assert_int_equal(datagram_goes_to(stream), 1);
	assert_int_equal(datagram_goes_to(session + 1), 1);
	assert_int_equal(datagram_goes_to(session), here);
	set_task_here(DP_DRAINING, false, affinity_s);
	assert_int_equal(datagram_goes_to(session), 1);
	ebpf_del_service(e, 77);
}

static void a_stream_without_answers_leaves_a_task_that_stops(void **)
{
	check_only_the_session_stays(200, 201, 0);
}

static void a_session_with_affinity_stays_with_a_task_that_stops(void **)
{
	check_only_the_session_stays(210, 211, 600);
	sweep_after(1000);
}

/* A task of the crowd sends to the client of datagram_goes_to(f). */
static void crowd_answers(int f)
{
	run_row(&(struct row){
		"an answer",
		PROG_VXLAN,
		VX,
		{ .smac = T2_MAC, .dmac = REPLY_MAC, N1_TO_CLIENT(8099, (uint16_t)(30000 + f)), .proto = UDP },
		TC_ACT_REDIRECT,
		.vni = INGRESS_VNI,
		.from = N2 });
}

static void check_listeners_of_the_crowd(void)
{
	enum dp_backend_state states[CROWD];
	int at[100];

	begin_crowd(states, 2);
	for (int f = 0; f < 100; f++)
		at[f] = datagram_goes_to(f);
	age_hashes(0);
	states[2] = states[3] = DP_SERVING;
	set_affine(states, NULL, 0);

	age_service(77, 170);
	for (int f = 0; f < 100; f++)
		crowd_answers(f);
	age_service(77, 1000);
	age_hashes(0);
	for (int f = 0; f < 100; f++)
		assert_int_equal(datagram_goes_to(f), at[f]);
	ebpf_del_service(e, 77);
}

static void clients_that_only_listen_keep_their_task_after_scaling_up(void **)
{
	check_listeners_of_the_crowd();
	over6 = true;
	check_listeners_of_the_crowd();
	over6 = false;
}

/* The flows of the first half get answers, and those of the second half show that the others move. */
static void check_listeners_of_a_task_here(void)
{
	const int first = 300, half = 320, end = 340;
	int moved = 0;

	empty_choices();
	set_task_here(DP_SERVING, false, 0);
	set_port(8099, 77, false);
	int here = datagram_goes_to(first);

	for (int f = first; f < end; f++)
		assert_int_equal(datagram_goes_to(f), here);
	age_hashes(0);
	struct ebpf_backend b[] = {
		{ .ip = ip_of("10.0.0.11"), .local = true, .state = DP_SERVING },
		{ .ip = ip_of("10.0.0.22"), .node = ip_of(N2), .state = DP_SERVING },
	};
	OK(ebpf_set_service(e, &(struct ebpf_service){ .key = 77, .vni = INGRESS_VNI, .backends = b, .n = 2 }, &err));

	age_service(77, 170);
	for (int f = first; f < half; f++)
		task_here_answers(f);
	age_service(77, 1000);
	age_hashes(0);
	for (int f = first; f < half; f++)
		assert_int_equal(datagram_goes_to(f), here);
	for (int f = half; f < end; f++)
		moved += datagram_goes_to(f) != here;
	assert_true(moved);
	ebpf_del_service(e, 77);
}

static void listeners_keep_a_task_of_this_node_after_scaling_up(void **)
{
	check_listeners_of_a_task_here();
	over6 = true;
	check_listeners_of_a_task_here();
	over6 = false;
}
