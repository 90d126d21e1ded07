/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: names of nodes that others reach by IPv6. Where programs, tables and frames between nodes have room for a node's
 *       IPv4 address, an IPv6 address is replaced by its name, from 240.0.0.0/5. Every node derives the same one
 *       (docs/internals/ipv6.md). Pure.
 */
#pragma once

#include "base/net/ip_addr.h"

/* IPv4 stays. Addresses with the same first 101 bits have different names; others once in 2^27 cases the same. */
struct ip_addr underlay_name(const struct ip_addr *addr);
static inline bool underlay_is_name(const struct ip_addr *ip)
{
	return ip_addr_is_v4(ip) && ip->b[12] >> 3 == 0xf0 >> 3;
}
/* The address in 240.0.0.0/4 that the nft driver routes through the tunnel to the node of this name. */
static inline struct ip_addr underlay_alias(const struct ip_addr *name)
{
	return (struct ip_addr){ { [10] = 0xff, 0xff, 0xf0 | name->b[12], name->b[13], name->b[14], name->b[15] } };
}
/* addr: nullable. MESH_E_INVALID. */
[[nodiscard]] int underlay_parse(const char *text, struct ip_addr *name, struct ip_addr *addr);

/*
 * A node behind NAT has no address that others can send to. Its data path address is a name from 0.64.0.0/10, which
 * follows from its id (docs/internals/nat.md). No network has that range, and Linux routes it since 5.3.
 */
#define UNDERLAY_NAT_RANGE 0x00400000u
#define UNDERLAY_NAT_PREFIX 10
struct ip_addr underlay_nat_name(const char *node_id);
static inline bool underlay_is_behind_nat(const struct ip_addr *ip)
{
	return ip_addr_is_v4(ip) && ip->b[12] == 0 && ip->b[13] >> 6 == 1;
}
/* False also for NULL. */
bool underlay_text_is_behind_nat(const char *text);
