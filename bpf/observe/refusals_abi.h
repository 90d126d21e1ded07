/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the format of the map "refusals", which the programs fill and the daemon empties. The map is pinned, so a change
 *       needs a new ABI_LAYOUT. A hand-over does not copy it.
 * Keys: an entry without addresses counts what had no room, of one pair of services and one reason. The entry whose key
 *       is all zero does the same for the node.
 */
#pragma once

#include "bpf/abi.h"

#define ABI_REFUSALS_MAX 4096
#define ABI_REFUSALS_NODE_MAX 2048 /* entries with addresses */
#define ABI_REFUSALS_PAIR_MAX 32   /* the same of one pair */

struct abi_refusal_key {
	__u64 from_service, to_service; /* as abi_service.key; 0: none */
	struct abi_addr from, to;
	__be16 port; /* of the called end */
	__u8 proto;
	__u8 reason; /* enum abi_drop */
	__u8 client; /* 1: it came through a published port */
	__u8 pad[3];
};
struct abi_refusal {
	__u64 packets;
	__u64 first_ns, last_ns; /* CLOCK_MONOTONIC */
	__u64 entries;           /* without addresses: the entries that were made for this pair, or on the node */
};
static_assert(sizeof(struct abi_refusal_key) == 56 && sizeof(struct abi_refusal) == 32, "the map's format");
