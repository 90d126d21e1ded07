/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the routes in the namespace of the VPN's gateway. Each address of a peer has an interface of its own, so a rule
 *         chooses a table by the packet's source. That table leads to the address's subnet, and nowhere else.
 * Thread: any, inside that namespace; blocks for some round trips to the kernel for each address.
 */
#pragma once

#include "base/net/ip_addr.h"

struct peer_route {
	struct ip_addr addr, gateway;
	unsigned prefix;    /* of its family */
	const char *device; /* NULL: the address gets only its route to the tunnel */
};

/* Also removes the routes of other addresses. tunnel: the index of the device behind which the peers are. -errno. */
[[nodiscard]] int peer_routes_set(const struct peer_route *routes, size_t n, int tunnel);
/* Makes only the rule for this source, and its table. It serves in any namespace. -errno. */
[[nodiscard]] int peer_routes_add_source(const struct peer_route *route);
