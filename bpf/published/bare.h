/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  uplinks whose packets have no Ethernet header: tun devices, WireGuard, PPP. A packet that may be for a published
 *        port gets one, so that the rest of the program is the same for all links.
 * Leave: the kernel removes the header again, whether the packet goes on to the stack or out of such a link.
 */
#pragma once

#include "bpf/published/dial.h"

static __always_inline bool is_bare(const struct __sk_buff *skb)
{
	struct abi_runtime *rt = runtime_of();
	__u32 ifindex = skb->ifindex;

	return __builtin_expect(rt->bare & ABI_BARE_BIT(ifindex), 0) && bpf_map_lookup_elem(&bare_links, &ifindex);
}

/* As long as the shortest IP header. */
union bare_head {
	struct iphdr ip;
	__u8 b[sizeof(struct iphdr)];
	__u32 w[sizeof(struct iphdr) / 4];
};

/* False for the host's own traffic and for tunnelled packets, which the VXLAN device takes. */
static __always_inline bool may_be_published(struct __sk_buff *skb, const union bare_head *h)
{
	bool six = h->ip.version == 6;
	__u8 proto = six ? h->b[offsetof(struct ipv6hdr, nexthdr)] : h->ip.protocol;
	__u32 l4 = six ? sizeof(struct ipv6hdr) : h->ip.ihl * 4;
	__be16 port;

	if (!six && (h->ip.frag_off & bpf_htons(0x1fff)))
		return true;
	if (proto != IPPROTO_TCP && proto != IPPROTO_UDP && proto != IPPROTO_SCTP)
		return six || proto == IPPROTO_ICMP;
	if (bpf_skb_load_bytes(skb, l4 + offsetof(struct udphdr, dest), &port, sizeof(port)))
		return false;
	struct abi_published entry = port_of(proto, port);
	return is_published(entry) || (entry.flags & PORT_BOUND);
}

/* True: the packet has an Ethernet header. False: it is unchanged, and for the stack. */
SUBPROG bool add_ethernet(struct __sk_buff *skb)
{
	__be16 protocol = protocol_of(skb);
	union bare_head net, first;

	if (protocol != bpf_htons(ETH_P_IP) && protocol != bpf_htons(ETH_P_IPV6))
		return false;
	pull(skb, IP_OFF + sizeof(net));
	if (bpf_skb_load_bytes_relative(skb, 0, &net, sizeof(net), BPF_HDR_START_NET) ||
	    bpf_skb_load_bytes(skb, 0, &first, sizeof(first)) ||
	    net.ip.version != (protocol == bpf_htons(ETH_P_IP) ? 4 : 6))
		return false;
	/* In a hand-over the newer program has added the header already. */
	if (!(first.w[0] | first.w[1] | first.w[2]))
		return true;
	/* GRE and InfiniBand have a header of another length there. */
	for (__u32 i = 0; i < sizeof(net) / 4; i++)
		if (first.w[i] != net.w[i])
			return false;
	if (!may_be_published(skb, &net) || bpf_skb_change_head(skb, ETH_HLEN, 0))
		return false;
	return !bpf_skb_store_bytes(skb, offsetof(struct ethhdr, h_proto), &protocol, sizeof(protocol), 0);
}
