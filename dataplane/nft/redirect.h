/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   redirects a port of a loopback address to another one, in the network namespace of the calling thread: table
 *         "netdev <mark>_dns", on lo's ingress hook. It rewrites two bytes of a packet and keeps no state; packets of
 *         other devices do not pass it.
 * Owner:  the table is made once and stays with the namespace. One that is there is not replaced, because the kernel
 *         takes 20 ms a task to free the old one.
 * Thread: any; blocks for one kernel round trip.
 */
#pragma once

#include "dataplane/state/state.h"

/* TCP and UDP to addr:port go to addr:to, and what answers from there seems to come from port. IPv4. */
int nft_redirect(const char *mark, const struct ip_addr *addr, uint16_t port, uint16_t to,
                 struct mesh_err *err) MESH_MUST_CHECK;
