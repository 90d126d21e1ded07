/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the addresses that no rule for a host name opens: the cluster's, loopback, link-local and multicast. Pure. */
#pragma once

#include "base/core/schema.h"
#include "base/net/ip_addr.h"

struct dp_inside_range {
	struct ip_addr net;
	unsigned bits; /* of 128 */
};
struct dp_inside VEC(struct dp_inside_range);

/* cluster: as dp_service.inside. A text that is no address or range is left out. */
struct dp_inside dp_inside_of(const struct str_list *cluster);
bool dp_inside_has(const struct dp_inside *all, const struct ip_addr *addr);
