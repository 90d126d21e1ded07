/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: floods of SYNs do not displace the state of connections. */
#pragma once

#include "dataplane/report/stats.h"
#include "tests/bpf/programs/changes.h"

/* Packets in each direction: six times the capacity of the SYN tables, a hundred times that of the others. */
#define FLOOD 100000

static struct dp_table_stats table_stats(const char *name)
{
	struct dp_stats *s = sch_new(&dp_stats_schema);
	struct dp_table_stats found = { 0 };

	ebpf_stats(e, s);
	for (size_t i = 0; i < s->tables.n; i++)
		if (!strcmp(s->tables.v[i].name, name))
			found = s->tables.v[i];
	found.name = NULL;
	sch_free(&dp_stats_schema, s);
	return found;
}

/* SYNs from many clients that never complete a connection. */
static void flood(uint16_t port)
{
	alignas(8) uint8_t in_mem[2 + 256], out_mem[512];
	struct pk p = { C(port), .proto = TCP, .tcp = SYN };
	struct __sk_buff skb = { .ifindex = devs[UP0] };
	LIBBPF_OPTS(bpf_test_run_opts, o, .data_in = in_mem + 2, .data_size_in = (uint32_t)build(&p, in_mem + 2),
	            .data_out = out_mem, .data_size_out = sizeof(out_mem), .ctx_in = &skb, .ctx_size_in = sizeof(skb),
	            .repeat = 1);
	uint32_t rnd = 7;

	memcpy(in_mem + 2, up0_mac, 6);
	for (int i = 0; i < FLOOD; i++) {
		rnd = rnd * 1664525 + 1013904223;
		const uint32_t source = rnd | htonl(0x80000000); /* none is of 127.0.0.0/8 */
		memcpy(in_mem + 2 + ETH_HLEN + offsetof(struct iphdr, saddr), &source, sizeof(source));
		o.data_size_out = sizeof(out_mem);
		assert_int_equal(bpf_prog_test_run_opts(e->prog_fd[PROG_UPLINK], &o), 0);
		assert_int_equal(o.retval, TC_ACT_REDIRECT);
	}
}

static void syn_flood(void **)
{
	static const struct row open[] = {
		{ "SYN", PROG_UPLINK, UP0, { C(8081), .proto = TCP, .tcp = SYN }, TC_ACT_REDIRECT, EVENT(FLOW_NEW) },
		{ "the task answers",
		  PROG_TASK,
		  H1,
		  { T1_TO(CLIENT, 80, 5000), .proto = TCP, .tcp = SYN | ACK },
		  TC_ACT_REDIRECT,
		  .out = { N1_TO_CLIENT(8081, 5000), .proto = TCP, .ttl = 63 } },
		{ "ACK", PROG_UPLINK, UP0, { C(8081), .proto = TCP, .tcp = ACK }, TC_ACT_REDIRECT },
	};
	static const struct row answer = { "still answered",
		                           PROG_TASK,
		                           H1,
		                           { T1_TO(CLIENT, 80, 5000), .proto = TCP, .tcp = ACK },
		                           TC_ACT_REDIRECT,
		                           .out = { N1_TO_CLIENT(8081, 5000), .proto = TCP, .ttl = 63 } };
	enum dp_backend_state states[CROWD] = { DP_SERVING, DP_SERVING, DP_SERVING, DP_SERVING };
	int owner[100];

	RUN(open);
	/*
	 * At the ingress: connections that began during a change of the set stay with their task only through its
	 * memory.
	 */
	states[4] = states[5] = DP_BACKEND_STATE_MAX;
	set_crowd(states);
	set_port(8099, 77, false);
	states[4] = DP_SERVING;
	set_crowd(states);
	for (int f = 0; f < 100; f++) {
		owner[f] = goes_to(3000 + f, SYN);
		assert_int_equal(goes_to(3000 + f, ACK), owner[f]);
	}
	struct dp_table_stats flows = table_stats("flows"), choices = table_stats("choices");
	uint64_t begun = counters_events(e).n[EVENT_FLOW_NEW], cached = counters_events(e).n[EVENT_CACHED];
	flood(8081);
	flood(8099);
	assert_int_equal(counters_events(e).n[EVENT_FLOW_NEW], begun + FLOOD);
	assert_int_equal(table_stats("flows").used, flows.used);
	assert_int_equal(table_stats("flows").evicted, flows.evicted);
	assert_int_equal(table_stats("choices").used, choices.used);
	assert_int_equal(table_stats("choices").evicted, choices.evicted);
	assert_true(table_stats("syns").evicted > 0);
	assert_true(table_stats("syn_choices").evicted + table_stats("syn_choices").used > 0);
	run_row(&open[2]);
	run_row(&answer);
	assert_int_equal(counters_events(e).n[EVENT_FLOW_NEW], begun + FLOOD);
	for (int f = 0; f < 100; f++)
		assert_int_equal(goes_to(3000 + f, ACK), owner[f]);
	assert_true(counters_events(e).n[EVENT_CACHED] > cached);
	ebpf_del_service(e, 77);
}
