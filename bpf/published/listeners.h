/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: at the ingress node, an answer counts as use of its UDP flow. So a client that only listens keeps its task when the
 *       service's tasks change. For tc and XDP alike.
 */
#pragma once

#include "bpf/published/dial.h"

#ifdef MESH_IPV6
#define ANSWER_PORTS_OFF (IP_OFF + sizeof(struct ipv6hdr))
#else
#define ANSWER_PORTS_OFF (IP_OFF + sizeof(struct iphdr))
#endif

/* Fills p with what the client of the answer in the frame would send. False: the answer has no ports right after its IP header. */
static __always_inline bool parse_reversed(ctx_t *ctx, struct packet *p)
{
#ifdef MESH_IPV6
	const struct ipv6hdr *ip = data_of(ctx) + IP_OFF;
#else
	const struct iphdr *ip = data_of(ctx) + IP_OFF;
#endif
	const __be16 *ports = (const void *)(ip + 1);

	if ((void *)(ports + 2) > end_of(ctx))
		return false;
	p->proto = IPPROTO_UDP;
	p->sport = ports[1];
	p->dport = ports[0];
#ifdef MESH_IPV6
	if (ip->nexthdr != IPPROTO_UDP)
		return false;
	p->src = ip->daddr;
	p->dst = ip->saddr;
	p->saddr = name_of6(runtime_of(), &p->src);
	p->daddr = name_of6(runtime_of(), &p->dst);
	return true;
#else
	p->saddr = ip->daddr;
	p->daddr = ip->saddr;
	return ip->ihl == 5 && !(ip->frag_off & bpf_htons(0x1fff));
#endif
}

/* Stores or renews the flow's backend, as a datagram of its client would. */
GLOBAL_SUBPROG int renew_choice(ctx_t *ctx)
{
	struct packet p = {};

	if (!parse_reversed(ctx, &p))
		return 0;
	struct abi_service *s = service_of(port_dialled(&p).service);

	s = s ? tables_for(s, &p) : 0;
	if (!s || !s->prev || (s->flags & SERVICE_AFFINITY))
		return 0;
	__u32 hash = flow_hash(&p, s->flags);
	__u32 prev = slot_of(s->prev, flow_hash_prev(&p, s->flags, hash));
	struct choice c = { .backend = slot_of(s->cur, hash) };

	if (!prev || prev == c.backend)
		return 0;
	note_hash(hash);
	choose_changing(s, &p, &c, prev & ~SLOT_LOOKUP);
	c.event = 0;
	take_choice(s, &p, &c);
	return 0;
}

/* May the service that has sent the answer in the frame have a previous table? */
GLOBAL_SUBPROG int may_have_changed(ctx_t *ctx)
{
	const __be16 *source = data_of(ctx) + ANSWER_PORTS_OFF;

	if ((void *)(source + 1) > end_of(ctx))
		return 0;
	struct abi_published port = port_of(IPPROTO_UDP, *source);
	const struct abi_service *s = service_of(port.service);

	return (port.flags & PORT_BOUND) || (s && (s->prev || (s->flags & SERVICE_SPLIT)));
}

/* The frame is a UDP answer from a published port, as its client gets it. */
static __always_inline void note_listener(ctx_t *ctx)
{
	if (may_have_changed(ctx))
		renew_choice(ctx);
}
