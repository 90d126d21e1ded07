/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   makes the kernel check stale neighbours. The stack does that when it sends to one; a program that takes the MAC
 *         from bpf_fib_lookup() does not, and would use an old one for ever.
 * Thread: one at a time. Calls block for some round trips to the kernel. A failure is mended by the next call.
 */
#pragma once

#include "dataplane/netlink/kern.h"

struct stale_watch {
	struct ip_addrs gateways; /* the caller frees it */
	size_t turn;
};
/* Reads the gateways of the main table's routes. */
void stale_find_gateways(struct stale_watch *w, struct kern *k);
/* For every second. Of the stale neighbours on these links, it has all gateways checked, and a few others in turn. */
void stale_confirm(struct stale_watch *w, const int *ifindex, size_t n);
