/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: labels of a service that concern its traffic: allowed clients, the node that answers, affinity. */
#pragma once

#include "dataplane/state/bans.h"
#include "tests/bpf/programs/flood.h"

static void address_ranges(void **)
{
	static const struct row limited[] = {
		{ "source in a range",
		  PROG_UPLINK,
		  UP0,
		  { C(8090), .proto = TCP, .tcp = SYN },
		  TC_ACT_REDIRECT,
		  EVENT(INGRESS) },
		{ "source of no range",
		  PROG_UPLINK,
		  UP0,
		  { .src = "172.31.8.100", .dst = N1, .sport = 5000, .dport = 8090, .proto = TCP, .tcp = SYN },
		  DROPS(SOURCE) },
		{ "nor what looks like an open connection",
		  PROG_UPLINK,
		  UP0,
		  { .src = "172.31.8.100", .dst = N1, .sport = 5000, .dport = 8090, .proto = UDP },
		  DROPS(SOURCE) },
		{ "a single address",
		  PROG_UPLINK,
		  UP0,
		  { .src = "203.0.113.7", .dst = N1, .sport = 5000, .dport = 8090, .proto = TCP, .tcp = SYN },
		  TC_ACT_REDIRECT },
		{ "its neighbour",
		  PROG_UPLINK,
		  UP0,
		  { .src = "203.0.113.8", .dst = N1, .sport = 5000, .dport = 8090, .proto = TCP, .tcp = SYN },
		  DROPS(SOURCE) },
		{ "the machine itself over its loopback",
		  PROG_LO,
		  LO,
		  { .src = "127.0.0.1", .dst = N1, .sport = 5000, .dport = 8090, .proto = TCP, .tcp = SYN },
		  TC_ACT_REDIRECT },
		{ "the machine itself from another address",
		  PROG_LO,
		  LO,
		  { .src = "172.31.8.11", .dst = N1, .sport = 5000, .dport = 8090, .proto = TCP, .tcp = SYN },
		  DROPS(SOURCE) },
		{ "a task counts with its own address",
		  PROG_TASK,
		  H0,
		  { O1_TO(N1, 5000, 8090), .dmac = HOST_MAC, .proto = TCP, .tcp = SYN },
		  DROPS(SOURCE) },
		{ "another service has no ranges",
		  PROG_UPLINK,
		  UP0,
		  { .src = "172.31.8.100", .dst = N1, .sport = 5000, .dport = 8081, .proto = TCP, .tcp = SYN },
		  TC_ACT_REDIRECT },
	};
	static const struct row elsewhere[] = {
		{ "not published at this address",
		  PROG_UPLINK,
		  UP0,
		  { C(8090), .proto = TCP, .tcp = SYN },
		  TC_ACT_UNSPEC },
	};
	static const struct row open[] = {
		{ "no ranges any more",
		  PROG_UPLINK,
		  UP0,
		  { .src = "172.31.8.100", .dst = N1, .sport = 5000, .dport = 8090, .proto = TCP, .tcp = SYN },
		  TC_ACT_REDIRECT },
	};
	struct ebpf_backend b = { .ip = ip_of("10.0.0.11"), .local = true, .state = DP_SERVING };
	struct ebpf_range r[] = { { .net = ip_of("172.31.9.0"), .prefix = 24 },
		                  { .net = ip_of("203.0.113.7"), .prefix = 32 },
		                  { .net = ip_of("172.31.9.128"), .prefix = 25, .dialled = true } };
	struct ebpf_service s = { .key = 80, .vni = INGRESS_VNI, .backends = &b, .n = 1, .ranges = r, .n_ranges = 2 };

	OK(ebpf_set_service(e, &s, &err));
	set_port(8090, 80, false);
	RUN(limited);
	s.n_ranges = 3;
	OK(ebpf_set_service(e, &s, &err));
	RUN(elsewhere);
	s.n_ranges = 0;
	OK(ebpf_set_service(e, &s, &err));
	RUN(open);
	ebpf_del_port(e, TCP, 8090);
	ebpf_del_port(e, UDP, 8090);
	ebpf_del_service(e, 80);
}

static void banned_clients(void **)
{
	static const struct row banned[] = {
		{ "a banned client", PROG_UPLINK, UP0, { C(8081), .proto = TCP, .tcp = SYN }, DROPS(BANNED) },
		{ "on an open connection", PROG_UPLINK, UP0, { C(8081), .proto = TCP, .tcp = ACK }, DROPS(BANNED) },
		{ "at a port of the host", PROG_UPLINK, UP0, { C(22), .proto = TCP, .tcp = SYN }, TC_ACT_UNSPEC },
		{ "another client",
		  PROG_UPLINK,
		  UP0,
		  { .src = "203.0.113.7", .dst = N1, .sport = 5000, .dport = 8081, .proto = TCP, .tcp = SYN },
		  TC_ACT_REDIRECT },
		{ "the host, though its address is in the range",
		  PROG_LO,
		  LO,
		  { .src = N1, .dst = N1, .sport = 5000, .dport = 8081, .proto = TCP, .tcp = SYN },
		  TC_ACT_REDIRECT },
	};
	static const struct row open[] = {
		{ "the ban is not in the whole state",
		  PROG_UPLINK,
		  UP0,
		  { C(8081), .proto = TCP, .tcp = SYN },
		  TC_ACT_REDIRECT },
	};
	struct ban_change on = { .on = true };
	struct bans change = { .changes = { &on, 1, 1 } }, none = { .all = true };

	OK(ban_parse("172.31.0.0/16", &on.ban, &err));
	OK(ebpf_set_bans(e, &change, &err));
	RUN(banned);
	OK(ebpf_set_bans(e, &none, &err));
	RUN(open);
}

static void set_affine(const enum dp_backend_state *states, const bool *spare, uint32_t seconds)
{
	struct ebpf_backend b[CROWD] = {};
	struct ebpf_service s = { .key = 77, .vni = INGRESS_VNI, .backends = b, .affinity_s = seconds };

	for (int i = 0; i < CROWD; i++) {
		char ip[16];
		snprintf(ip, sizeof(ip), "10.0.0.%d", 21 + i);
		if (states[i] == DP_BACKEND_STATE_MAX)
			continue;
		b[s.n] = (struct ebpf_backend){
			.ip = ip_of(ip), .node = ip_of(N2), .state = states[i], .spare = spare && spare[i]
		};
		s.n++;
	}
	OK(ebpf_set_service(e, &s, &err));
}

static int datagram_goes_to(int f)
{
	return packet_goes_to(UDP, 30000 + f, 0);
}

static void age_service(uint64_t key, uint64_t seconds)
{
	for (uint32_t i = 1; i < e->services_map.size; i++)
		if (e->services[i].key == key)
			e->services[i].changed_ns -= seconds * 1000000000u;
}

static void check_connections(const int *at, int n)
{
	for (int f = 0; f < n; f++)
		assert_int_equal(goes_to(5000 + f, ACK), at[f]);
}

static void begin_connections(int *at, int from, int to)
{
	for (int f = from; f < to; f++) {
		at[f] = goes_to(5000 + f, SYN);
		assert_int_equal(goes_to(5000 + f, ACK), at[f]);
	}
}

/* Earlier tests leave entries, and a full table may drop new ones. */
static void empty_choices(void)
{
	struct abi_choice_key k;

	while (!bpf_map_get_next_key(e->table_fd[TABLE_CHOICES], NULL, &k))
		assert_int_equal(bpf_map_delete_elem(e->table_fd[TABLE_CHOICES], &k), 0);
	while (!bpf_map_get_next_key(e->table_fd[TABLE_UDP_CHOICES], NULL, &k))
		assert_int_equal(bpf_map_delete_elem(e->table_fd[TABLE_UDP_CHOICES], &k), 0);
}

/* Clears the table of choices, and lets the first n of the backends serve. */
static void begin_crowd(enum dp_backend_state *states, int n)
{
	empty_choices();
	for (int i = 0; i < CROWD; i++)
		states[i] = i < n ? DP_SERVING : DP_BACKEND_STATE_MAX;
	set_affine(states, NULL, 0);
	set_port(8099, 77, false);
}

/* Affinity is turned on and off, with changes of the set in between: open connections stay. */
static void affinity_turned_on_and_off(void **)
{
	enum dp_backend_state states[CROWD];
	static const struct {
		unsigned seconds;
		int tasks;
	} steps[] = { { 600, 4 }, { 600, 5 }, { 0, 5 }, { 600, 5 }, { 0, 6 }, { 0, 5 }, { 600, 6 } };
	int at[240], n = 60;

	begin_crowd(states, 4);
	begin_connections(at, 0, n);
	for (size_t i = 0; i < ARRAY_SIZE(steps); i++) {
		for (int t = 4; t < 6; t++)
			states[t] = t < steps[i].tasks ? DP_SERVING : states[t] == DP_SERVING ? DP_DRAINING : states[t];
		set_affine(states, NULL, steps[i].seconds);
		check_connections(at, n);
		begin_connections(at, n, n + 20);
		for (int f = n; steps[i].seconds && f < n + 20; f++)
			assert_int_equal(at[f], at[n]);
		n += 20;
		check_connections(at, n);
	}
	ebpf_del_service(e, 77);
}

/* Sets which of two tasks serve: the one on this node (mine) and the one on n2. */
static void serve_by(bool mine, bool other)
{
	struct ebpf_backend b[2] = {};
	struct ebpf_service s = { .key = 78, .vni = INGRESS_VNI, .backends = b };

	if (mine)
		b[s.n++] = (struct ebpf_backend){ .ip = ip_of("10.0.0.11"), .local = true, .state = DP_SERVING };
	if (other)
		b[s.n++] = (struct ebpf_backend){ .ip = ip_of("10.0.0.21"), .node = ip_of(N2), .state = DP_SERVING };
	OK(ebpf_set_service(e, &s, &err));
}

/* n2 sends a hundred datagrams to the task on this node, each the first of its flow. Returns how many are passed on. */
static unsigned passed_on(unsigned first)
{
	unsigned n = 0;

	for (unsigned f = first; f < first + 100; f++) {
		alignas(8) uint8_t in_mem[2 + 256], out_mem[2 + 512];
		struct row r = { .prog = PROG_VXLAN,
			         .dev = VX,
			         .vni = INGRESS_VNI,
			         .from = N2,
			         .in = { .smac = FROM_N2,
			                 .dmac = T1_MAC,
			                 .src = CLIENT,
			                 .dst = N2,
			                 .sport = (uint16_t)(40000 + f),
			                 .dport = 8098,
			                 .proto = UDP } };
		size_t len = build(&r.in, in_mem + 2), out_len;
		uint64_t chances = counters_events(e).n[EVENT_SECOND_CHANCE];
		assert_int_equal(test_run(&r, in_mem + 2, len, out_mem + 2, &out_len), TC_ACT_REDIRECT);
		n += counters_events(e).n[EVENT_SECOND_CHANCE] > chances;
	}
	return n;
}

/*
 * A new datagram is passed on by the slot's previous backend. A backend that another node's table names, which may be
 * newer, keeps it.
 */
static void datagrams_by_another_table(void **)
{
	empty_choices();
	serve_by(true, false);
	set_port(8098, 78, false);
	serve_by(true, true);
	assert_in_range(passed_on(0), 25, 75);

	/* A sender with other tables would lose such a flow with the task that it has chosen. */
	struct ip_addr n2 = ip_of(N2);
	OK(ebpf_set_node(e, &n2, &(struct ebpf_route){ .other_tables = true }, &err));
	unsigned from_other_tables = passed_on(200);
	set_nodes();
	assert_int_equal(from_other_tables, 0);
	assert_false(e->runtime->encrypts);

	serve_by(false, true);
	age_service(78, 100);
	serve_by(true, true);
	assert_int_equal(passed_on(100), 0);
	ebpf_del_service(e, 78);
}

/* A task's node passes new flows on to the slot's new task. They stay with that one when the first is replaced. */
static void datagrams_outlast_the_task_that_passed_them_on(void **)
{
	enum dp_backend_state states[CROWD];
	int slot_task[100], passed = 0;

	begin_crowd(states, 2);
	for (int f = 0; f < 100; f++)
		slot_task[f] = datagram_goes_to(f);
	ebpf_del_service(e, 77);

	begin_crowd(states, 1);
	states[1] = DP_SERVING;
	set_affine(states, NULL, 0);
	for (int f = 0; f < 100; f++)
		assert_int_equal(datagram_goes_to(f), 0);
	states[2] = states[3] = DP_SERVING;
	set_affine(states, NULL, 0);
	states[0] = DP_BACKEND_STATE_MAX;
	set_affine(states, NULL, 0);

	for (int f = 0; f < 100; f++) {
		if (slot_task[f] != 1)
			continue;
		passed++;
		assert_int_equal(datagram_goes_to(f), 1);
		assert_int_equal(datagram_goes_to(f), 1);
	}
	assert_in_range(passed, 25, 75);
	ebpf_del_service(e, 77);
}

/* Datagram flows with packets soon after a switch of traffic stay where they are for good; the others move. */
static void datagrams_through_a_switch(void **)
{
	enum dp_backend_state states[CROWD];
	bool spare[CROWD] = { true };
	int mine[40], n = 0;

	begin_crowd(states, 2);
	for (int f = 0; n < 40; f++)
		if (datagram_goes_to(f) == 0)
			mine[n++] = f;
	set_affine(states, spare, 0);
	for (int i = 0; i < 20; i++)
		assert_int_equal(datagram_goes_to(mine[i]), 0);
	age_service(77, 4);
	for (int i = 0; i < 40; i++)
		assert_int_equal(datagram_goes_to(mine[i]), i < 20 ? 0 : 1);
	ebpf_del_service(e, 77);
}

/* When a task drains, its datagram flows move, whether or not they are in a table. */
static void datagrams_leave_who_drains(void **)
{
	enum dp_backend_state states[CROWD];
	unsigned there = 0;

	begin_crowd(states, 2);
	states[2] = DP_SERVING;
	set_affine(states, NULL, 0);
	for (int f = 0; f < 100; f++)
		there += datagram_goes_to(f) == 0;
	assert_in_range(there, 25, 75);
	assert_in_range(table_stats("udp_choices").used, 10, 100);
	states[0] = DP_DRAINING;
	set_affine(states, NULL, 0);
	for (int f = 0; f < 100; f++)
		assert_int_not_equal(datagram_goes_to(f), 0);
	ebpf_del_service(e, 77);
}

static void only_old_datagram_flows_stay_with_a_suspect(void **)
{
	struct ebpf_backend b[] = {
		{ .ip = ip_of("10.0.0.21"), .node = ip_of(N2), .state = DP_DRAINING, .suspected = true },
		{ .ip = ip_of("10.0.0.22"), .node = ip_of(N2), .state = DP_SERVING },
	};
	struct ebpf_service s = { .key = 77, .vni = INGRESS_VNI, .backends = b, .n = ARRAY_SIZE(b) };
	enum dp_backend_state states[CROWD];
	int at[100], avoided = 0;

	begin_crowd(states, 2);
	for (int f = 0; f < 100; f++)
		at[f] = datagram_goes_to(f);
	OK(ebpf_set_service(e, &s, &err));
	for (int f = 0; f < 100; f++) {
		assert_int_equal(datagram_goes_to(f), at[f]);
		avoided += datagram_goes_to(20000 + f);
	}
	assert_in_range(avoided, 90, 100); /* a new flow may have the hash of an old one */
	ebpf_del_service(e, 77);
}

static void age_affinity(uint64_t seconds)
{
	int fd = e->table_fd[TABLE_AFFINITY];
	struct abi_affinity_key k;
	struct abi_affinity a;

	for (void *last = NULL; !bpf_map_get_next_key(fd, last, &k); last = &k) {
		assert_int_equal(bpf_map_lookup_elem(fd, &k, &a), 0);
		a.seen_ns -= seconds * 1000000000u;
		assert_int_equal(bpf_map_update_elem(fd, &k, &a, BPF_EXIST), 0);
	}
}

/*
 * All connections of a client go to the task of its first one, also when the set changes. Open ones stay when affinity
 * ends.
 */
static void affinity(void **)
{
	enum dp_backend_state states[CROWD];
	bool spare[CROWD] = {};

	for (int i = 0; i < CROWD; i++)
		states[i] = DP_BACKEND_STATE_MAX;
	states[0] = DP_SERVING;
	set_affine(states, NULL, 3600);
	set_port(8099, 77, false);
	/* An earlier flow had the same ports. */
	struct ip_addr client = ip_of(CLIENT), dst = ip_of(N1);
	struct abi_choice_key earlier = { .client = ebpf_addr(&client).w[3],
		                          .dst = ebpf_addr(&dst).w[3],
		                          .cport = htons(20000),
		                          .dport = htons(8099),
		                          .proto = TCP };
	struct abi_choice gone = { .backend = 1 };
	empty_choices();
	assert_int_equal(bpf_map_update_elem(e->table_fd[TABLE_CHOICES], &earlier, &gone, BPF_ANY), 0);
	/* A SYN alone stores no choice, because its source may be forged. */
	assert_int_equal(goes_to(0, SYN), 0);
	assert_int_equal(table_stats("affinity").used, 0);
	assert_int_equal(goes_to(0, ACK), 0);
	assert_int_equal(table_stats("affinity").used, 1);
	for (int i = 1; i < CROWD; i++)
		states[i] = DP_SERVING;
	set_affine(states, NULL, 3600);
	for (int f = 0; f < 50; f++)
		assert_int_equal(goes_to(f, SYN), 0);
	flood(8099);
	assert_int_equal(table_stats("affinity").used, 1);
	assert_int_equal(table_stats("affinity").evicted, 0);
	for (int f = 0; f < 50; f++) {
		assert_int_equal(goes_to(f, SYN), 0);
		assert_int_equal(goes_to(f, ACK), 0);
	}
	age_affinity(3601);
	int now = goes_to(100, SYN);
	assert_int_equal(goes_to(100, ACK), now);
	for (int f = 101; f < 150; f++)
		assert_int_equal(goes_to(f, SYN), now);
	for (int f = 0; f < 50; f++)
		assert_int_equal(goes_to(f, ACK), 0);
	/* A task that takes no new flows loses new connections of its clients, and keeps the open ones. */
	spare[now] = true;
	set_affine(states, spare, 3600);
	int next = goes_to(200, SYN);
	assert_int_equal(goes_to(200, ACK), next);
	assert_int_not_equal(next, now);
	for (int f = 100; f < 150; f++)
		assert_int_equal(goes_to(f, ACK), now);
	states[next] = DP_DRAINING;
	set_affine(states, spare, 3600);
	assert_int_not_equal(goes_to(201, SYN), next);
	assert_int_equal(goes_to(200, ACK), next);
	ebpf_del_service(e, 77);
}
