/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: fragments follow the first one of their packet; senders of packets that are too large for the tunnel get an
 *       error.
 */
#pragma once

#include "tests/bpf/programs/task.h"

static void fragments(void **)
{
	static const struct row rows[] = {
		{ "to a task here: first",
		  PROG_UPLINK,
		  UP0,
		  { C(8081), .proto = UDP, .frag = 0x2000 },
		  TC_ACT_REDIRECT,
		  EVENT(FLOW_NEW),
		  .out = { .dmac = T1_MAC, .src = CLIENT, .dst = "10.0.0.11", .frag = 1, .ttl = 63, .proto = UDP } },
		{ "to a task here: next",
		  PROG_UPLINK,
		  UP0,
		  { C(8081), .proto = UDP, .frag = 0x2010 },
		  TC_ACT_REDIRECT,
		  EVENT(FRAGMENT),
		  .out = { .dmac = T1_MAC, .src = CLIENT, .dst = "10.0.0.11", .frag = 1, .ttl = 63, .proto = UDP } },
		{ "to a task here: next, as a last hop",
		  PROG_UPLINK,
		  UP0,
		  { C(8081), .proto = UDP, .frag = 0x2010, .ttl = 1 },
		  TC_ACT_REDIRECT,
		  EVENT(FRAGMENT),
		  .out = { .dmac = T1_MAC, .src = CLIENT, .dst = "10.0.0.11", .frag = 1, .ttl = 1, .proto = UDP } },
		{ "to a task here: last",
		  PROG_UPLINK,
		  UP0,
		  { C(8081), .proto = UDP, .frag = 0x20 },
		  TC_ACT_REDIRECT,
		  EVENT(FRAGMENT),
		  .out = { .dmac = T1_MAC, .src = CLIENT, .dst = "10.0.0.11", .frag = 1, .ttl = 63, .proto = UDP } },
		{ "its answer: first",
		  PROG_TASK,
		  H1,
		  { T1_TO(CLIENT, 80, 5000), .proto = UDP, .frag = 0x2000 },
		  TC_ACT_REDIRECT,
		  .out = { .dmac = "02:aa:00:00:00:64",
		           .src = N1,
		           .dst = CLIENT,
		           .frag = 1,
		           .ttl = 63,
		           .proto = UDP } },
		{ "its answer: last",
		  PROG_TASK,
		  H1,
		  { T1_TO(CLIENT, 80, 5000), .proto = UDP, .frag = 0x20 },
		  TC_ACT_REDIRECT,
		  .out = { .dmac = "02:aa:00:00:00:64",
		           .src = N1,
		           .dst = CLIENT,
		           .frag = 1,
		           .ttl = 63,
		           .proto = UDP } },
		{ "to a task of n2: first",
		  PROG_UPLINK,
		  UP0,
		  { .src = "172.31.9.101", .dst = N1, .sport = 5000, .dport = 8082, .proto = UDP, .frag = 0x2000 },
		  TC_ACT_REDIRECT,
		  .out = { .smac = FROM_N1,
		           .dmac = T2_MAC,
		           .src = "172.31.9.101",
		           .dst = N1,
		           .frag = 1,
		           .ttl = 63,
		           .proto = UDP } },
		{ "to a task of n2: last",
		  PROG_UPLINK,
		  UP0,
		  { .src = "172.31.9.101", .dst = N1, .sport = 5000, .dport = 8082, .proto = UDP, .frag = 0x20 },
		  TC_ACT_REDIRECT,
		  .out = { .smac = FROM_N1,
		           .dmac = T2_MAC,
		           .src = "172.31.9.101",
		           .dst = N1,
		           .frag = 1,
		           .ttl = 63,
		           .proto = UDP } },
		{ "out of the tunnel without its first, for no task here",
		  PROG_VXLAN,
		  VX,
		  { .smac = FROM_N2, .dmac = T2_MAC, .src = "172.31.9.102", .dst = N2, .proto = UDP, .frag = 0x2010 },
		  TC_ACT_SHOT,
		  .drop = 1 + DROP_FRAGMENT,
		  .vni = INGRESS_VNI,
		  .from = N2 },
		{ "out of the tunnel: first",
		  PROG_VXLAN,
		  VX,
		  { VIA_N2("172.31.9.102", 5000, 8081), .proto = UDP, .frag = 0x2000 },
		  TC_ACT_REDIRECT,
		  .vni = INGRESS_VNI,
		  .from = N2,
		  .out = { .dmac = T1_MAC, .src = "172.31.9.102", .dst = "10.0.0.11", .frag = 1, .proto = UDP } },
		{ "out of the tunnel: last",
		  PROG_VXLAN,
		  VX,
		  { VIA_N2("172.31.9.102", 5000, 8081), .proto = UDP, .frag = 0x20 },
		  TC_ACT_REDIRECT,
		  .vni = INGRESS_VNI,
		  .from = N2,
		  .out = { .dmac = T1_MAC, .src = "172.31.9.102", .dst = "10.0.0.11", .frag = 1, .proto = UDP } },
		{ "from a stranger",
		  PROG_VXLAN,
		  VX,
		  { .smac = FROM_N2, .dmac = T1_MAC, .src = "172.31.9.102", .dst = N2, .proto = UDP, .frag = 0x20 },
		  TC_ACT_SHOT,
		  .drop = 1 + DROP_UNKNOWN_NODE,
		  .vni = INGRESS_VNI,
		  .from = "172.31.9.66" },
		{ "its answer through n2: first",
		  PROG_TASK,
		  H1,
		  { T1_TO("172.31.9.102", 80, 5000), .proto = UDP, .frag = 0x2000 },
		  TC_ACT_REDIRECT,
		  .out = { .dmac = REPLY_MAC, .src = N2, .dst = "172.31.9.102", .frag = 1, .ttl = 63, .proto = UDP } },
		{ "its answer through n2: last",
		  PROG_TASK,
		  H1,
		  { T1_TO("172.31.9.102", 80, 5000), .proto = UDP, .frag = 0x20 },
		  TC_ACT_REDIRECT,
		  .out = { .dmac = REPLY_MAC, .src = N2, .dst = "172.31.9.102", .frag = 1, .ttl = 63, .proto = UDP } },
		{ "to a service address: first",
		  PROG_TASK,
		  H0,
		  { T("10.0.1.2"), .proto = UDP, .frag = 0x2000 },
		  TC_ACT_REDIRECT,
		  .out = { .dmac = O2_MAC, .src = "10.0.1.11", .dst = "10.0.1.12", .frag = 1, .proto = UDP },
		  .only = 4 },
		{ "to a service address: last",
		  PROG_TASK,
		  H0,
		  { T("10.0.1.2"), .proto = UDP, .frag = 0x20 },
		  TC_ACT_REDIRECT,
		  .out = { .dmac = O2_MAC, .src = "10.0.1.11", .dst = "10.0.1.12", .frag = 1, .proto = UDP },
		  .only = 4 },
		{ "and back: first",
		  PROG_VXLAN,
		  VX,
		  { O2_TO_O1(200, 100), .proto = UDP, .frag = 0x2000 },
		  TC_ACT_REDIRECT,
		  .vni = VNI,
		  .from = N2,
		  .out = { .dmac = O1_MAC, .src = "10.0.1.2", .dst = "10.0.1.11", .frag = 1, .proto = UDP },
		  .only = 4 },
		{ "and back: last",
		  PROG_VXLAN,
		  VX,
		  { O2_TO_O1(200, 100), .proto = UDP, .frag = 0x20 },
		  TC_ACT_REDIRECT,
		  .vni = VNI,
		  .from = N2,
		  .out = { .dmac = O1_MAC, .src = "10.0.1.2", .dst = "10.0.1.11", .frag = 1, .proto = UDP },
		  .only = 4 },
		{ "echo to a service address: first",
		  PROG_TASK,
		  H0,
		  { T("10.0.1.2"), .proto = ICMP, .icmp = 8, .frag = 0x2000 },
		  TC_ACT_REDIRECT,
		  EVENT(ECHO),
		  .out = { .smac = HOST_MAC,
		           .dmac = O1_MAC,
		           .src = "10.0.1.2",
		           .dst = "10.0.1.11",
		           .frag = 1,
		           .proto = ICMP },
		  .only = 4 },
		{ "echo to a service address: last",
		  PROG_TASK,
		  H0,
		  { T("10.0.1.2"), .proto = ICMP, .icmp = 8, .frag = 0x20 },
		  TC_ACT_REDIRECT,
		  EVENT(ECHO),
		  .out = { .smac = HOST_MAC,
		           .dmac = O1_MAC,
		           .src = "10.0.1.2",
		           .dst = "10.0.1.11",
		           .frag = 1,
		           .proto = ICMP },
		  .only = 4 },
		{ "the machine itself: first",
		  PROG_LO,
		  LO,
		  { .src = N1, .dst = N1, .sport = 5005, .dport = 8081, .proto = UDP, .frag = 0x2000 },
		  TC_ACT_REDIRECT,
		  .out = { .dmac = T1_MAC, .src = N1, .dst = "10.0.0.11", .frag = 1, .proto = UDP } },
		{ "the machine itself: last",
		  PROG_LO,
		  LO,
		  { .src = N1, .dst = N1, .sport = 5005, .dport = 8081, .proto = UDP, .frag = 0x20 },
		  TC_ACT_REDIRECT,
		  .out = { .dmac = T1_MAC, .src = N1, .dst = "10.0.0.11", .frag = 1, .proto = UDP } },
	};

	RUN_OVER_BOTH(rows);
}

/* Checks the ICMP error in out for packet p in frame f. */
static void check_reply(const struct pk *p, const uint8_t *f, const uint8_t *out, size_t len)
{
	static const struct pk told = { .src = N1, .dst = CLIENT, .proto = ICMP, .icmp = 3 };
	const uint8_t *icmp = out + ETH_HLEN + (out[ETH_HLEN] & 15) * 4;

	check_frame(&told, out, len);
	assert_int_equal(len - (size_t)(icmp - out), 36);
	assert_int_equal(icmp[1], 4);
	assert_int_equal(icmp[6] << 8 | icmp[7], 59);
	/* The packet it is about, by which its sender finds the socket. */
	assert_int_equal(icmp[8], 0x45);
	assert_memory_equal(icmp + 8 + 8, f + ETH_HLEN + 8, 2);
	assert_memory_equal(icmp + 8 + 12, f + ETH_HLEN + 12, 8);
	assert_memory_equal(icmp + 28, f + ETH_HLEN + (p->options ? 28 : 20), 4);
}

/* The error is correct at once, and if the packet's checksum is left to a device, after that has completed it. */
static void check_told(const struct pk *p, bool left_to_device)
{
	alignas(8) uint8_t in_mem[2 + 256], out_mem[2 + 512];
	uint8_t *f = in_mem + 2, *out = out_mem + 2, *l4 = out + ETH_HLEN + (p->options ? 28 : 20);
	struct row r = { .dev = UP0 };
	size_t len, n = build(p, f);

	if (left_to_device)
		leave_sum(f);
	assert_int_equal(run_tc(&r, PROG_UPLINK, f, n, out, &len), TC_ACT_REDIRECT);
	check_reply(p, f, out, len);
	for (int all = 0; left_to_device && all < 2; all++) {
		uint16_t sum = htons((uint16_t)~fold(sum_words(l4, len - (size_t)(l4 - out), 0)));
		if (all) /* Linux writes it this way */
			sum = 0xffff;
		assert_true(sum == 0 || sum == 0xffff);
		memcpy(l4 + (p->proto == TCP ? 16 : 6), &sum, 2);
		check_reply(p, f, out, len);
	}
}

static void told_by_any_device(void **)
{
	struct pk p = { C(8082), .tcp = ACK, .frag = 0x4000 };

	set_how(BY_OWN_HEADERS);
	ebpf_set_tunnel_mtu(e, 59);
	for (int i = 0; i < 8; i++) {
		p.proto = i & 1 ? TCP : UDP;
		p.options = i & 2;
		check_told(&p, i & 4);
	}
	ebpf_set_tunnel_mtu(e, 0);
}

static void too_big(void **)
{
	static const struct row fits[] = {
		{ "fits",
		  PROG_UPLINK,
		  UP0,
		  { C(8082), .proto = UDP, .frag = 0x4000 },
		  TC_ACT_REDIRECT,
		  .out = { .dmac = T2_MAC, .src = CLIENT, .dst = N1, .frag = 1, .ttl = 63, .proto = UDP } },
	};
	static const struct row rows[] = {
		{ "does not fit",
		  PROG_UPLINK,
		  UP0,
		  { C(8082), .smac = "02:aa:00:00:00:64", .dmac = UP0_MAC, .proto = UDP, .frag = 0x4000 },
		  TC_ACT_REDIRECT,
		  EVENT(TOO_BIG),
		  .out = { .dmac = "02:aa:00:00:00:64",
		           .smac = UP0_MAC,
		           .src = N1,
		           .dst = CLIENT,
		           .proto = ICMP,
		           .icmp = 3 } },
		{ "may be cut to pieces",
		  PROG_UPLINK,
		  UP0,
		  { C(8082), .proto = UDP },
		  TC_ACT_REDIRECT,
		  .out = { .dmac = T2_MAC, CLIENT_TO_N1(5000, 8082), .ttl = 63, .proto = UDP } },
		{ "stays on this node",
		  PROG_UPLINK,
		  UP0,
		  { C(8081), .proto = UDP, .frag = 0x4000 },
		  TC_ACT_REDIRECT,
		  .out = { .dmac = T1_MAC, .src = CLIENT, .dst = "10.0.0.11", .frag = 1, .ttl = 63, .proto = UDP } },
	};

	ebpf_set_tunnel_mtu(e, 60);
	RUN(fits);
	ebpf_set_tunnel_mtu(e, 59);
	RUN(rows);
	ebpf_set_tunnel_mtu(e, 0);
}
