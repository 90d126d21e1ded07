/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the circle of nodes along which both drivers search for a connection's task after an address has moved. It has
 *       the nodes with tasks of the service, in the order of their addresses. A packet goes round once at most, so a
 *       flood of stray packets brings no node more of them than the address's holder gets. Pure.
 */
#pragma once

#include "dataplane/drivers/ebpf/ebpf.h"

/* Where node self passes a packet. b: the tasks on nodes that are not lost, in any order. */
struct ebpf_search search_from(const struct ip_addr *self, const struct ebpf_backend *b, size_t n);
