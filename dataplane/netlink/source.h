/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   routes by source address, for namespaces of several tasks, or with an interface on a LAN. Packets from an address leave
 *         by the interface that has it, as the data plane accepts them only there.
 * Thread: the data plane's. Each call enters the namespace ns, a descriptor, and leaves it.
 * Errors: -errno.
 */
#pragma once

#include "base/net/ip_addr.h"

/* Sets used[i] if there is a device ethI. */
void source_names(int ns, bool *used, unsigned n);
struct source {
	const char *device;           /* up, with these addresses */
	struct ip_addr ip, gateway;   /* may be none */
	struct ip_addr ip6, gateway6; /* may be none; gateway6: only what is on the link is reached */
	unsigned prefix, prefix6;
	bool on_link6; /* the subnet of ip6 is reached without gateway6 */
	/* It also serves connections that name no source, if no device that was made before it does. */
	bool way_out;
	/* Unless it is 0, connections to its subnets that name no source take this device. The lowest number wins. */
	uint32_t precedence;
};
/* Removes the rules of devices that are gone, too. */
[[nodiscard]] int source_routes(int ns, const struct source *s, struct mesh_err *err);
/* The same for a macvlan or ipvlan device, which is a way out by both protocols. Without a gateway, all is on the link. */
[[nodiscard]] int source_routes_lan(int ns, const struct source *s, struct mesh_err *err);
