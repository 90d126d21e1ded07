/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: routes of answers, prefixes that are local, clients in a task's network, fragments that overtake. */
#pragma once

#include "tests/bpf/programs/ingress.h"

#define LO_MAC "00:00:00:00:00:00"
#define NEXT_HOP_MAC "02:aa:00:00:00:64"

static void ip_route(const char *commands)
{
	assert_int_equal(system(commands), 0);
}

/* A flow of client, whose answer leaves for that MAC: from the task here, and from that of n2. */
static void answered_to(const char *client, const char *mac)
{
	const struct row rows[] = {
		{ "a client",
		  PROG_UPLINK,
		  UP0,
		  { .src = client, .dst = N1, .sport = 5000, .dport = 8081, .proto = UDP },
		  TC_ACT_REDIRECT },
		{ "its answer",
		  PROG_TASK,
		  H1,
		  { T1_TO(client, 80, 5000), .proto = UDP },
		  TC_ACT_REDIRECT,
		  .out = { .dmac = mac,
		           .src = N1,
		           .dst = client,
		           .sport = 8081,
		           .dport = 5000,
		           .ttl = 63,
		           .proto = UDP } },
		{ "an answer from n2",
		  PROG_VXLAN,
		  VX,
		  { .dmac = REPLY_MAC, .src = N1, .dst = client, .sport = 8081, .dport = 5000, .proto = UDP },
		  TC_ACT_REDIRECT,
		  .vni = INGRESS_VNI,
		  .from = N2,
		  .out = { .dmac = mac, .src = N1, .dst = client, .sport = 8081, .dport = 5000, .proto = UDP } },
	};

	RUN_OVER_BOTH(rows);
}

static void answers_follow_rules(void **)
{
	ip_route("ip route add 203.0.113.5 via " CLIENT " table 7 && "
	         "ip rule add from " N1 " iif lo ipproto udp sport 8081 table 7 && "
	         "ip route add " OUTSIDE6 "203.0.113.5 via " OUTSIDE6 CLIENT " table 7 && "
	         "ip -6 rule add from " OUTSIDE6 N1 " ipproto udp sport 8081 table 7");
	answered_to("203.0.113.5", NEXT_HOP_MAC);
	ip_route("ip rule del table 7 && ip -6 rule del table 7");
}

static void answers_by_the_stack(void **)
{
	ip_route("ip route add 198.51.100.5 encap ip id 5 dst " N2 " dev up0 && "
	         "ip route add " OUTSIDE6 "198.51.100.5 encap ip id 5 dst " N2 " dev up0");
	answered_to("198.51.100.5", LO_MAC);
	ip_route("ip route del 198.51.100.5 && ip route del " OUTSIDE6 "198.51.100.5");
}

static void local_prefixes(void **)
{
	struct row rows[] = {
		{ "in the prefix",
		  PROG_UPLINK,
		  UP0,
		  { .src = CLIENT, .dst = "198.51.100.127", .sport = 5000, .dport = 8082, .proto = UDP },
		  TC_ACT_REDIRECT },
		{ "beside it",
		  PROG_UPLINK,
		  UP0,
		  { .src = CLIENT, .dst = "198.51.100.128", .sport = 5000, .dport = 8082, .proto = UDP },
		  TC_ACT_UNSPEC },
	};
	struct ip_addr four = ip_of("198.51.100.0"), six = ip_of(OUTSIDE6 "198.51.100.0");

	OK(ebpf_set_host_net(e, &four, 25, &err));
	OK(ebpf_set_host_net(e, &six, 121, &err));
	RUN_OVER_BOTH(rows);
	arrays_fill(e); /* as after a restart */
	RUN_OVER_BOTH(rows);
	ebpf_del_host_net(e, &four, 25);
	ebpf_del_host_net(e, &six, 121);
	rows[0].verdict = TC_ACT_UNSPEC;
	RUN_OVER_BOTH(rows);
}

/* The task is on 10.0.0.0/24 and 10.0.1.0/24. */
static void clients_in_a_network_of_the_task(void **)
{
	static const char *const seen[][3] = {
		{ "10.0.0.200", "254.0.0.1", "100::fe00:1" },
		{ "10.0.1.200", "254.0.0.1", "100::fe00:1" },
		{ "10.0.1.11", "254.0.0.1", "100::fe00:1" },
		{ "10.0.2.200", "10.0.2.200", "10.0.2.200" },
	};

	for (size_t i = 0; i < 2 * ARRAY_SIZE(seen); i++) {
		const char *client = seen[i / 2][0], *as = seen[i / 2][1 + i % 2];
		const struct row rows[] = {
			{ client,
			  PROG_UPLINK,
			  UP0,
			  { .src = client, .dst = N1, .sport = 5000, .dport = 8081, .proto = UDP },
			  TC_ACT_REDIRECT,
			  EVENT(FLOW_NEW),
			  .out = { .src = as,
			           .dst = "10.0.0.11",
			           .sport = 5000,
			           .dport = 80,
			           .ttl = 63,
			           .proto = UDP } },
			{ "a fragment before its first",
			  PROG_VXLAN,
			  VX,
			  { .smac = FROM_N1, .dmac = T1_MAC, .src = client, .dst = N1, .proto = UDP, .frag = 0x20 },
			  TC_ACT_REDIRECT,
			  .vni = INGRESS_VNI,
			  .from = N2,
			  .out = { .dmac = T1_MAC, .src = as, .dst = "10.0.0.11", .frag = 1, .proto = UDP } },
		};
		run_rows(rows, ARRAY_SIZE(rows), i % 2);
	}
}
