/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds the services that have filled a table, from a sample of its entries. Pure. */
#pragma once

#include "dataplane/netlink/conntrack.h"
#include "dataplane/node/room.h"

struct nft_marks VEC(uint32_t);
struct busy {
	struct ip_addrs tasks;  /* of the services that have more than their reserve */
	struct ip_addr busiest; /* a task of the one that has the most; none: more entries belong to no task */
};

/* sample: the tasks' marks (rules.h). out is empty. */
void busy_in_map(const struct nft_marks *sample, const struct owned_addrs *owners, struct busy *out);
/* The same for conntrack. No service is busy while the kernel can make room by itself. */
void busy_in_conntrack(const struct ct_flows *sample, const struct owned_addrs *owners, struct busy *out);
