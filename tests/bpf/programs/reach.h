/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the tests must have hit exactly the pairs of program and drop reason that bpf/observe/reach.h lists. */
#pragma once

#include "bpf/observe/reach.h"
#include "tests/bpf/programs/node.h"

static const char *const prog_texts[PROG_MAX] = { "from_uplink",    "from_lo",  "from_vxlan", "from_task",
	                                          "from_wireguard", "from_xdp", "to_vxlan",   "to_wireguard" };

static bool reachable(int prog, int reason)
{
	static const struct {
		enum ebpf_prog prog;
		enum abi_drop reason;
	} all[] = {
#define X(prog, reason) { PROG_##prog, DROP_##reason },
		ABI_REACH(X)
#undef X
	};

	for (size_t i = 0; i < ARRAY_SIZE(all); i++)
		if ((int)all[i].prog == prog && (int)all[i].reason == reason)
			return true;
	return false;
}

/* Must run after all other tests. */
static void every_drop_reason_was_hit(void **)
{
	int wrong = 0;

	for (int p = 0; p < PROG_MAX; p++)
		for (int r = 0; r < DROP_MAX; r++) {
			const char *id, *text;
			uint64_t packets;
			if (reachable(p, r) == (hits[p][r] > 0))
				continue;
			assert_true(ebpf_drop(e, (unsigned)r, &id, &text, &packets));
			print_error("%s: drop reason '%s' %s\n", prog_texts[p], id,
			            hits[p][r] ? "was hit, and bpf/observe/reach.h does not know it"
			                       : "is in bpf/observe/reach.h, and no row hits it");
			wrong++;
		}
	assert_int_equal(wrong, 0);
}
