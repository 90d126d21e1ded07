/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: names of nodes that others reach by IPv6. Where programs, tables and frames between nodes have room for a node's
 *       IPv4 address, an IPv6 address is replaced by its name, from 240.0.0.0/5. Every node derives the same one
 *       (docs/decisions/0027-ipv6.md). Pure.
 */
#pragma once

#include "base/net/ip_addr.h"

/* IPv4 stays. Addresses with the same first 101 bits have different names; others once in 2^27 cases the same. */
struct ip_addr underlay_name(const struct ip_addr *addr);
static inline bool underlay_is_name(const struct ip_addr *ip)
{
	return ip_addr_is_v4(ip) && ip->b[12] >> 3 == 0xf0 >> 3;
}
/* addr: nullable. MESH_E_INVALID. */
int underlay_parse(const char *text, struct ip_addr *name, struct ip_addr *addr) MESH_MUST_CHECK;
