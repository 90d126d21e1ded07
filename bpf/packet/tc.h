/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    rewrites packets and sends them from tc programs.
 * Offload: packets may be GSO packets and have CHECKSUM_PARTIAL: the kernel's helpers then correct the transport
 *          checksum. The IP header's checksum is computed here.
 */
#pragma once

#include "bpf/packet/packet.h"

static const __u8 zero_mac[ETH_ALEN] MAC = {};

/* Does a tagged frame belong to a VLAN? VLAN 0 is only a priority (IEEE 802.1Q): its tag is removed. */
static __always_inline bool is_of_vlan(struct __sk_buff *skb)
{
	return (skb->vlan_tci & 0x0fff) || bpf_skb_vlan_pop(skb);
}

static __always_inline bool is_icmp(struct __sk_buff *skb)
{
	struct iphdr *ip;

	if (skb->protocol != bpf_htons(ETH_P_IP))
		return false;
	pull(skb, IP_OFF + sizeof(*ip));
	ip = data_of(skb) + IP_OFF;
	return (void *)(ip + 1) <= end_of(skb) && ip->protocol == IPPROTO_ICMP;
}

/* In a hand-over, ICMP and IPv6 change over last: their flows are not looked for in two places. */
static __always_inline bool keeps_to_before(struct __sk_buff *skb)
{
	return skb->protocol == bpf_htons(ETH_P_IPV6) || is_icmp(skb);
}

/* The 16 bits at offset off; -1: the packet is too short. */
static __always_inline int half_at(const struct __sk_buff *skb, __u32 off)
{
	const __u16 *half = data_of(skb) + off;

	return (const void *)(half + 1) <= end_of(skb) ? *half : -1;
}

/*
 * Corrects the transport checksum at off with the kernel's helper; a difference of 0 is none. The helper adds addrs to an
 * unfinished checksum, and subtracts it from a finished one. An unfinished one does not cover the ports. 0 or -1.
 */
static __always_inline int sum_by_helper(struct __sk_buff *skb, __u32 off, __u32 addrs, __u32 ports, __u64 flags)
{
	if (addrs) {
		__u16 was = (__u16)half_at(skb, off), added = fold16((__u64)addrs + was);
		if (bpf_l4_csum_replace(skb, off, 0, addrs, flags | BPF_F_PSEUDO_HDR))
			return -1;
		if (was && added != was && half_at(skb, off) == added)
			return 0;
	}
	return ports && bpf_l4_csum_replace(skb, off, 0, ports, flags) ? -1 : 0;
}

/*
 * Rewrites the ports of TCP or UDP, and corrects the checksum for them and for the difference addrs. The IP header is
 * still the old one. 0 or -1.
 */
static __always_inline int rewrite_ports(struct __sk_buff *skb, const struct packet *p, const struct rewrite *r,
                                         __u32 addrs)
{
	const bool udp = p->proto == IPPROTO_UDP;
	__u32 off = L4_OFF(p) + CHECK_OFF(p->proto);
	__u32 ports = difference((__u64)p->sport + p->dport, (__u64)r->sport + r->dport);
	void *data = data_of(skb), *end = end_of(skb);
	struct iphdr *ip = data + IP_OFF;
	__be16 *port = data + L4_OFF(p);
	__u16 *check = data + off;

	if ((void *)(ip + 1) > end || (void *)(port + 2) > end || (void *)(check + 1) > end)
		return -1;
	port[0] = r->sport;
	port[1] = r->dport;
	/* Only an unfinished checksum needs the kernel's helper, which takes as long as a map lookup. */
	if (segment_of(skb) || is_unfinished(ip, *check))
		return sum_by_helper(skb, off, addrs, ports, udp ? BPF_F_MARK_MANGLED_0 : 0);
	if (udp && !*check)
		return 0;
	__u16 sum = (__u16)~fold16((__u64)addrs + ports + (__u16) ~*check);

	*check = !sum && udp ? 0xffff : sum;
	/*
	 * CHECKSUM_COMPLETE changes by the addresses alone: ports and checksum balance each other, the IP header sums
	 * to zero.
	 */
	if (addrs)
		bpf_csum_update(skb, ~addrs);
	return 0;
}

/* Rewrites addresses, ports and TTL and corrects all checksums. 0 or -1. p stays as parsed. */
GLOBAL_SUBPROG int rewrite(struct __sk_buff *skb, const struct packet *p, const struct rewrite *r)
{
	if (!p || !r)
		return -1;
	__u32 addrs = difference((__u64)p->saddr + p->daddr, (__u64)r->saddr + r->daddr);

	if (has_ports(p) && !p->fragment) {
		/* No helper computes the checksum of SCTP, so its ports have to stay. */
		if (is_sctp(p) ? p->sport != r->sport || p->dport != r->dport : rewrite_ports(skb, p, r, addrs))
			return -1;
	}
	return rewrite_header(skb, r, addrs);
}

/* Sends an answer out of the device that the packet came in by. */
static __always_inline int bounce(struct __sk_buff *skb)
{
	trace_out(skb, VERDICT_ANSWER, skb->ifindex);
	return bpf_redirect(skb->ifindex, 0);
}

/* Does the packet fit the device's MTU? A GSO packet does: it is segmented on its way. */
#define ANY_MTU 576
static __always_inline bool fits_device(struct __sk_buff *skb, __u32 ifindex)
{
	__u32 mtu = 0;

	return skb->len <= ANY_MTU + ETH_HLEN || skb->gso_size || !bpf_check_mtu(skb, ifindex, &mtu, 0, 0);
}

/*
 * Delivers a datagram from lo that exceeds the MTU of the task's device: through an ingress hook, which checks no size.
 * The VXLAN device has one; from_vxlan.h knows these packets by their missing tunnel key.
 */
static __always_inline int to_task_whole(struct __sk_buff *skb, __u32 ifindex)
{
	skb->mark = ifindex;
	return bpf_redirect(config.vxlan_ifindex, BPF_F_INGRESS);
}

/* Delivers to a task of this node; from an ingress hook straight into its network namespace. */
static __always_inline int to_task(struct __sk_buff *skb, __u32 ifindex, const __u8 *mac, bool egress)
{
	if (set_macs(skb, mac, 0))
		return drop(DROP_MALFORMED);
	trace_out(skb, VERDICT_TASK, ifindex);
	if (egress)
		return fits_device(skb, ifindex) ? bpf_redirect(ifindex, 0) : to_task_whole(skb, ifindex);
	if (skb->pkt_type != PACKET_HOST)
		bpf_skb_change_type(skb, PACKET_HOST);
	return bpf_redirect_peer(ifindex, 0);
}

/* To the host's stack, as if received by lo. */
static __always_inline int to_host(struct __sk_buff *skb)
{
	if (set_macs(skb, zero_mac, zero_mac))
		return drop(DROP_MALFORMED);
	trace_out(skb, VERDICT_HOST, config.lo_ifindex);
	return bpf_redirect(config.lo_ifindex, BPF_F_INGRESS);
}

/* Reports what a program leaves to the host's stack. */
static __always_inline int trace_pass(struct __sk_buff *skb, int rc)
{
	if ((rc == TC_ACT_OK || rc == TC_ACT_UNSPEC) && is_traced())
		report_out(skb, VERDICT_PASS, 0);
	return rc;
}
