/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: lets the machine's firewall decide about clients of published ports (docs/internals/filtering.md). The
 *       first packet of a flow is left to the stack, which forwards it through the rules to a veth pair of ours.
 *       from_uplink runs at the pair's other end, and notes the flow in "admitted".
 * TCP:  a packet in the middle of an unknown flow has the flags of a SYN on that way, so the rules answer whether its
 *       client may connect. Its own flags travel in tc_index. A tc filter of other software that accepts the packet
 *       overwrites that; then the acknowledgement number tells such a packet from a SYN.
 */
#pragma once

#include "bpf/balance/lb.h"
#include "bpf/published/shared.h"

#define TC_INDEX_TAG 0x6d00
#define TCP_FLAGS_OFF 13

static __always_inline bool has_firewall(void)
{
	return (runtime_of()->firewall & (IS_IPV6 ? FIREWALL_IPV6 : FIREWALL_IPV4));
}

static __always_inline bool is_admitted(const struct packet *p, const struct abi_choice_key *k)
{
	struct abi_admitted *a;

	if (is_sctp(p)) /* no other chunk can pose as an INIT, and none begins an association */
		return !is_new(p);
	if (p->proto == IPPROTO_TCP)
		return !is_new(p) && lru_get(admitted, k);
	a = lru_get(admitted, k);
	return a && bpf_ktime_get_coarse_ns() - a->since_ns < ABI_UDP_ADMITTED_NS;
}

#ifndef MESH_XDP
/* 0 or -1. */
static __always_inline int set_tcp_flags(struct __sk_buff *skb, struct packet *p, __u8 flags)
{
	__u8 *at = data_of(skb) + L4_OFF(p) + TCP_FLAGS_OFF, old = p->tcp;

	if (flags == old)
		return 0;
	if ((void *)(at + 1) > end_of(skb))
		return -1;
	p->tcp = *at = flags;
	return (int)bpf_l4_csum_replace(skb, L4_OFF(p) + offsetof(struct tcphdr, check), bpf_htons(old),
	                                bpf_htons(flags), 2);
}

static __always_inline bool is_tagged(const struct __sk_buff *skb)
{
	return (skb->tc_index & 0xff00) == TC_INDEX_TAG;
}

static __always_inline __be32 ack_number(struct __sk_buff *skb, const struct packet *p)
{
	const struct tcphdr *tcp = data_of(skb) + L4_OFF(p);

	return p->proto != IPPROTO_TCP || (void *)(tcp + 1) > end_of(skb) ? 0 : tcp->ack_seq;
}

/* The acknowledgement number of a SYN has no meaning, and few clients set it. 0 or -errno. */
static __always_inline int clear_ack_number(struct __sk_buff *skb, const struct packet *p)
{
	struct tcphdr *tcp = data_of(skb) + L4_OFF(p);

	if (p->proto != IPPROTO_TCP || (void *)(tcp + 1) > end_of(skb) || !tcp->ack_seq)
		return 0;
	__be32 old = tcp->ack_seq;

	tcp->ack_seq = 0;
	return (int)bpf_l4_csum_replace(skb, L4_OFF(p) + offsetof(struct tcphdr, check), old, 0, sizeof(old));
}

static __always_inline int to_firewall(struct __sk_buff *skb, struct packet *p, __be16 port)
{
	if (!is_tagged(skb)) {
		skb->tc_index = TC_INDEX_TAG | p->tcp;
		if (is_new(p) ? clear_ack_number(skb, p) : set_tcp_flags(skb, p, TCP_SYN))
			return drop(DROP_NAT);
		event(FIREWALL);
		/* With br_netfilter a bridge has run PREROUTING, and the stack skips it unless the packet comes in anew. */
		if (is_on_bridge(skb))
			return (int)bpf_redirect(skb->ifindex, BPF_F_INGRESS);
	}
	skb->priority = ABI_FIREWALL_PRIORITY | bpf_ntohs(port);
	return CTX_PASS;
}

static __always_inline int from_firewall(struct __sk_buff *skb, struct packet *p, const struct abi_choice_key *k)
{
	struct abi_admitted a = { .since_ns = bpf_ktime_get_coarse_ns() };

	if (skb->tc_index == TC_INDEX_RETURNED) /* it has passed other tc programs, not the rules */
		return DIALLED;
	if (p->proto == IPPROTO_TCP && is_tagged(skb) && set_tcp_flags(skb, p, (__u8)skb->tc_index))
		return drop(DROP_NAT);
	if (!is_tagged(skb) && ack_number(skb, p) && set_tcp_flags(skb, p, TCP_ACK))
		return drop(DROP_NAT);
	skb->tc_index = 0;
	skb->mark = 0;
	(void)lru_put(admitted, TABLE_ADMITTED, k, &a); /* without an entry the next packet asks again */
	return DIALLED;
}
#endif

/*
 * Returns DIALLED or a verdict. port: the one that FORWARD is to see, 0 for the packet's own. XDP leaves first
 * packets to the tc program.
 */
TC_GLOBAL_SUBPROG int ask_firewall(ctx_t *ctx, struct packet *p, __be16 port)
{
	if (!p)
		return CTX_DROP;
	struct abi_choice_key k = choice_key(p);
#ifdef MESH_XDP
	(void)port;
	return is_admitted(p, &k) && !is_shared(ctx) ? DIALLED : CTX_PASS;
#else
	struct abi_runtime *rt = runtime_of();

	if (ctx->ifindex == rt->firewall_ifindex)
		return from_firewall(ctx, p, &k);
	/* A tagged packet is on its way already, and has other flags than its own. */
	if (is_tagged(ctx) || !is_admitted(p, &k))
		return to_firewall(ctx, p, port);
	if (!is_shared(ctx))
		return DIALLED;
	/* Conntrack puts fragments together on the way through the firewall. */
	return p->first ? to_firewall(ctx, p, port) : to_others(ctx);
#endif
}
