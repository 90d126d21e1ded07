/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: which addresses of a network are those of tasks and services, and which is the machine's. Pure. */
#pragma once

#include "dataplane/drivers/ebpf/ebpf.h"

struct subnet {
	struct ip_addr ip;
	unsigned prefix; /* of the family */
};
struct subnets VEC(struct subnet);

/* Is it a network of standalone containers on this node? The machine has the address of its gateway. */
static inline bool network_is_bridge(const struct ebpf_network *n)
{
	return n->vni > 0xffffff;
}

/* Appends subnets that have all addresses of n, except one that the machine has. */
void subnets_of(const struct ebpf_network *n, struct subnets *out);
