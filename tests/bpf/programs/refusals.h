/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the programs count of the packets that a policy refuses. The services are those of policy.h. */
#pragma once

#include "bpf/observe/refusals_abi.h"
#include "dataplane/drivers/ebpf/refusals.h"
#include "tests/bpf/programs/policy.h"

struct taken_refusals VEC(struct ebpf_refusal);

static void keep_refusal(void *arg, const struct ebpf_refusal *r)
{
	struct taken_refusals *all = arg;
	vec_push(all, *r);
}

/* Returns 0 if there is no entry. The port 0 means the entry without addresses. */
static uint64_t refused_packets(const struct taken_refusals *all, uint64_t from_service, uint16_t port)
{
	VEC_EACH(all, const struct ebpf_refusal, r)
		if (r->from_service == from_service && r->port == port)
			return r->packets;
	return 0;
}

static void a_scan_leaves_room_for_other_refusals(void **)
{
	static const struct row other = { FROM_N2_TASK("another caller", TO("11", 5432), .proto = TCP, .tcp = SYN),
		                          DROPS(ALLOW_FROM) };
	struct row scan = { "a scan", PROG_TASK, H2, { FROM_H2, TO("11", 1), .proto = UDP }, DROPS(ALLOW_FROM) };
	CLEAN_VEC struct taken_refusals all = { 0 };

	set_who("10.0.1.11", NULL, 50, false);
	set_who("10.0.1.13", NULL, 51, false);
	set_who("10.0.1.12", N2, 52, false);
	set_policy(50, true, false, false, NULL, 0);
	set_how(BY_DEVICE);
	ebpf_refusals_take(e, keep_refusal, &all);
	all.len = 0;

	for (; scan.in.dport <= 100; scan.in.dport++)
		run_row(&scan);
	run_row(&other);
	run_row(&other);
	ebpf_refusals_take(e, keep_refusal, &all);

	assert_int_equal(all.len, ABI_REFUSALS_PAIR_MAX + 2);
	assert_int_equal(refused_packets(&all, 51, 1), 1);
	assert_int_equal(refused_packets(&all, 51, 0), 100 - ABI_REFUSALS_PAIR_MAX);
	assert_int_equal(refused_packets(&all, 52, 5432), 2);

	ebpf_del_policy(e, 50);
	set_who("10.0.1.11", NULL, 0, false);
	set_who("10.0.1.13", NULL, 0, false);
	set_who("10.0.1.12", N2, 0, false);
}
