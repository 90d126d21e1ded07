/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   mesh-dns, the resolver at 127.0.0.11 of every task on this node. It is a mode of mesh-shim, and the only
 *         program that parses the questions of tasks and the answers of upstream resolvers.
 * Rights: none (base/os/confine.h). Zones and the tasks' sockets come from the daemon (../server.h), and
 *         those to upstream servers from the opener (../opener/main.h).
 */
#pragma once

#define DNS_PROGRAM "mesh-dns"

/* Returns when the daemon and all tasks have ended, or after SIGTERM when it has answered what it has read. */
int dns_resolver_main(void);
