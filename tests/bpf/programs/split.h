/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: split ranges: which backend their clients get, and that flows keep it while rules and backends change. */
#pragma once

#include "tests/bpf/programs/changes.h"

#define SPLIT_KEY 78
#define SPLIT_PORT 8098
#define TESTER "198.51.100.7"
#define COLLEAGUE "198.51.100.200"

/* Backends 10.0.0.31 and on, all on n2: three of the service, two of a canary, one of another. */
static const uint64_t group_of[CROWD] = { 0, 0, 0, 5, 5, 7 };

struct split {
	enum dp_backend_state states[CROWD]; /* DP_BACKEND_STATE_MAX: it is not there */
	struct ebpf_split_range ranges[3];
	size_t n;
	uint32_t affinity_s;
};
#define ALL_SERVE .states = { DP_SERVING, DP_SERVING, DP_SERVING, DP_SERVING, DP_SERVING, DP_SERVING }

static void set_split(const struct split *x)
{
	struct ebpf_backend b[CROWD];
	struct ebpf_service s = { .key = SPLIT_KEY,
		                  .vni = INGRESS_VNI,
		                  .affinity_s = x->affinity_s,
		                  .backends = b,
		                  .split = x->ranges,
		                  .n_split = x->n };

	for (int i = 0; i < CROWD; i++) {
		char ip[32];
		snprintf(ip, sizeof(ip), "10.0.0.%d", 31 + i);
		if (x->states[i] != DP_BACKEND_STATE_MAX)
			b[s.n++] = (struct ebpf_backend){ .ip = ip_of(ip),
				                          .node = ip_of(N2),
				                          .state = x->states[i],
				                          .spare = group_of[i] != 0,
				                          .group = x->states[i] == DP_SERVING ? group_of[i] : 0 };
	}
	OK(ebpf_set_service(e, &s, &err));
	set_port(SPLIT_PORT, SPLIT_KEY, false);
}

static struct ebpf_split_range range_to(const char *net, unsigned prefix, uint64_t group)
{
	return (struct ebpf_split_range){ .net = ip_of(net), .prefix = prefix, .group = group };
}

static int backend_for(const struct row *r)
{
	alignas(8) uint8_t in_mem[2 + 256], out_mem[2 + 512];
	size_t n = build(&r->in, in_mem + 2), out_len;

	assert_int_equal(test_run(r, in_mem + 2, n, out_mem + 2, &out_len), TC_ACT_REDIRECT);
	return out_mem[2 + 5] - 31;
}

static int sent_to(const char *client, uint8_t proto, int sport, uint8_t flags)
{
	return backend_for(&(struct row){ .prog = PROG_UPLINK,
	                                  .dev = UP0,
	                                  .in = { .src = client,
	                                          .dst = N1,
	                                          .sport = (uint16_t)sport,
	                                          .dport = SPLIT_PORT,
	                                          .proto = proto,
	                                          .tcp = flags } });
}

/* A bit for each backend that gets one of a client's next connections. */
static unsigned reached_by(const char *client)
{
	static int port = 30000;
	unsigned seen = 0;

	for (int i = 0; i < 40; i++)
		seen |= 1u << sent_to(client, TCP, port++, SYN);
	return seen;
}
enum { OWN_TASKS = 0x07, CANARY_TASKS = 0x18, OTHER_TASK = 0x20 };

static void the_longest_prefix_decides(void **)
{
	struct split x = { ALL_SERVE, .n = 3,
		           .ranges = { range_to(TESTER, 32, 7), range_to("198.51.100.0", 24, 5),
		                       range_to("::", 0, 7) } };
	size_t before = chunks_in_use();

	FOR_EACH_WAY
	{
		x.ranges[0].group = 7;
		set_split(&x);
		assert_int_equal(reached_by(TESTER), OTHER_TASK);
		assert_int_equal(reached_by(COLLEAGUE), CANARY_TASKS);
		assert_int_equal(reached_by(CLIENT), OWN_TASKS);
		over6 = true;
		assert_int_equal(reached_by(COLLEAGUE), OTHER_TASK);
		over6 = false;
		x.ranges[0].group = 0;
		set_split(&x);
		assert_int_equal(reached_by(TESTER), OWN_TASKS);
	}
	ebpf_del_service(e, SPLIT_KEY);
	assert_int_equal(chunks_in_use(), before);
	assert_int_equal(e->split_ranges.entries.count, 0);
}

/* Ranges come and change their group, backends come and go. A range that ends stays, as the plan has it. */
static void flows_keep_their_task_through_rules(void **)
{
	static const char *const clients[] = { TESTER, COLLEAGUE, CLIENT };
	static int owner[FLOWS];
	struct split x = { ALL_SERVE, .ranges = { range_to("198.51.100.0", 24, 5), range_to(TESTER, 32, 7) } };
	uint64_t rnd = 7;
	int n = 0;

	set_split(&x);
	for (int change = 0; change < 90; change++) {
		for (int k = 0; k < 9; k++, n++) {
			size_t range = n % 3 == 0 && x.n > 1 ? 1 : 0;
			owner[n] = sent_to(clients[n % 3], TCP, 40000 + n, SYN);
			assert_int_equal(x.states[owner[n]], DP_SERVING);
			assert_int_equal(group_of[owner[n]], n % 3 < 2 && x.n ? x.ranges[range].group : 0);
		}
		for (int f = 0; f < n; f++) {
			rnd = rnd * 6364136223846793005u + 1442695040888963407u;
			if (owner[f] >= 0 && rnd >> 61 == 0 && sent_to(clients[f % 3], TCP, 40000 + f, ACK) != owner[f])
				fail_msg("flow %d of task %d went to another after change %d", f, owner[f], change);
		}
		rnd = rnd * 6364136223846793005u + 1442695040888963407u;
		int at = 1 + (int)((rnd >> 33) % 3); /* each group keeps a task */
		if (change == 10 || change == 30) {
			x.n++;
		} else if (change > 40 && change % 4 == 0) {
			x.ranges[rnd >> 63].group = group_of[(rnd >> 40) % CROWD];
		} else {
			x.states[at] = x.states[at] == DP_SERVING    ? DP_DRAINING
			               : x.states[at] == DP_DRAINING ? DP_BACKEND_STATE_MAX
			                                             : DP_SERVING;
		}
		for (int f = 0; f < n && x.states[at] == DP_BACKEND_STATE_MAX; f++)
			owner[f] = owner[f] == at ? -1 : owner[f];
		set_split(&x);
	}
	ebpf_del_service(e, SPLIT_KEY);
}

/* Another node has taken a flow over, and sends it to a task that is not its own. */
static void the_second_chance_follows_the_range(void **)
{
	struct split x = { ALL_SERVE, .n = 1, .ranges = { range_to(TESTER, 32, 5) } };

	set_how(BY_OWN_HEADERS);
	set_split(&x);
	for (uint16_t port = 45000; port < 45020; port++) {
		struct row r = { .prog = PROG_VXLAN,
			         .dev = VX,
			         .vni = INGRESS_VNI,
			         .from = N2,
			         .in = { VIA_N2(TESTER, port, SPLIT_PORT), .proto = TCP, .tcp = ACK } };
		r.in.dst = N1;
		assert_int_equal(backend_for(&r), sent_to(TESTER, TCP, port, SYN));
	}
	ebpf_del_service(e, SPLIT_KEY);
}

static void rules_go_before_affinity(void **)
{
	struct split x = { ALL_SERVE, .affinity_s = 60, .ranges = { range_to(TESTER, 32, 5) } };

	set_split(&x);
	int own = sent_to(TESTER, UDP, 1, 0);
	assert_int_equal(reached_by(TESTER), 1u << own);
	x.n = 1;
	for (int first = 3; first <= 4; first++) {
		x.states[first] = DP_SERVING;
		x.states[7 - first] = DP_DRAINING;
		set_split(&x);
		assert_int_equal(sent_to(TESTER, UDP, first, 0), first);
		x.states[7 - first] = DP_SERVING;
		set_split(&x);
		assert_int_equal(reached_by(TESTER), 1u << first);
	}
	x.ranges[0].group = 7;
	set_split(&x);
	assert_int_equal(reached_by(TESTER), OTHER_TASK);
	x.ranges[0].group = 0;
	set_split(&x);
	assert_int_equal(reached_by(TESTER), 1u << own);
	ebpf_del_service(e, SPLIT_KEY);
}

static void clients_of_a_range_wait_for_its_sleeper(void **)
{
	static const struct row held = {
		"waits",
		PROG_UPLINK,
		UP0,
		{ .src = TESTER, .dst = N1, .sport = 5000, .dport = SPLIT_PORT, .proto = TCP, .tcp = SYN },
		TC_ACT_REDIRECT,
		EVENT(HELD)
	};
	struct split x = { ALL_SERVE, .n = 1, .ranges = { range_to(TESTER, 32, 9) } };

	x.ranges[0].sleeper = 1;
	set_split(&x);
	ebpf_set_hold(e, devs[H2]);
	run_row(&held);
	assert_int_equal(reached_by(CLIENT), OWN_TASKS);
	ebpf_set_hold(e, 0);
	ebpf_del_service(e, SPLIT_KEY);
}
