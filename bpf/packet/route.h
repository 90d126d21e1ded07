/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  sends a translated answer to its client by the kernel's routes, rules and neighbours.
 * Stack: what needs more than a link and a next hop goes in by lo, and the stack forwards it: packets that exceed the
 *        route's MTU, routes with an encapsulation, IPsec. bpf/programs/from_lo.h takes the stack's ICMP errors to the task.
 */
#pragma once

#include "bpf/maps/names6.h"
#include "bpf/packet/tc.h"

/* The mark keeps the packet out of conntrack, which has not seen the client's side (dataplane/nftables/nft.h). */
static __always_inline int to_stack(struct __sk_buff *skb)
{
	if (set_macs(skb, zero_mac, zero_mac))
		return drop(DROP_MALFORMED);
	skb->mark = ABI_STACK_MARK;
	trace_out(skb, VERDICT_PASS, config.lo_ifindex);
	return bpf_redirect(config.lo_ifindex, BPF_F_INGRESS);
}

/*
 * Writes the packet's ports and length into fib; of a GSO packet the length of a segment. l4: offset of the header of
 * fib->l4_protocol, 0 for a fragment.
 */
static __always_inline void describe(const struct __sk_buff *skb, struct bpf_fib_lookup *fib, __u32 l4)
{
	const __u8 *head = data_of(skb) + l4, *end = end_of(skb);
	const struct udphdr *udp = (const void *)head;
	bool tcp = fib->l4_protocol == IPPROTO_TCP;
	__u32 len = skb->len;

	if (l4 && (tcp || fib->l4_protocol == IPPROTO_UDP) && head + sizeof(*udp) <= end) {
		fib->sport = udp->source;
		fib->dport = udp->dest;
	}
	if (skb->gso_size)
		len = skb->gso_size + l4 + (tcp && head + 13 <= end ? (head[12] >> 4) * 4 : sizeof(*udp));
	len -= ETH_HLEN;
	fib->tot_len = len < 0xffff ? len : 0xffff;
}

static __always_inline int to_route(struct __sk_buff *skb, struct bpf_fib_lookup *fib, const struct abi_runtime *rt)
{
	long found = bpf_fib_lookup(skb, fib, sizeof(*fib), 0);
	struct bpf_redir_neigh nh;

	/* The client is on this host, or there is no route, which the stack reports. */
	if (found == BPF_FIB_LKUP_RET_NOT_FWDED)
		return to_host(skb);
	if (rt->ipsec)
		return to_stack(skb);
	switch (found) {
	case BPF_FIB_LKUP_RET_SUCCESS:
		if (set_macs(skb, fib->dmac, fib->smac))
			return drop(DROP_MALFORMED);
		trace_out(skb, VERDICT_OUT, fib->ifindex);
		return bpf_redirect(fib->ifindex, 0);
	case BPF_FIB_LKUP_RET_NO_NEIGH:
		/* The lookup has set the next hop's family: an IPv4 route may have an IPv6 gateway. */
		nh.nh_family = fib->family;
		__builtin_memcpy(nh.ipv6_nh, fib->ipv6_dst, sizeof(nh.ipv6_nh));
		trace_out(skb, VERDICT_OUT, fib->ifindex);
		return bpf_redirect_neigh(fib->ifindex, &nh, sizeof(nh), 0);
	case BPF_FIB_LKUP_RET_BLACKHOLE:
	case BPF_FIB_LKUP_RET_UNREACHABLE:
	case BPF_FIB_LKUP_RET_PROHIBIT:
		return drop(DROP_NO_ROUTE);
	}
	return to_stack(skb);
}

#ifndef MESH_IPV6
/* The route is that of a program of this host which answers from the same address and port. */
GLOBAL_SUBPROG int to_client(struct __sk_buff *skb, __be32 saddr, __be32 daddr)
{
	struct bpf_fib_lookup fib = {
		.family = AF_INET,
		.ipv4_src = saddr,
		.ipv4_dst = daddr,
		.ifindex = config.lo_ifindex,
	};
	struct abi_runtime *rt = runtime_of();
	struct iphdr *ip = data_of(skb) + IP_OFF;

	if (is_loopback(daddr))
		return to_host(skb);
	if ((void *)(ip + 1) > end_of(skb))
		return drop(DROP_MALFORMED);
	bool fragment = ip->frag_off & bpf_htons(0x3fff);
	fib.tos = ip->tos;
	fib.l4_protocol = ip->protocol;
	describe(skb, &fib, fragment ? 0 : IP_OFF + ip->ihl * 4);
	/* A short last fragment takes the way of the full ones before it, or it would overtake them. */
	if (fragment && fib.tot_len < rt->tunnel_mtu)
		fib.tot_len = rt->tunnel_mtu;
	return to_route(skb, &fib, rt);
}
#else
/*
 * The VXLAN device is named as the one that the packet came in by: the kernel looks up no route for a device that does
 * not forward, and on the others that is the machine's own business.
 */
GLOBAL_SUBPROG int to_client6(struct __sk_buff *skb, const struct in6_addr *src, const struct in6_addr *dst)
{
	if (!src || !dst)
		return TC_ACT_SHOT;
	struct bpf_fib_lookup fib = { .family = AF_INET6, .ifindex = config.vxlan_ifindex };
	struct abi_runtime *rt = runtime_of();
	struct ipv6hdr *ip = data_of(skb) + IP_OFF;

	if (is_loopback6(dst))
		return to_host(skb);
	if ((void *)(ip + 1) > end_of(skb))
		return drop(DROP_MALFORMED);
	__builtin_memcpy(fib.ipv6_src, src, 16);
	__builtin_memcpy(fib.ipv6_dst, dst, 16);
	fib.l4_protocol = ip->nexthdr;
	describe(skb, &fib, IP_OFF + sizeof(*ip));
	return to_route(skb, &fib, rt);
}
#endif
