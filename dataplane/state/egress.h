/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: divides the source ports of an address of the cluster among the nodes that send from it. A node's range follows
 *       from its index in dp_address.senders, where "" keeps an index free. Pure.
 */
#pragma once

#include <stddef.h>

#define EGRESS_SENDERS_MAX 96

struct egress_ports {
	unsigned first, n;
};

/* n is a power of two that divides first. The ports from 30000 to 32767, which managers give to services, are left out. */
static inline struct egress_ports egress_ports_of(size_t sender)
{
	unsigned i = (unsigned)sender;
	if (i < 8)
		return (struct egress_ports){ 65536 - (i + 1) * 4096, 4096 };
	if (i < 32)
		return (struct egress_ports){ 29696 - (i - 7) * 1024, 1024 };
	return (struct egress_ports){ 5120 - (i - 31) * 64, 64 };
}
