/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   mesh-dns-socket opens the resolver's sockets to upstream servers, so that the resolver can reach nothing else. It
 *         is a mode of mesh-shim, and reads no DNS message.
 * Rights: it can open sockets, and enter the network namespaces that the daemon has sent it (../messages.h).
 */
#pragma once

#define DNS_OPENER_PROGRAM "mesh-dns-socket"

/* Returns when the resolver has ended. */
int dns_opener_main(void);
