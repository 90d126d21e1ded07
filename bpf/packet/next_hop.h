/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: tells from a frame's MAC address which task it is for. */
#pragma once

#include "bpf/packet/packet.h"

/* A task's MAC address is 02:42 and its IP address. 0: this is no such address. */
#define TASK_MAC bpf_htons(0x0242)
static __always_inline __be32 address_of_mac(const __u8 *mac)
{
	const half_mac *m = (const void *)mac;
	union {
		__u16 half[2];
		__be32 ip;
	} u = { .half = { m[1], m[2] } };

	return m[0] == TASK_MAC ? u.ip : 0;
}

static __always_inline void mac_of_address(__be32 ip, __u8 *mac)
{
	half_mac m[3] = { TASK_MAC };

	__builtin_memcpy(m + 1, &ip, sizeof(ip));
	copy_mac(mac, m);
}

static __always_inline bool in_subnet(const struct abi_iface *i, __be32 a)
{
	return (a & i->mask.w[3]) == i->net.w[3];
}

/* Is it the MAC address of a task on the network of i? */
static __always_inline bool names_task(const __u8 *dmac, const struct abi_iface *i)
{
	return !same_mac(dmac, i->host_mac) && in_subnet(i, address_of_mac(dmac));
}
