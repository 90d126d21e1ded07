/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: UDP that a task sends first, from a port that this node publishes. The host masquerades it to the published
 *       port (dataplane/parts/segments/senders.h). The peer's answers are left to the host too, whose connection tracking knows
 *       the task: for the programs they would be a new client's packets, for any task of the service.
 * Cost: none until a task does that. Then a lookup for each datagram to that port, and to one in 64 of the others.
 */
#pragma once

#include "bpf/maps/shares.h"
#include "bpf/packet/packet.h"

/* For this time after the task's last datagram. Connection tracking forgets an exchange after 30 s. */
#define ANSWERS_S 23

static __always_inline __u64 sent_bit(__be16 port)
{
	return 1ULL << (bpf_ntohs(port) & 63);
}

/* The published port that stands for this port of a task, or NULL. */
static __always_inline __be16 *sender_of(__be32 task, __be16 port)
{
	struct abi_sender_key k = { .prefix = 64, .task = task, .port = port, .v6 = IS_IPV6 };

	return bpf_map_lookup_elem(&senders, &k);
}

/* The entry in "talks" has no task in its key. Its .own has the task's address and port. */
static __always_inline struct abi_flow_key sent_key(__be32 peer, __be16 peer_port, __be16 port)
{
	return (struct abi_flow_key){
		.peer = peer, .tport = port, .pport = peer_port, .proto = IPPROTO_UDP, .v6 = IS_IPV6
	};
}

/* p is a task's datagram that leaves through the host. */
GLOBAL_SUBPROG int note_sent(const struct packet *p)
{
	if (!p)
		return 0;
	struct abi_runtime *rt = runtime_of();
	__be16 *port = sender_of(p->saddr, p->sport);

	if (!port)
		return 0;
	struct abi_flow_key k = sent_key(p->daddr, p->dport, *port);
	struct abi_talk v = { .own = { { p->saddr, p->sport } }, .seen = seen_now() };
	struct abi_talk *t = lru_get(talks, &k);

	if (!(rt->sent_from & sent_bit(k.tport)))
		__sync_fetch_and_or(&rt->sent_from, sent_bit(k.tport));
	if (!t || t->seen != v.seen || t->own.w[0] != p->saddr)
		share_put(talks, TABLE_TALKS, &k, &v, use_of_task(p->saddr));
	return 0;
}

GLOBAL_SUBPROG int was_sent_to(const struct packet *p)
{
	if (!p)
		return false;
	struct abi_flow_key k = sent_key(p->saddr, p->sport, p->dport);
	struct abi_talk *t = lru_get(talks, &k);

	return t && seen_now() - t->seen <= ANSWERS_S && sender_of(t->own.w[0], (__be16)t->own.w[1]);
}

/* Does a packet to a published port answer a task that sent first? */
static __always_inline bool answers_sender(const struct packet *p)
{
	struct abi_runtime *rt = p->proto == IPPROTO_UDP ? runtime_of() : 0;

	return rt && (rt->sent_from & sent_bit(p->dport)) && was_sent_to(p);
}
