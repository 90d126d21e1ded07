/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: a socket that was connected to a task which ended before it answered moves to another one
 *       (dataplane/drivers/ebpf/detour.c).
 */
#pragma once

#include "tests/bpf/programs/task.h"

#define DEAD "10.0.1.98"

static void detour(void **)
{
	static const struct row before[] = {
		{ "to the dead", PROG_TASK, H0, { T(DEAD), .proto = TCP, .tcp = SYN }, DROPS(UNKNOWN_DST) },
	};
	static const struct row after[] = {
		{ "to another",
		  PROG_TASK,
		  H0,
		  { T(DEAD), .proto = TCP, .tcp = SYN },
		  TC_ACT_REDIRECT,
		  .out = { T_("10.0.1.12"), .dmac = O2_MAC, .proto = TCP } },
		{ "again, and later",
		  PROG_TASK,
		  H0,
		  { T(DEAD), .proto = TCP, .tcp = ACK },
		  TC_ACT_REDIRECT,
		  .out = { T_("10.0.1.12"), .dmac = O2_MAC, .proto = TCP } },
		{ "its answer",
		  PROG_VXLAN,
		  VX,
		  { O2_TO_O1(200, 100), .proto = TCP, .tcp = ACK },
		  TC_ACT_REDIRECT,
		  .vni = VNI,
		  .from = N2,
		  .out = { .src = DEAD, .dst = "10.0.1.11", .sport = 200, .dport = 100, .proto = TCP } },
		{ "another connection to the dead",
		  PROG_TASK,
		  H0,
		  { O1_TO(DEAD, 101, 200), .dmac = HOST_MAC, .proto = TCP, .tcp = SYN },
		  DROPS(UNKNOWN_DST) },
	};
	static const struct row owned[] = {
		{ "a new task at the old address",
		  PROG_TASK,
		  H0,
		  { T(DEAD), .proto = TCP, .tcp = SYN },
		  TC_ACT_REDIRECT,
		  .out = { T_(DEAD), .proto = TCP } },
	};
	/* One over IPv4, one over IPv6. */
	struct ebpf_conn c[2] = { { .vni = VNI,
		                    .cookie = 77,
		                    .ip = ip_of("10.0.1.11"),
		                    .peer = ip_of(DEAD),
		                    .port = 100,
		                    .peer_port = 200 } };
	struct ip_addr vips[2] = { ip_of("10.0.1.2"), ip_of(NET6 "10.0.1.2") };

	c[1] = c[0];
	c[1].cookie = 78;
	c[1].peer = ip_of(NET6 DEAD);
	RUN_OVER_BOTH(before);
	for (int i = 0; i < 2; i++) {
		struct abi_sock_key k = {
			.cookie = c[i].cookie, .addr = ebpf_addr(&c[i].peer), .port = htons(200), .kind = SOCK_PEER
		};
		struct abi_sock s = { .addr = ebpf_addr(&vips[i]) };
		/* A socket that was connected to this task's own address, not to the service. */
		assert_false(ebpf_detour(e, &c[i]));
		assert_int_equal(bpf_map_update_elem(e->table_fd[TABLE_SOCKS], &k, &s, BPF_ANY), 0);
		assert_false(ebpf_is_detoured(e, &c[i]));
		assert_true(ebpf_detour(e, &c[i]));
		assert_true(ebpf_is_detoured(e, &c[i]));
	}
	RUN_OVER_BOTH(after);
	/* The other task ends, too: no answer can come, and the socket may be closed. */
	struct ip_addr other = ip_of("10.0.1.12");
	ebpf_del_endpoint(e, VNI, &other);
	assert_false(ebpf_is_detoured(e, &c[0]) || ebpf_is_detoured(e, &c[1]));
	set_endpoint(VNI, "10.0.1.12", N2);
	/* The address belongs to a new task: new connections to it are meant for that one. */
	set_endpoint(VNI, DEAD, N2);
	RUN_OVER_BOTH(owned);
	assert_false(ebpf_is_detoured(e, &c[0]) || ebpf_is_detoured(e, &c[1]));
	struct ip_addr dead = ip_of(DEAD);
	ebpf_del_endpoint(e, VNI, &dead);
}
