/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: lets the tc programs of other software see our packets on an uplink (docs/internals/filtering.md).
 * Way:  from_uplink tags a packet and says "next". If the others let it pass, our first rule in PREROUTING sends it to
 *       lo. from_lo hands it to the firewall's veth pair, where from_uplink runs again.
 */
#pragma once

#include "bpf/packet/packet.h"
#include "bpf/published/shared_abi.h"

static __always_inline bool is_shared(const ctx_t *ctx)
{
	const struct abi_runtime *rt = runtime_of();

	/* In a hand-over the old programs may not know the way back. */
	if (__builtin_expect(!(rt->firewall & ABI_SHARED_BITS), 1) || config.handover)
		return false;
	return (rt->firewall & ABI_SHARED_BIT(device_of(ctx))) && device_of(ctx) != rt->firewall_ifindex;
}

#ifndef MESH_XDP
enum { TC_INDEX_ANEW = 0x6e00, TC_INDEX_RETURNED };

/* The rule lowers the TTL and sets DF, so the lower half of the tag keeps both. */
enum { TAG_TTL = 0xff, TAG_DF = 0x100 };
#define FRAG_OFF_DF bpf_htons(0x4000)

static __always_inline bool is_on_bridge(const struct __sk_buff *skb)
{
	return runtime_of()->bridges >> (skb->ifindex % 64) & 1;
}

GLOBAL_SUBPROG int to_others(struct __sk_buff *skb)
{
	const struct ipv6hdr *ip6 = data_of(skb) + IP_OFF;
	const struct iphdr *ip = data_of(skb) + IP_OFF;

	if ((const void *)(ip + 1) > end_of(skb))
		return drop(DROP_MALFORMED);
	/* With br_netfilter a bridge has run PREROUTING, and the stack skips it unless the packet comes in anew. */
	if (is_on_bridge(skb) && skb->tc_index != TC_INDEX_ANEW) {
		skb->tc_index = TC_INDEX_ANEW;
		return (int)bpf_redirect(skb->ifindex, BPF_F_INGRESS);
	}

	if (IS_IPV6)
		skb->priority = ABI_SHARED_PRIORITY | ip6->hop_limit;
	else
		skb->priority = ABI_SHARED_PRIORITY | ip->ttl | (ip->frag_off & FRAG_OFF_DF ? TAG_DF : 0);
	/* The host refuses no packet of this type, so connections survive while somebody has flushed our rule. */
	bpf_skb_change_type(skb, PACKET_BROADCAST);
	return CTX_PASS;
}

static __always_inline bool is_from_others(const struct __sk_buff *skb)
{
	return __builtin_expect((skb->priority & 0xffff0000) == ABI_SHARED_PRIORITY, 0);
}

/* The rule has not told CHECKSUM_COMPLETE of its changes either. 0 or -1. */
static __always_inline int restore_header(struct __sk_buff *skb)
{
	struct ipv6hdr *ip6 = data_of(skb) + IP_OFF;
	struct iphdr *ip = data_of(skb) + IP_OFF;
	const __u32 tag = skb->priority;

	if ((void *)(ip + 1) > end_of(skb))
		return -1;
	if (skb->protocol == bpf_htons(ETH_P_IPV6)) {
		ip6->hop_limit = tag & TAG_TTL;
		return 0;
	}

	__u64 before = (__u64)ip->frag_off + bpf_htons((__u16)(ip->ttl << 8));

	ip->ttl = tag & TAG_TTL;
	if (!(tag & TAG_DF))
		ip->frag_off &= (__u16)~FRAG_OFF_DF;
	__u64 after = (__u64)ip->frag_off + bpf_htons((__u16)(ip->ttl << 8));

	ip->check = (__u16)~fold16((__u64)difference(before, after) + (__u16)~ip->check);
	return 0;
}

/* At lo's egress. */
GLOBAL_SUBPROG int from_others(struct __sk_buff *skb)
{
	/* The addresses that wire_pair() gives the two ends. */
	const union {
		struct ethhdr eth;
		__be32 words[3];
	} head = { .eth = { { 0x02, 0x48, [5] = 0xff }, { 0x02, 0x48, [5] = 0xfe }, (__be16)skb->protocol } };

	if (restore_header(skb) || bpf_skb_store_bytes(skb, 0, &head, ETH_HLEN, 0))
		return drop(DROP_MALFORMED);
	/* The receiving device subtracts the Ethernet header from CHECKSUM_COMPLETE. */
	bpf_csum_update(skb, fold16((__u64)head.words[0] + head.words[1] + head.words[2] + head.eth.h_proto));
	skb->tc_index = TC_INDEX_RETURNED;
	return (int)bpf_redirect(runtime_of()->firewall_ifindex, BPF_F_INGRESS);
}
#endif
