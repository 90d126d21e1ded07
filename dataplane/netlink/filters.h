/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   lists the tc filters that a link's arriving packets meet, under a clsact or an ingress qdisc.
 * Thread: any; blocks for a round trip to the kernel.
 */
#pragma once

#include <stdint.h>

#include "base/core/map.h"

struct tc_filter {
	uint32_t handle;
	uint16_t priority;
	char kind[16]; /* "bpf", "u32", ... */
};
struct tc_filters VEC(struct tc_filter);

/* Appends those of chain 0, in the order in which they run. -errno. */
[[nodiscard]] int filters_read_ingress(unsigned ifindex, struct tc_filters *out);
