/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: adds and deletes the entries of "flows", and counts them for their service. Only a SYN is ever refused: the table is
 *       larger than its limit, so a handshake that has begun finds room.
 */
#pragma once

#include "bpf/balance/lb.h"

/* The word of an entry that has its flags. */
union flow_word {
	struct {
		__u8 state, flags;
		__u16 tick;
	};
	__u32 word;
};
static_assert(offsetof(struct abi_flow, state) % 4 == 0 &&
                      offsetof(struct abi_flow, flags) == offsetof(struct abi_flow, state) + 1,
              "state and flags begin a word");

static __always_inline struct abi_flow *flows_get(const struct abi_flow_key *k)
{
	return main_lookup(&flows_ref, k);
}

/* May the service begin a handshake? The reserves shrink with the room that is left, so they never fill the table. */
static __always_inline bool has_room(const struct abi_use *use)
{
	const struct abi_runtime *rt = runtime_of();
	__s64 used = rt->flows_used, reserves = (__s64)use->flows * ABI_RESERVE_PART;

	return used < rt->flows_limit || (reserves < rt->flows_limit && reserves < rt->flows_size - used);
}

/* May it have another entry that its task has not confirmed? Such packets may be forged. */
static __always_inline bool takes_unanswered(const struct abi_use *use)
{
	return (__s64)use->unanswered * ABI_RESERVE_PART < runtime_of()->flows_limit;
}

static __always_inline void flows_count(struct abi_use *use, union flow_word w, int n)
{
	__sync_fetch_and_add(&runtime_of()->flows_used, n);
	if (!(w.tick & ABI_CLOSED))
		__sync_fetch_and_add(&use->flows, n);
	if (w.flags & FLOW_UNANSWERED)
		__sync_fetch_and_add(&use->unanswered, n);
}

static __always_inline bool flows_add(const struct abi_flow_key *k, const struct abi_flow *f, struct abi_use *use)
{
	void *map = bpf_map_lookup_elem(&flows_ref, CONSTANT_KEY(ABI_REF_NOW));

	/* Before Linux 6.4 the result has only 32 bits. */
	if (!map || (int)bpf_map_update_elem(map, k, f, BPF_NOEXIST))
		return false;
	flows_count(use, (union flow_word){ .flags = f->flags }, 1);
	lru_count(CONSTANT_KEY(TABLE_FLOWS));
	return true;
}

static __always_inline void flows_delete(const struct abi_flow_key *k, const struct abi_flow *f, struct abi_use *use)
{
	union flow_word w = { .flags = f->flags, .tick = f->tick };

	if (main_delete(&flows_ref, k))
		flows_count(use, w, -1);
}

/* A closed entry counts no longer against its service's reserve. Both ends may close it at once. See bpf/maps/closed.h. */
static __always_inline void close_flow(const struct abi_flow_key *k, struct abi_flow *f)
{
	const union flow_word closed_bit = { .tick = ABI_CLOSED };
	__u16 mark = f->tick, due = 0;

	if (!mark && !(__sync_fetch_and_or((__u32 *)&f->state, closed_bit.word) & closed_bit.word))
		__sync_fetch_and_add(&use_of(f->backend, k->task)->flows, -1);
	union abi_closed *place = place_in_ring(RING_FLOWS, &mark, &due);

	if (!place)
		return;
	f->tick = mark;
	const struct abi_flow *old = flows_get(&place->flow);

	if (old && old->tick == due && old->state != FLOW_OPEN)
		flows_delete(&place->flow, old, use_of(old->backend, place->flow.task));
	place->flow = *k;
}

/* A new connection has completed its handshake in the entry of a closed one. */
static __always_inline void reopen_flow(const struct abi_flow_key *k, struct abi_flow *f)
{
	const union flow_word mark = { .tick = 0xffff };

	if (__sync_fetch_and_and((__u32 *)&f->state, ~mark.word) & mark.word)
		__sync_fetch_and_add(&use_of(f->backend, k->task)->flows, 1);
}
