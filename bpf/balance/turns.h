/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: gives a caller's sockets to the backends of a service in turn. Each caller counts for each port and protocol, so
 *       neither its neighbours nor its other connections make it skip a backend.
 */
#pragma once

#include "bpf/balance/lb.h"

#define TURNS_SKIPPED_MAX 8 /* of ejected backends in a row; then the hash decides */

struct pick {
	__u32 backend; /* 0: none serves */
	__u32 avoided; /* an ejected one */
};

/* caller: a hash of all that shares a count. A caller that is new begins anywhere in the order. */
GLOBAL_SUBPROG __u32 next_in_turn(const struct abi_service *s, __u64 caller)
{
	if (!s)
		return 0;
	__u64 turns = *(volatile const __u64 *)&s->turns;
	__u32 length = turns >> ABI_TURNS_SHIFT, at = caller >> (64 - ABI_TURN_BITS);
	__u32 *count = length ? bpf_map_lookup_elem(&turn_counts, &at) : 0;

	if (!count)
		return slot_of(*(volatile const __u64 *)&s->cur, bpf_get_prandom_u32());
	return slot_of(turns, (__sync_fetch_and_add(count, 1) + (__u16)(caller >> 32)) % length);
}

static __always_inline struct pick pick_for_socket(struct bpf_sock_addr *ctx, struct abi_service *s, bool v4)
{
	__u64 netns = bpf_get_netns_cookie(ctx);
	__u64 way = (__u64)ctx->user_port << 16 | ctx->protocol << 1 | v4;
	__u64 caller = (netns * 0xff51afd7ed558ccdULL ^ s->key ^ way) * 0x9e3779b97f4a7c15ULL;
	__be16 port = ejecting_port(s, (__u8)ctx->protocol, (__be16)ctx->user_port);
	bool affine = s->flags & SERVICE_AFFINITY;
	__u32 own = affine ? affine_for_task(s, netns) : next_in_turn(s, caller);

	if (!port || !is_ejected(own, port))
		return (struct pick){ own };
	for (int n = 0; !affine && n < TURNS_SKIPPED_MAX; n++) {
		__u32 next = next_in_turn(s, caller);

		if (!is_ejected(next, port))
			return (struct pick){ next, true };
	}

	__u32 other = slot_of_another(s, affine ? (__u32)(caller >> 32) : bpf_get_prandom_u32(), 0, port);
	if (affine)
		affine_move(s, netns | AFFINITY_NETNS, other);
	return other ? (struct pick){ other, true } : (struct pick){ own };
}
