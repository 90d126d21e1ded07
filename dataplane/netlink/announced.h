/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the routes that a routing daemon announces for this node (docs/operations/addresses.md). They are in a table that no rule
 *         names, so they steer no packet.
 * Thread, errors: as in dataplane/netlink/kern.h.
 */
#pragma once

#include "base/net/ip_addr.h"

#define ANNOUNCED_TABLE 1078 /* users have this number in the configuration of BIRD */

/* Gives the table a route of ours for each of these addresses, and for no other. */
[[nodiscard]] int announced_set(const struct ip_addrs *want);
