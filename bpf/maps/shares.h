/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: keeps one service from evicting the entries of others. In each period of time, a service may put its share of new
 *       entries into an LRU table. The rest goes to the table's overflow (docs/internals/bpf-tables.md).
 */
#pragma once

#include "bpf/maps/maps.h"

#define MADE_BITS 24

/* A period has 2 to the power of this ns: 4 s for handshakes, 18 min for connections, 137 s for the rest. */
static __always_inline __u32 period_bits(enum abi_table table)
{
	if (table == TABLE_SYNS || table == TABLE_SYN_CHOICES)
		return 32;
	return table == TABLE_CHOICES || table == TABLE_VIP_FLOWS ? 40 : 37;
}

/* Counts an entry against the share. False: the share is used up. */
static __always_inline bool take_share(struct abi_use *use, enum abi_table table)
{
	__u32 share = runtime_of()->shares[table];

	if (!share)
		return true;
	__u32 begin = (__u32)(bpf_ktime_get_coarse_ns() >> period_bits(table)) << MADE_BITS;
	__u32 made = use->made[table] - begin;

	if (made >> MADE_BITS)
		use->made[table] = begin + 1;
	else if (made < share)
		__sync_fetch_and_add(&use->made[table], 1);
	else
		return false;
	return true;
}

static __always_inline struct abi_use *use_of_task(__be32 task)
{
	return &runtime_of()->task_use[bpf_ntohl(task) % ABI_TASK_USES];
}

/* As lru_put(), for the service that has this use. An entry that the table has already stays there. */
#define share_put(name, table, key, value, use)                                                                        \
	(take_share(use, table) || main_lookup(&name##_ref, key)                                                       \
	         ? lru_put(name, table, key, value)                                                                    \
	         : lru_update(&name##_ref, CONSTANT_KEY(ABI_REF_OVERFLOW), CONSTANT_KEY(ABI_OVERFLOW(table)), key,     \
	                      value))

/* The same in NAME or in udp_NAME. */
#define proto_put(name, id, udp, key, value, use)                                                                      \
	((udp) ? share_put(udp_##name, TABLE_UDP_##id, key, value, use) : share_put(name, TABLE_##id, key, value, use))
