/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   IPv6 addresses of others for which this machine answers neighbour discovery ("ip -6 neigh show proxy").
 * Life:   the entries outlive the process; the kernel deletes them when their link goes down.
 * Thread, errors: as in dataplane/netlink/kern.h.
 */
#pragma once

#include "base/net/ip_addr.h"

/* Afterwards these, on this link, are all entries that are marked with protocol. */
[[nodiscard]] int proxy_set(int ifindex, uint8_t protocol, const struct ip_addrs *want, struct mesh_err *err);
