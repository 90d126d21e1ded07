/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the network policy: who may begin a connection with a task of this node, and with whom it may. Here 10.0.1.11 (H0) is of
 *       service 50, 10.0.1.13 (H2) of 51, 10.0.1.12 (n2) of 52, and 10.0.0.11 (H1, published as 8081) of 60.
 */
#pragma once

#include "dataplane/drivers/ebpf/grants.h"
#include "tests/bpf/programs/node.h"

#define TO(t, port) .dst = "10.0.1." t, .sport = 5000, .dport = port
#define FROM_H0 .smac = O1_MAC, .dmac = HOST_MAC, .src = "10.0.1.11"
#define FROM_H2 .smac = O3_MAC, .dmac = HOST_MAC, .src = "10.0.1.13"
#define BY_N2 .src = "10.0.1.12"
#define FROM_N2_TASK(name_, ...) name_, PROG_VXLAN, VX, .vni = VNI, .from = N2, .in = { BY_N2, __VA_ARGS__ }
#define PASSES .verdict = TC_ACT_REDIRECT

static void set_who(const char *ip, const char *node, uint64_t who, bool closed)
{
	struct ebpf_endpoint ep = {
		.vni = strncmp(ip, "10.0.0.", 7) ? VNI : INGRESS_VNI, .ip = ip_of(ip), .local = !node, .who = who
	};

	ep.closed = closed;
	if (node)
		ep.node = ip_of(node);
	OK(ebpf_set_endpoint(e, &ep, &err));
}

static void set_policy(uint64_t own, bool from, bool to, bool closed, const struct ebpf_rule *v, size_t n)
{
	struct ebpf_policy r = { .own = own, .from = from, .to = to, .closed = closed, .v = v, .n = n };

	OK(ebpf_set_policy(e, &r, &err));
}

/* Exchanges of datagrams are remembered, so these rows would find those of the run before. */
static void once_over_both(const struct row *rows, size_t n)
{
	set_how(BY_DEVICE);
	for (int v = 4; v <= 6; v += 2) {
		over6 = v == 6;
		for (size_t i = 0; i < n; i++)
			run_row(&rows[i]);
	}
	over6 = false;
}

static void rules_between_tasks(void)
{
	/* 50 takes 51, and 52 at port 80; 51 may call 50 at port 81 alone. */
	static const struct ebpf_rule of50[] = { { .who = 51 }, { .who = 52, .port = 80 } },
				      of51[] = { { .to = true, .who = 50, .port = 81 } };
	static const struct row rows[] = {
		{ FROM_N2_TASK("the allowed port", TO("11", 80), .proto = TCP, .tcp = SYN), PASSES },
		{ FROM_N2_TASK("another port", TO("11", 81), .proto = TCP, .tcp = SYN), DROPS(ALLOW_FROM) },
		{ FROM_N2_TASK("an open connection", TO("11", 81), .proto = TCP, .tcp = ACK), PASSES },
		{ FROM_N2_TASK("a ping needs a rule for all ports", TO("11", 0), .proto = ICMP, .icmp = 8),
		  DROPS(ALLOW_FROM) },
		{ FROM_N2_TASK("its answer needs none", TO("11", 0), .proto = ICMP, .icmp = 0), PASSES },
		{ FROM_N2_TASK("a first fragment may open one", TO("11", 81), .proto = TCP, .tcp = ACK, .frag = 0x2000),
		  DROPS(ALLOW_FROM) },
		{ "both ends allow it", PROG_TASK, H2, { FROM_H2, TO("11", 81), .proto = TCP, .tcp = SYN }, PASSES },
		{ "the caller's rules do not",
		  PROG_TASK,
		  H2,
		  { FROM_H2, TO("11", 80), .proto = TCP, .tcp = SYN },
		  DROPS(ALLOW_TO) },
		{ "nor to somebody else", PROG_TASK, H2, { FROM_H2, TO("12", 81), .proto = UDP }, DROPS(ALLOW_TO) },
		{ "who has no rules takes all",
		  PROG_TASK,
		  H0,
		  { FROM_H0, TO("13", 80), .proto = TCP, .tcp = SYN },
		  PASSES },
	};
	static const struct row talk[] = {
		{ FROM_N2_TASK("a datagram", TO("11", 80), .proto = UDP), PASSES },
		{ FROM_N2_TASK("one to another port", TO("11", 81), .proto = UDP), DROPS(ALLOW_FROM) },
		{ "the task asks",
		  PROG_TASK,
		  H0,
		  { FROM_H0, .dst = "10.0.1.12", .sport = 81, .dport = 5000, .proto = UDP },
		  PASSES },
		{ FROM_N2_TASK("so this one is its answer", TO("11", 81), .proto = UDP), PASSES },
		{ FROM_N2_TASK("but not from another port", .dst = "10.0.1.11", .sport = 5001, .dport = 81,
		               .proto = UDP),
		  DROPS(ALLOW_FROM) },
	};
	static const struct row another[] = {
		{ FROM_N2_TASK("the address has another owner", TO("11", 80), .proto = TCP, .tcp = SYN),
		  DROPS(ALLOW_FROM) },
		{ FROM_N2_TASK("also for an exchange of datagrams", TO("11", 80), .proto = UDP), DROPS(ALLOW_FROM) },
	};
	static const struct row own[] = {
		{ FROM_N2_TASK("the address has another service: its exchange is a new one", TO("11", 80),
		               .proto = UDP),
		  DROPS(ALLOW_FROM) },
	};
	static const struct row behind = { FROM_N2_TASK("behind an extension header may be any port", TO("11", 80),
		                                        .proto = TCP, .tcp = SYN, .options = true),
		                           DROPS(ALLOW_FROM) };
	static const struct row changed[] = {
		{ FROM_N2_TASK("a forbidden exchange ends", TO("11", 80), .proto = UDP), DROPS(ALLOW_FROM) },
	};

	set_policy(50, true, false, false, of50, 2);
	set_policy(51, false, true, false, of51, 1);
	set_policy(54, true, false, false, NULL, 0);
	RUN_OVER_BOTH(rows);
	over6 = true;
	run_row(&behind);
	over6 = false;
	once_over_both(talk, ARRAY_SIZE(talk));
	set_who("10.0.1.12", N2, 53, false);
	RUN_OVER_BOTH(another);
	set_who("10.0.1.12", N2, 52, false);
	once_over_both(talk, 1);
	set_who("10.0.1.11", NULL, 54, false);
	once_over_both(own, 1);
	set_who("10.0.1.11", NULL, 50, false);
	ebpf_del_policy(e, 54);
	once_over_both(talk, 1);
	set_policy(50, true, false, false, of50, 1);
	RUN_OVER_BOTH(changed);
	ebpf_del_policy(e, 51);
}

static void rules_closed(void)
{
	static const struct row rows[] = {
		{ FROM_N2_TASK("a closed network", TO("11", 80), .proto = TCP, .tcp = SYN), DROPS(DEFAULT_DENY) },
		{ "from this node",
		  PROG_TASK,
		  H2,
		  { FROM_H2, TO("11", 80), .proto = TCP, .tcp = SYN },
		  DROPS(DEFAULT_DENY) },
		{ FROM_N2_TASK("a task of no service", TO("13", 80), .proto = TCP, .tcp = SYN), DROPS(DEFAULT_DENY) },
	};

	set_policy(50, false, false, true, NULL, 0);
	set_who("10.0.1.13", NULL, 0, true);
	RUN_OVER_BOTH(rows);
	set_who("10.0.1.13", NULL, 51, false);
	ebpf_del_policy(e, 50);
}

static void rules_of_clients(void)
{
	const struct ebpf_rule of60[] = { { .net = ip_of("172.31.9.100"), .prefix = 32 },
		                          { .net = ip_of(OUTSIDE6 CLIENT), .prefix = 128 } },
			       of50[] = { { .to = true, .net = ip_of("203.0.113.0"), .prefix = 24, .port = 443 } };
	static const struct row rows[] = {
		{ "a client of the range", PROG_UPLINK, UP0, { C(8081), .proto = TCP, .tcp = SYN }, PASSES },
		{ "another client",
		  PROG_UPLINK,
		  UP0,
		  { .src = "172.31.9.99", .dst = N1, .sport = 5000, .dport = 8081, .proto = TCP, .tcp = SYN },
		  DROPS(ALLOW_FROM) },
		{ "the node itself",
		  PROG_LO,
		  LO,
		  { .src = "127.0.0.1", .dst = "127.0.0.1", .sport = 5000, .dport = 8081, .proto = TCP, .tcp = SYN },
		  DROPS(ALLOW_FROM) },
	};
	static const struct row outside[] = {
		{ "a task comes as its node",
		  PROG_TASK,
		  H2,
		  { FROM_H2, .dst = N1, .sport = 5000, .dport = 8081, .proto = TCP, .tcp = SYN },
		  DROPS(ALLOW_FROM) },
		{ "the allowed port outside",
		  PROG_TASK,
		  H0,
		  { FROM_H0, .dst = "203.0.113.9", .sport = 5000, .dport = 443, .proto = TCP, .tcp = SYN },
		  TC_ACT_OK },
		{ "another port outside",
		  PROG_TASK,
		  H0,
		  { FROM_H0, .dst = "203.0.113.9", .sport = 5000, .dport = 80, .proto = TCP, .tcp = SYN },
		  DROPS(ALLOW_TO) },
		{ "another address outside",
		  PROG_TASK,
		  H0,
		  { FROM_H0, .dst = "198.51.100.9", .sport = 5000, .dport = 443, .proto = UDP },
		  DROPS(ALLOW_TO) },
		{ "a published port of the node",
		  PROG_TASK,
		  H0,
		  { FROM_H0, .dst = N1, .sport = 5000, .dport = 8081, .proto = TCP, .tcp = SYN },
		  DROPS(ALLOW_TO) },
	};

	set_who("10.0.0.11", NULL, 60, false);
	set_policy(60, true, false, false, of60, 2);
	set_policy(50, false, true, false, of50, 1);
	RUN_OVER_BOTH(rows);
	RUN(outside);
	ebpf_del_policy(e, 50);
	ebpf_del_policy(e, 60);
	set_who("10.0.0.11", NULL, 0, false);
}

#define SYN_TO(name_, to, port)                                                                                        \
	name_, PROG_TASK, H0,                                                                                          \
	{                                                                                                              \
		FROM_H0, .dst = to, .sport = 5000, .dport = port, .proto = TCP, .tcp = SYN                             \
	}

/* The grantee of H0 is 7. */
static void rules_of_host_names(void)
{
	static const char *const everywhere[] = { "198.51.100.7",         N1,        N2,    "10.0.2.5", "127.0.0.1",
		                                  "169.254.169.254",      "0.0.0.1", "::1", "fe80::1",  OUTSIDE6 N1,
		                                  OUTSIDE6 "198.51.100.7" };
	static const struct row both[] = {
		{ SYN_TO("a granted address and port", "203.0.113.9", 443), TC_ACT_OK },
		{ SYN_TO("another port", "203.0.113.9", 80), DROPS(ALLOW_TO) },
		{ SYN_TO("a grant for all ports", "198.51.100.7", 80), TC_ACT_OK },
		{ SYN_TO("the grant of another service", "203.0.113.10", 443), DROPS(ALLOW_TO) },
		{ SYN_TO("no grant opens this node", N1, 443), DROPS(ALLOW_TO) },
		{ SYN_TO("nor loopback", "127.0.0.1", 443), DROPS(ALLOW_TO) },
	};
	static const struct row four[] = {
		{ SYN_TO("nor another node", N2, 443), DROPS(ALLOW_TO) },
		{ SYN_TO("nor another network", "10.0.2.5", 443), DROPS(ISOLATED) },
		{ SYN_TO("nor a link-local address", "169.254.169.254", 80), DROPS(ALLOW_TO) },
		{ SYN_TO("nor this network", "0.0.0.1", 80), DROPS(ALLOW_TO) },
	};
	static const struct row six[] = {
		{ SYN_TO("nor one of IPv6", "fe80::1", 80), DROPS(ALLOW_TO) },
		{ SYN_TO("a grant of IPv4 is none for IPv6", "::ffff:198.51.100.7", 80), DROPS(ALLOW_TO) },
	};
	static const struct row gone[] = { { SYN_TO("the grant is gone", "203.0.113.9", 443), DROPS(ALLOW_TO) } };
	const struct ebpf_grants maps = ebpf_grants_of(e);
	const struct grant_key exact[] = { { 7, ip_of("203.0.113.9"), 443 },
		                           { 7, ip_of(OUTSIDE6 "203.0.113.9"), 443 },
		                           { 8, ip_of("203.0.113.10"), 443 } };
	CLEAN_VEC struct grant_keys all = { 0 };

	set_policy(50, false, true, false, NULL, 0);
	for (size_t i = 0; i < ARRAY_SIZE(exact); i++)
		assert_int_equal(ebpf_grant_add(&maps, &exact[i]), 0);
	for (size_t i = 0; i < ARRAY_SIZE(everywhere); i++)
		assert_int_equal(ebpf_grant_add(&maps, &(struct grant_key){ 7, ip_of(everywhere[i]) }), 0);
	assert_int_equal(ebpf_grant_used(&maps, &exact[0]), 0);
	once_over_both(both, ARRAY_SIZE(both));
	RUN(four);
	over6 = true;
	for (size_t i = 0; i < ARRAY_SIZE(six); i++)
		run_row(&six[i]);
	over6 = false;

	assert_int_equal(ebpf_grant_add(&maps, &exact[0]), 0);
	assert_true(ebpf_grant_used(&maps, &exact[0]) && ebpf_grant_used(&maps, &exact[1]));
	ebpf_grants_list(&maps, &all);
	assert_int_equal(all.len, ARRAY_SIZE(exact) + ARRAY_SIZE(everywhere));
	VEC_EACH(&all, const struct grant_key, k)
		ebpf_grant_del(&maps, k);
	once_over_both(gone, 1);
	ebpf_del_policy(e, 50);
}

static void rules(void **)
{
	set_who("10.0.1.11", NULL, 50, false);
	set_who("10.0.1.13", NULL, 51, false);
	set_who("10.0.1.12", N2, 52, false);
	rules_between_tasks();
	rules_closed();
	rules_of_clients();
	rules_of_host_names();
	set_who("10.0.1.11", NULL, 0, false);
	set_who("10.0.1.13", NULL, 0, false);
	set_who("10.0.1.12", N2, 0, false);
}
