/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: connections to an address of the cluster that reach another task than theirs. */
#pragma once

#include "tests/bpf/programs/node.h"

#define MOVING "172.31.9.50"
#define T3_MAC "02:42:0a:00:00:0d"
#define PASSED_BY_N2 "02:4d:ac:1f:09:0c"
#define TO_MOVING(sp) .src = CLIENT, .dst = MOVING, .sport = sp, .dport = 8081, .proto = TCP
#define TO_HOST_MODE(to, sp) .src = CLIENT, .dst = to, .sport = sp, .dport = 9090, .proto = TCP
#define TUNNELLED(from_mac, to_mac, ...)                                                                               \
	PROG_VXLAN, VX, { .smac = from_mac, .dmac = to_mac, __VA_ARGS__ }, TC_ACT_REDIRECT, .vni = INGRESS_VNI,        \
		.from = N2

/* T1 serves and T3 drains on this node, and T2 is on the next of three nodes. The tables have only T1. */
static void a_moved_connection_is_searched_for(void **)
{
	static const struct row rows[] = {
		{ "begins at T1", TUNNELLED(FROM_N2, T1_MAC, TO_MOVING(7201), .tcp = SYN), .out = { .dmac = T1_MAC } },
		{ "and is found there from another task here",
		  TUNNELLED(PASSED_BY_N2, T3_MAC, TO_MOVING(7201), .tcp = ACK, .ttl = 9),
		  .out = { .dmac = T1_MAC, CLIENT_TO_T1(7201, 80), .proto = TCP, .ttl = 9 } },
		{ "an unknown one goes to the next node, with a TTL for two more steps",
		  TUNNELLED(FROM_N2, T1_MAC, TO_MOVING(7202), .tcp = ACK),
		  .out = { .smac = PASSED_BY_N2, .dmac = T2_MAC, TO_MOVING(7202), .ttl = 9 } },
		{ "also from the holder",
		  PROG_UPLINK,
		  UP0,
		  { TO_MOVING(7202), .tcp = ACK },
		  TC_ACT_REDIRECT,
		  .out = { .dmac = T2_MAC, TO_MOVING(7202), .ttl = 9 } },
		{ "and if its task is gone",
		  TUNNELLED(PASSED_BY_N2, "02:42:0a:00:00:63", TO_MOVING(7202), .tcp = ACK, .ttl = 9),
		  .out = { .dmac = T2_MAC, TO_MOVING(7202), .ttl = 8 } },
		{ "a step from the nft driver is no reason for a second chance",
		  TUNNELLED(FROM_N2, T3_MAC, TO_MOVING(7202), .tcp = ACK, .ttl = 8),
		  .out = { .dmac = T2_MAC, TO_MOVING(7202), .ttl = 7 } },
		{ "after the circle the tables choose",
		  TUNNELLED(PASSED_BY_N2, T3_MAC, TO_MOVING(7202), .tcp = ACK, .ttl = 7), EVENT(FLOW_NEW),
		  .out = { .dmac = T1_MAC, CLIENT_TO_T1(7202, 80), .proto = TCP, .ttl = 7 } },
		{ "an unknown one in host mode is left to the stack",
		  PROG_UPLINK,
		  UP0,
		  { TO_HOST_MODE(MOVING, 7205), .tcp = ACK },
		  TC_ACT_UNSPEC },
		{ "a new one is not",
		  PROG_UPLINK,
		  UP0,
		  { TO_HOST_MODE(MOVING, 7205), .tcp = SYN },
		  TC_ACT_REDIRECT,
		  .out = { .dmac = T1_MAC } },
		{ "nor is a known one",
		  PROG_UPLINK,
		  UP0,
		  { TO_HOST_MODE(MOVING, 7205), .tcp = ACK },
		  TC_ACT_REDIRECT,
		  .out = { .dmac = T1_MAC } },
		{ "nor one to the node's own address",
		  PROG_UPLINK,
		  UP0,
		  { TO_HOST_MODE(N1, 7206), .tcp = ACK },
		  TC_ACT_REDIRECT,
		  .out = { .dmac = T1_MAC } },
		{ "a node's own address has no search",
		  TUNNELLED(PASSED_BY_N2, T1_MAC, CLIENT_TO_N1(7203, 8081), .proto = TCP, .tcp = ACK), EVENT(FLOW_NEW),
		  .out = { .dmac = T1_MAC } },
	};
	struct ebpf_backend b[] = {
		{ .ip = ip_of("10.0.0.11"), .local = true, .state = DP_SERVING },
		{ .ip = ip_of("10.0.0.12"), .node = ip_of(N2), .state = DP_DRAINING },
		{ .ip = ip_of("10.0.0.13"), .local = true, .state = DP_DRAINING },
	};
	struct ebpf_service s = { .key = 21, .vni = INGRESS_VNI, .backends = b, .n = 3, .search = { b[1].ip, 3 } };
	const struct ip_addr moving[] = { ip_of(MOVING), ip_of(OUTSIDE6 MOVING) };

	ebpf_detach_task(e, devs[H2]);
	attach(H2, INGRESS_VNI, "10.0.0.13", 8, false);
	set_endpoint(INGRESS_VNI, "10.0.0.13", NULL);
	OK(ebpf_set_service(e, &s, &err));
	for (size_t i = 0; i < ARRAY_SIZE(moving); i++)
		OK(ebpf_set_cluster_addr(e, &moving[i], &err));
	RUN_OVER_BOTH(rows);

	/* A split's range has tables of its own. */
	static const struct row chosen[] = {
		{ "the holder searches for a client of a range",
		  PROG_UPLINK,
		  UP0,
		  { TO_MOVING(7204), .tcp = ACK },
		  TC_ACT_REDIRECT,
		  .out = { .dmac = T2_MAC, TO_MOVING(7204), .ttl = 9 } },
	};
	struct ebpf_split_range ranges[] = { { .net = ip_of(CLIENT), .prefix = 32 },
		                             { .net = ip_of(OUTSIDE6 CLIENT), .prefix = 128 } };
	s.split = ranges;
	s.n_split = ARRAY_SIZE(ranges);
	OK(ebpf_set_service(e, &s, &err));
	RUN_OVER_BOTH(chosen);

	for (size_t i = 0; i < ARRAY_SIZE(moving); i++)
		ebpf_del_host_addr(e, &moving[i]);
	set_backend(21, INGRESS_VNI, "10.0.0.11", NULL, DP_SERVING);
	ebpf_del_endpoint(e, INGRESS_VNI, &b[2].ip);
	ebpf_detach_task(e, devs[H2]);
	attach(H2, VNI, "10.0.1.13", 8, true);
	set_endpoint(VNI, "10.0.1.13", NULL);
}
