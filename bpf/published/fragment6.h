/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: fragments of published ports' packets over IPv6. Later ones follow the first one, as in bpf/published/fragment.h.
 */
#pragma once

#include "bpf/published/dial.h"
#include "bpf/tunnel/encap.h"
#include "bpf/packet/extension6.h"

/* Where the first fragment went, and its headers as they left. */
struct fragment6 {
	struct in6_addr src, dst;
	__u32 ifindex; /* of a task here; 0 like node: out to a client */
	__be32 node;
	__u8 dmac[ETH_ALEN] MAC, smac[ETH_ALEN] MAC;
	__u8 hops;
	__u8 secret; /* encrypted on its way to the node */
	__u8 pad[2];
};
LRU_MAP(fragments6, struct abi_fragment_key, struct fragment6, 4096);

static __always_inline struct abi_fragment_key fragment_key(const struct packet *p)
{
	struct abi_runtime *rt = runtime_of();

	return (struct abi_fragment_key){ .saddr = name_of6(rt, &p->src),
		                          .daddr = name_of6(rt, &p->dst),
		                          .ifindex = p->in,
		                          .id = p->id,
		                          .proto = p->proto };
}

/* p: as it came in; skb: as it leaves. */
GLOBAL_SUBPROG int note_first(struct __sk_buff *skb, const struct packet *p, __u32 ifindex, __be32 node, bool secret)
{
	if (!p)
		return 0;
	struct abi_fragment_key k = fragment_key(p);
	struct ethhdr *eth = data_of(skb);
	struct ipv6hdr *ip = data_of(skb) + IP_OFF;

	if ((void *)(ip + 1) > end_of(skb))
		return -1;
	struct fragment6 f = { .src = ip->saddr, .dst = ip->daddr, .ifindex = ifindex, .node = node };
	f.secret = secret;
	f.hops = p->ttl - ip->hop_limit;
	copy_mac(f.dmac, eth->h_dest);
	copy_mac(f.smac, eth->h_source);
	return (int)bpf_map_update_elem(&fragments6, &k, &f, BPF_ANY);
}
