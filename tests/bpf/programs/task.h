/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: packets sent by tasks. */
#pragma once

#include "tests/bpf/programs/node.h"

#define T_(d) O1_TO(d, 100, 200)
#define T(d) T_(d), .dmac = HOST_MAC

static void task(void **)
{
	static const struct row rows[] = {
		{ "to a neighbour here",
		  PROG_TASK,
		  H0,
		  { T("10.0.1.13"), .proto = TCP, .tcp = SYN },
		  TC_ACT_REDIRECT,
		  .out = { T_("10.0.1.13"), .dmac = O3_MAC, .proto = TCP } },
		{ "to a neighbour on n2",
		  PROG_TASK,
		  H0,
		  { T("10.0.1.12"), .proto = UDP },
		  TC_ACT_REDIRECT,
		  .out = { T_("10.0.1.12"), .dmac = O2_MAC, .proto = UDP } },
		{ "fragments go like anything else",
		  PROG_TASK,
		  H0,
		  { T("10.0.1.12"), .proto = UDP, .frag = 0x2010 },
		  TC_ACT_REDIRECT,
		  .out = { T_("10.0.1.12"), .dmac = O2_MAC, .proto = UDP, .frag = 1 } },
		{ "nobody has it", PROG_TASK, H0, { T("10.0.1.99"), .proto = UDP }, DROPS(UNKNOWN_DST) },
		{ "a wrong address",
		  PROG_TASK,
		  H0,
		  { .smac = O1_MAC, .src = "10.0.1.12", .dst = "10.0.1.13", .proto = UDP },
		  DROPS(SPOOF) },
		{ "a wrong MAC",
		  PROG_TASK,
		  H0,
		  { .smac = O2_MAC, .src = "10.0.1.11", .dst = "10.0.1.13", .proto = UDP },
		  DROPS(SPOOF) },
		{ "a wrong address to the outside",
		  PROG_TASK,
		  H0,
		  { .smac = O1_MAC, .src = "1.2.3.4", .dst = "8.8.8.8", .proto = UDP },
		  DROPS(SPOOF) },
		{ "the ingress network", PROG_TASK, H0, { T("10.0.0.12"), .proto = TCP, .tcp = SYN }, DROPS(ISOLATED) },
		{ "another network",
		  PROG_TASK,
		  H0,
		  { T("10.0.2.5"), .proto = TCP, .tcp = SYN },
		  DROPS(ISOLATED),
		  .only = 4 },
		{ "the outside", PROG_TASK, H0, { T("8.8.8.8"), .proto = TCP, .tcp = SYN }, TC_ACT_OK },
		{ "a ping to the outside", PROG_TASK, H0, { T("8.8.8.8"), .proto = ICMP, .icmp = 8 }, TC_ACT_OK },
		{ "the host", PROG_TASK, H0, { T(N1), .proto = TCP, .tcp = SYN }, TC_ACT_OK },
		{ "no way out",
		  PROG_TASK,
		  H2,
		  { .smac = O3_MAC, .src = "10.0.1.13", .dst = "8.8.8.8", .proto = UDP },
		  DROPS(INTERNAL),
		  .only = 4 },
		{ "broadcast", PROG_TASK, H0, { T("255.255.255.255"), .proto = UDP }, DROPS(MULTICAST), .only = 4 },
		{ "multicast", PROG_TASK, H0, { T("239.1.1.1"), .proto = UDP }, DROPS(MULTICAST), .only = 4 },
		{ "IPv6: a ping, no way out",
		  PROG_TASK,
		  H2,
		  { .smac = O3_MAC, .src = "10.0.1.13", .dst = "8.8.8.8", .proto = ICMP, .icmp = 8 },
		  DROPS(IPV6),
		  .only = 6 },
		{ "IPv6: TCP hears at once that there is no way out",
		  PROG_TASK,
		  H2,
		  { .smac = O3_MAC, .dmac = HOST_MAC, .src = "10.0.1.13", .dst = "8.8.8.8", .proto = TCP, .tcp = SYN },
		  TC_ACT_REDIRECT,
		  .out = { .smac = HOST_MAC,
		           .dmac = O3_MAC,
		           .src = "8.8.8.8",
		           .dst = "10.0.1.13",
		           .proto = ICMP,
		           .icmp = 1 },
		  .only = 6 },
		{ "a device without a task", PROG_TASK, VX, { T("10.0.1.12"), .proto = UDP }, DROPS(NO_IFACE) },
		{ "LLDP", PROG_TASK, H0, { .ether = 0x88cc }, DROPS(ETHERTYPE) },
		{ "echo to the service",
		  PROG_TASK,
		  H0,
		  { T("10.0.1.2"), .proto = ICMP, .icmp = 8 },
		  TC_ACT_REDIRECT,
		  EVENT(ECHO),
		  .out = { .smac = HOST_MAC,
		           .dmac = O1_MAC,
		           .src = "10.0.1.2",
		           .dst = "10.0.1.11",
		           .proto = ICMP,
		           .icmp = 0 } },
		{ "echo to the gateway",
		  PROG_TASK,
		  H0,
		  { T("10.0.1.1"), .proto = ICMP, .icmp = 8 },
		  TC_ACT_REDIRECT,
		  EVENT(ECHO),
		  .out = { .smac = HOST_MAC,
		           .dmac = O1_MAC,
		           .src = "10.0.1.1",
		           .dst = "10.0.1.11",
		           .proto = ICMP,
		           .icmp = 0 } },
		{ "DCCP to the service", PROG_TASK, H0, { T("10.0.1.2"), .proto = 33 }, DROPS(PROTOCOL) },
		{ "a tunnel of its own making, to a node",
		  PROG_TASK,
		  H0,
		  { O1_TO(N2, 100, 4789), .dmac = HOST_MAC, .proto = UDP },
		  DROPS(TUNNEL_PORT) },
		{ "and in fragments",
		  PROG_TASK,
		  H0,
		  { O1_TO(N2, 100, 4789), .dmac = HOST_MAC, .proto = UDP, .frag = 0x2000 },
		  DROPS(TUNNEL_PORT) },
		{ "a fragment to the service, without its first",
		  PROG_TASK,
		  H0,
		  { T("10.0.1.2"), .proto = UDP, .frag = 0x10 },
		  DROPS(FRAGMENT),
		  .only = 4 },
		{ "the service, packet by packet",
		  PROG_TASK,
		  H0,
		  { T("10.0.1.2"), .proto = TCP, .tcp = SYN },
		  TC_ACT_REDIRECT,
		  EVENT(VIP_PACKET),
		  .out = { T_("10.0.1.12"), .dmac = O2_MAC, .proto = TCP } },
		{ "and back",
		  PROG_VXLAN,
		  VX,
		  { O2_TO_O1(200, 100), .proto = TCP, .tcp = SYN | ACK },
		  TC_ACT_REDIRECT,
		  .vni = VNI,
		  .from = N2,
		  .out = { .dmac = O1_MAC, VIP_TO_O1(200, 100), .proto = TCP } },
		{ "the backend itself keeps its own address",
		  PROG_VXLAN,
		  VX,
		  { O2_TO_O1(200, 101), .proto = TCP, .tcp = ACK },
		  TC_ACT_REDIRECT,
		  .vni = VNI,
		  .from = N2,
		  .out = { .src = "10.0.1.12", .dst = "10.0.1.11", .sport = 200, .dport = 101, .proto = TCP } },
		{ "the backend by its own address, from a port the service was called from",
		  PROG_TASK,
		  H0,
		  { T("10.0.1.12"), .proto = TCP, .tcp = SYN },
		  TC_ACT_REDIRECT },
		{ "answers with its own address",
		  PROG_VXLAN,
		  VX,
		  { O2_TO_O1(200, 100), .proto = TCP, .tcp = SYN | ACK },
		  TC_ACT_REDIRECT,
		  .vni = VNI,
		  .from = N2,
		  .out = { .src = "10.0.1.12", .dst = "10.0.1.11", .sport = 200, .dport = 100, .proto = TCP } },
		{ "a published port of this node, as the node",
		  PROG_TASK,
		  H0,
		  { O1_TO(N1, 102, 8081), .proto = TCP, .tcp = SYN },
		  TC_ACT_REDIRECT,
		  .out = { .dmac = T1_MAC, N1_TO_T1(102, 80), .proto = TCP, .ttl = 63 },
		  .only = 4 },
		{ "by IPv6, as what stands for the node",
		  PROG_TASK,
		  H0,
		  { O1_TO(N1, 102, 8081), .proto = UDP },
		  TC_ACT_REDIRECT,
		  .out = { .dmac = T1_MAC,
		           .src = "fd00::1:ac1f:90b",
		           .dst = "10.0.0.11",
		           .sport = 102,
		           .dport = 80,
		           .proto = UDP,
		           .ttl = 63 },
		  .only = 6 },
		{ "a task of another node does the same",
		  PROG_VXLAN,
		  VX,
		  { .smac = "02:4e:ac:1f:09:0c",
		    .dmac = T1_MAC,
		    .src = "fd00:99::5",
		    .dst = N2,
		    .sport = 103,
		    .dport = 8081,
		    .proto = UDP },
		  TC_ACT_REDIRECT,
		  .vni = INGRESS_VNI,
		  .from = N2,
		  .out = { .src = "fd00::1:ac1f:90c", .dst = "10.0.0.11", .sport = 103, .dport = 80, .proto = UDP },
		  .only = 6 },
		{ "and gets the answer at its own address",
		  PROG_TASK,
		  H1,
		  { T1_TO("fd00::1:ac1f:90c", 80, 103), .proto = UDP },
		  TC_ACT_REDIRECT,
		  .out = { .dmac = REPLY_MAC,
		           .src = N2,
		           .dst = "fd00:99::5",
		           .sport = 8081,
		           .dport = 103,
		           .proto = UDP,
		           .ttl = 63 },
		  .only = 6 },
		{ "not with the address of another",
		  PROG_TASK,
		  H0,
		  { .smac = O1_MAC, .src = "10.0.1.13", .dst = N1, .sport = 102, .dport = 8081, .proto = UDP },
		  DROPS(SPOOF) },
	};

	RUN_OVER_BOTH(rows);
}

/* Questions for a neighbour's MAC address, by ARP and by IPv6's neighbour discovery. They return the frame's length. */
static size_t ask_arp(const char *who, const uint8_t me[6], uint8_t f[128])
{
	memset(f, 0xff, 6);
	memcpy(f + 6, me, 6);
	memcpy(f + 12, (uint8_t[]){ 8, 6, 0, 1, 8, 0, 6, 4, 0, 1 }, 10);
	memcpy(f + 22, me, 6);
	inet_pton(AF_INET, "10.0.1.11", f + 28);
	inet_pton(AF_INET, who, f + 38);
	return 42;
}

static void check_arp(const uint8_t *f, const uint8_t *out, const uint8_t me[6], const uint8_t mac[6])
{
	assert_int_equal(out[21], 2);
	assert_memory_equal(out + 22, mac, 6);
	assert_memory_equal(out + 28, f + 38, 4);
	assert_memory_equal(out + 32, me, 6);
	assert_memory_equal(out + 38, f + 28, 4);
}

static size_t ask_nd(const char *who, const uint8_t me[6], uint8_t f[128])
{
	struct ipv6hdr *ip = (void *)(f + ETH_HLEN);
	uint8_t *nd = (void *)(ip + 1);

	memcpy(f, (uint8_t[]){ 0x33, 0x33, 0xff }, 3);
	memcpy(f + 6, me, 6);
	memcpy(f + 12, (uint8_t[]){ 0x86, 0xdd, 0x60 }, 3);
	ip->payload_len = htons(32);
	ip->nexthdr = IPPROTO_ICMPV6;
	ip->hop_limit = 255;
	addr6("10.0.1.11", &ip->saddr);
	inet_pton(AF_INET6, "ff02::1:ff00:0", &ip->daddr);
	nd[0] = 135;
	addr6(who, nd + 8);
	memcpy(nd + 24, (uint8_t[]){ 1, 1 }, 2);
	memcpy(nd + 26, me, 6);
	return ETH_HLEN + 40 + 32;
}

static void check_nd(const uint8_t *f, const uint8_t *out, const uint8_t[6], const uint8_t mac[6])
{
	const struct ipv6hdr *ip = (const void *)(out + ETH_HLEN), *asked = (const void *)(f + ETH_HLEN);
	const uint8_t *nd = (const void *)(ip + 1), *target = (const uint8_t *)(asked + 1) + 8;

	assert_int_equal(ip->hop_limit, 255);
	assert_memory_equal(&ip->saddr, target, 16);
	assert_memory_equal(&ip->daddr, &asked->saddr, 16);
	assert_memory_equal(nd, ((uint8_t[]){ 136, 0 }), 2);
	assert_memory_equal(nd + 4, ((uint8_t[]){ 0x60, 0, 0, 0 }), 4);
	assert_memory_equal(nd + 8, target, 16);
	assert_memory_equal(nd + 24, ((uint8_t[]){ 2, 1 }), 2);
	assert_memory_equal(nd + 26, mac, 6);
	assert_int_equal(fold(sum_words(nd, 32, pseudo(ip, 32))), 0xffff);
}

/* {address asked for, MAC in the answer}; without a MAC the question is dropped. */
static void neighbours(void **)
{
	static const struct {
		const char *who, *mac;
	} rows[] = {
		{ "10.0.1.1", HOST_MAC }, { "10.0.1.2", HOST_MAC },  { "10.0.1.13", O3_MAC },
		{ "10.0.1.12", O2_MAC },  { "10.0.1.98", HOST_MAC }, /* has ended, but connections move: detour.h */
		{ "10.0.1.99", NULL },    { "10.0.1.11", NULL },     { "10.0.0.12", NULL },
	};
	static const struct row run = { "neighbours", PROG_TASK, H0 };

	for (size_t i = 0; i < 2 * ARRAY_SIZE(rows); i++) {
		const char *who = rows[i / 2].who, *want = rows[i / 2].mac;
		alignas(8) uint8_t mem[2 + 128] = {}, out_mem[2 + 512], mac[6], me[6];
		uint8_t *f = mem + 2, *out = out_mem + 2;
		size_t n;
		print_message("  who has %s, %s\n", who, i % 2 ? "IPv6" : "ARP");
		mac_of(O1_MAC, me);
		n = i % 2 ? ask_nd(who, me, f) : ask_arp(who, me, f);
		int dropped, verdict = test_run_drop(&run, f, n, out, &n, &dropped);
		if (!want) {
			bool known = i % 2 && strcmp(who, "10.0.1.99"); /* its own address, another network */
			assert_int_equal(verdict, TC_ACT_SHOT);
			assert_int_equal(dropped, 1 + (known ? DROP_IPV6_ND : DROP_ARP_UNKNOWN));
			continue;
		}
		assert_int_equal(verdict, TC_ACT_REDIRECT);
		mac_of(want, mac);
		assert_memory_equal(out, me, 6);
		assert_memory_equal(out + 6, mac, 6);
		(i % 2 ? check_nd : check_arp)(f, out, me, mac);
	}
}

/* Datagrams to a service address, translated one by one: when their task drains, another one answers. */
static void service_datagrams_leave_who_drains(void **)
{
	struct ebpf_backend b[2] = { { .ip = ip_of("10.0.1.12"), .node = ip_of(N2) },
		                     { .ip = ip_of("10.0.1.13"), .node = ip_of(N2) } };
	struct ebpf_service s = { .key = 92, .vni = VNI, .backends = b, .n = 2 };
	struct row row = { "",
		           PROG_TASK,
		           H0,
		           { T("10.0.1.4"), .proto = UDP },
		           TC_ACT_REDIRECT,
		           EVENT(VIP_PACKET),
		           .out = { .proto = UDP } };
	struct ip_addr vip = ip_of("10.0.1.4");

	set_endpoint(VNI, "10.0.1.13", N2);
	for (int i = 0; i < 3; i++) {
		b[i % 2].state = DP_SERVING;
		b[1 - i % 2].state = DP_DRAINING;
		OK(ebpf_set_service(e, &s, &err));
		OK(ebpf_set_vip(e, &vip, 92, &err));
		row.name = row.out.dst = i % 2 ? "10.0.1.13" : "10.0.1.12";
		run_row(&row);
	}
	ebpf_del_vip(e, &vip);
	ebpf_del_service(e, 92);
	ebpf_del_endpoint(e, VNI, &b[1].ip);
}

static void a_datagram_restores_the_evicted_entry_of_its_answer(void **)
{
	static const struct row rows[] = {
		{ "to the service",
		  PROG_TASK,
		  H0,
		  { O1_TO("10.0.1.2", 177, 200), .dmac = HOST_MAC, .proto = UDP },
		  TC_ACT_REDIRECT,
		  .out = { .dmac = O2_MAC } },
		{ "and back",
		  PROG_VXLAN,
		  VX,
		  { O2_TO_O1(200, 177), .proto = UDP },
		  TC_ACT_REDIRECT,
		  .vni = VNI,
		  .from = N2,
		  .out = { .dmac = O1_MAC, VIP_TO_O1(200, 177), .proto = UDP } },
	};
	struct abi_flow_key back = { .task = inet_addr("10.0.1.11"),
		                     .peer = inet_addr("10.0.1.12"),
		                     .tport = htons(177),
		                     .pport = htons(200),
		                     .proto = UDP };

	RUN_OVER_BOTH(rows);
	for (back.v6 = 0; back.v6 < 2; back.v6++)
		assert_int_equal(bpf_map_delete_elem(e->table_fd[TABLE_UDP_VIP_FLOWS], &back), 0);
	RUN_OVER_BOTH(rows);
}
