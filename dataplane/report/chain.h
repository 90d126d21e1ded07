/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   tells which tc programs of other software share a link's arriving packets with the eBPF driver.
 * Thread: any; blocks for some round trips to the kernel.
 */
#pragma once

struct dp_chain {
	bool attached;  /* the driver's program for uplinks is there */
	bool first;     /* and no other runs before it */
	char other[48]; /* the first of the others, such as "the u32 filter with pref 10"; "": none */
};

/* -errno. */
[[nodiscard]] int dp_chain_read(unsigned ifindex, struct dp_chain *out);
