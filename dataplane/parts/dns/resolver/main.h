/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   mesh-dns, the resolver at 127.0.0.11 of every task on this node. It is a mode of mesh-shim, and the only
 *         program that parses the questions of tasks and the answers of upstream resolvers.
 * Rights: none (base/os/confine.h). Zones and sockets come from the daemon (../server.h).
 */
#pragma once

#define DNS_PROGRAM "mesh-dns"

/* Returns when the daemon has closed the channel. */
int dns_resolver_main(void);
