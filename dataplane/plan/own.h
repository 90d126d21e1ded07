/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the addresses at which clients reach this machine: those of its links, and those that a route makes local. Pure. */
#pragma once

#include "base/net/ip_addr.h"

struct own_range {
	struct ip_addr ip;
	unsigned prefix; /* of the family: 24, 64. 0: ip alone */
};
/* No two of them overlap, as an nftables set of intervals demands. */
struct own_ranges VEC(struct own_range);

/* May clients dial published ports at this address? Link-local IPv6 addresses need a device to answer by. */
bool own_is_for_clients(const struct ip_addr *ip);
/*
 * Adds a range that is for clients; prefix is 32 or 128 for one address. A prefix below 8 bits is left out: it is a
 * transparent proxy's, and would make the Internet's ports ours.
 */
void own_add(struct own_ranges *all, const struct ip_addr *ip, unsigned prefix);
