/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   an address of the cluster in the kernel. Every node takes packets for it by a local route on lo, whose
 *         protocol marks the address as ours. The holder also has it on a link, and so answers ARP and neighbour
 *         discovery for it.
 * Thread, errors: as in dataplane/netlink/kern.h.
 */
#pragma once

#include "dataplane/netlink/kern.h"

#define HELD_LOOPBACK 1 /* its index in every namespace */

/* source: what this machine's own connections to it come from; may be none. */
[[nodiscard]] int held_route_add(const struct ip_addr *ip, const struct ip_addr *source);
[[nodiscard]] int held_route_del(const struct ip_addr *ip);
bool held_is_route(const struct kern_route *r);

/* The kernel drops it after lease_s, unless this is called again; 0: never. */
[[nodiscard]] int held_add(int ifindex, const struct ip_addr *ip, unsigned lease_s);
[[nodiscard]] int held_del(int ifindex, const struct ip_addr *ip);
/* Moves the addresses that have such a route among routes from addrs to held. Pure. */
void held_split(const struct kern_routes *routes, struct kern_addrs *addrs, struct kern_addrs *held);
