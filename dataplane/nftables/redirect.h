/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   gives packets to another socket, in the network namespace of the calling thread. nft_redirect() has the table
 *         "netdev <mark>_dns", on lo's ingress hook. It rewrites two bytes of a packet and keeps no state; packets of
 *         other devices do not pass it.
 * Owner:  that table is made once and stays with the namespace. One that is there is not replaced, because the kernel
 *         takes 20 ms a task to free the old one.
 * Thread: any; blocks for one kernel round trip.
 */
#pragma once

#include "dataplane/state/state.h"

/* TCP and UDP to addr:port go to addr:to, and what answers from there seems to come from port. IPv4. */
[[nodiscard]] int nft_redirect(const char *mark, const struct ip_addr *addr, uint16_t port, uint16_t to,
                               struct mesh_err *err);

struct nft_diversion {
	const char *table;            /* of family ip6 */
	const struct ip_addrs *addrs; /* destinations */
	const struct dp_port *ports;  /* their protocol and target count */
	size_t n_ports;
	struct ip_addr to; /* where the sockets are bound, with IPV6_TRANSPARENT */
	uint16_t to_port;
};
/*
 * Gives packets for those addresses and ports to other sockets, unchanged (tproxy). Connections that other sockets have
 * already keep them. Replaces the table; without ports there is none.
 */
[[nodiscard]] int nft_divert(const struct nft_diversion *x, struct mesh_err *err);
