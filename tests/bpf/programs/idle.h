/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: UDP flows end by idle time, and keep their task until then. Flows differ by their client's port. */
#pragma once

#include <sys/mman.h>

#include "tests/bpf/programs/open.h"

#define SINGLE 3000
#define SESSION 3001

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

static void a_single_exchange_ends_before_a_session(void **)
{
	sweep_after(1000);
	uint64_t evicted = table_stats("udp_flows").evicted;

	client_sends(SESSION, UDP, 0, 0);
	age_flows(TABLE_UDP_FLOWS, 3);
	task_sends(SESSION, UDP, 0);
	client_sends(SINGLE, UDP, 0, 0);
	age_flows(TABLE_UDP_FLOWS, 0);
	task_sends(SINGLE, UDP, 0);

	sweep_after(28);
	assert_int_equal(table_stats("udp_flows").used, 2);
	sweep_after(33);
	assert_int_equal(table_stats("udp_flows").used, 1);
	sweep_after(178);
	task_sends(SESSION, UDP, 0);
	sweep_after(183);
	assert_int_equal(table_stats("udp_flows").used, 0);
	assert_int_equal(table_stats("udp_flows").evicted, evicted);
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
	age_flows(TABLE_UDP_VIP_FLOWS, 10);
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
