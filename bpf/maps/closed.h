/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: keeps closed connections from filling a table. Their keys go into a ring, and the entry whose key is overwritten
 *       there is deleted. Deleting it at once would lose the last packets, and free memory that another CPU still reads.
 * Mark: an entry is marked with the half round of the ring in which its key went in; 0: the connection is open. A packet
 *       in a later half puts the key in again.
 */
#pragma once

#include "bpf/packet/packet.h"

static __always_inline bool closes(const struct packet *p)
{
	return p->tcp & (TCP_FIN | TCP_RST);
}

static __always_inline __u16 mark_at(__u64 count)
{
	return (__u16)(count / (config.closed_max / 2)) | ABI_CLOSED;
}

/*
 * Sets *mark, and returns the place for the entry's key; NULL: it is in this half of the ring already. The entry of the
 * key that is in the place is to be deleted if it has the mark *due.
 */
static __always_inline union abi_closed *place_in_ring(enum abi_ring ring, __u16 *mark, __u16 *due)
{
	__u32 i = ring;
	__u64 *count = bpf_map_lookup_elem(&closed_counts, &i);

	if (!count || *mark == mark_at(*count))
		return 0;
	__u64 n = __sync_fetch_and_add(count, 1);

	*mark = mark_at(n);
	*due = (__u16)(mark_at(n) - 2) | ABI_CLOSED;
	i = ring * ABI_RING_KEYS + (__u32)(n % config.closed_max);
	return bpf_map_lookup_elem(&closed, &i);
}

/* The entry of the answers goes with f. */
static __always_inline void close_vip_flow(const struct abi_flow_key *k, struct abi_flow *f)
{
	__u16 due = 0;
	union abi_closed *place = place_in_ring(RING_VIP_FLOWS, &f->tick, &due);

	if (!place)
		return;
	const struct abi_flow *old = lru_get(vip_flows, place);

	if (old && old->tick == due) {
		__be32 backend = old->dst;
		lru_del(vip_flows, TABLE_VIP_FLOWS, place);
		place->flow.peer = backend;
		lru_del(vip_flows, TABLE_VIP_FLOWS, place);
	}
	place->flow = *k;
}

static __always_inline void close_choice(const struct abi_choice_key *k, struct abi_choice *c)
{
	__u16 due = 0;
	union abi_closed *place = place_in_ring(RING_CHOICES, &c->closed, &due);

	if (!place)
		return;
	const struct abi_choice *old = lru_get(choices, place);

	if (old && old->closed == due)
		lru_del(choices, TABLE_CHOICES, place);
	place->choice = *k;
}
