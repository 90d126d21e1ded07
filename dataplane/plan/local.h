/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: chooses the subnet for tasks on no network. dockerd and others use the same private ranges: a subnet in which
 *       another program has a route is not taken. Pure.
 */
#pragma once

#include "dataplane/drivers/ebpf/ebpf.h"
#include "dataplane/netlink/kern.h"

/* "172.18.0.0/16", /8 to /29; its first address is the gateway. MESH_E_INVALID. */
[[nodiscard]] int local_parse(const char *subnet, struct ebpf_network *out, struct mesh_err *err);
/*
 * Replaces n if it overlaps a route of others and another subnet does not. A subnet in which running tasks have
 * addresses stays. own: the protocol of our routes.
 */
void local_choose(const struct kern_routes *routes, uint8_t own, struct ebpf_network *n);
/* Has another program a route within n? A wider one, such as a VPN's 128.0.0.0/1, does not count. */
bool local_is_taken(const struct kern_routes *routes, uint8_t own, const struct ebpf_network *n);
