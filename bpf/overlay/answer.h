/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: answers ARP, neighbour discovery and pings of tasks, in place of gateways, services and other tasks. */
#pragma once

#include "bpf/balance/vip.h"
#include "bpf/overlay/overlay6.h"
#include "bpf/overlay/segment.h"
#include "bpf/published/icmp.h"

static __always_inline struct abi_vip *vip_of(__be32 a)
{
	struct abi_addr key = addr4(a);
	struct abi_vip *vip = table_get(vips, &key);

	return vip && vip->service ? vip : 0;
}

/* The gateway and service addresses resolve to the host end's MAC, endpoints to their task's. */
static __always_inline int on_arp(struct __sk_buff *skb, const struct abi_iface *i)
{
	struct abi_endpoint *ep;
	struct ethhdr *eth;
	struct arp4 *a;
	__u8 mac[ETH_ALEN] MAC;
	__be32 tip;

	pull(skb, ETH_HLEN + sizeof(*a));
	eth = data_of(skb);
	a = (void *)(eth + 1);
	if ((void *)(a + 1) > end_of(skb))
		return drop(DROP_MALFORMED);
	if (a->op != bpf_htons(ARP_REQUEST) || a->pro != bpf_htons(ETH_P_IP) || a->pln != 4 || a->hln != ETH_ALEN)
		return drop(DROP_ARP_UNKNOWN);
	tip = a->tip;
	/* Duplicate address detection and announcements ask for the task's own address: no answer. */
	if (tip == i->ip.w[3])
		return drop(DROP_ARP_UNKNOWN);
	/*
	 * The sender's IP address is not checked: Linux uses that of the waiting packet, which may be another
	 * interface's.
	 */
	if (!same_mac(a->smac, i->mac))
		return drop(DROP_SPOOF);
	if (tip == i->gateway.w[3] || vip_of(tip)) {
		copy_mac(mac, i->host_mac);
	} else {
		ep = endpoint_of(i->vni, tip);
		if (!ep && !detour_of(i, tip, 0, 0, 0, false))
			return drop(DROP_ARP_UNKNOWN);
		copy_mac(mac, ep ? ep->mac : i->host_mac);
		/* Frames to a router must name it, also if it has a MAC address of its own choice. */
		if (ep && is_router(ep))
			mac_of_address(tip, mac);
	}
	a->op = bpf_htons(ARP_REPLY);
	a->tip = a->sip;
	copy_mac(a->tmac, a->smac);
	a->sip = tip;
	copy_mac(a->smac, mac);
	copy_mac(eth->h_dest, eth->h_source);
	copy_mac(eth->h_source, mac);
	event(ARP);
	return bounce(skb);
}

/* Answers a ping to a service's or a gateway's address. */
static __always_inline int on_echo(struct __sk_buff *skb, const struct packet *p)
{
	struct rewrite r = rewrite_of(p);
	struct icmp4 *icmp = data_of(skb) + L4_OFF(p);
	__u64 sum;

	/* Later fragments have no ICMP header to change. */
	if (!p->fragment) {
		if ((void *)(icmp + 1) > end_of(skb))
			return drop(DROP_MALFORMED);
		if (icmp->type != ICMP_ECHO_REQUEST)
			return drop(DROP_PROTOCOL);
		icmp->type = ICMP_ECHO_REPLY;
		sum = (__u64)(__u16)~icmp->check + (__u16)~bpf_htons(ICMP_ECHO_REQUEST << 8);
		icmp->check = (__u16)~fold16(sum);
	}
	r.saddr = p->daddr;
	r.daddr = p->saddr;
	if (rewrite(skb, p, &r) || set_macs(skb, p->smac, p->dmac))
		return drop(DROP_NAT);
	event(ECHO);
	return bounce(skb);
}

/* ---- IPv6 ---- */

/* Answers who has an address: the host end of the pair for the gateway and for services, else the task. */
static __always_inline int on_solicit(struct __sk_buff *skb, const struct packet *p, const struct abi_iface *i)
{
	struct ipv6hdr *ip = data_of(skb) + IP_OFF;
	struct nd6 *nd = (void *)(ip + 1);
	struct ethhdr *eth = data_of(skb);
	struct abi_endpoint *ep;
	__u8 mac[ETH_ALEN] MAC;
	__be32 who;
	bool node;

	if ((void *)(nd + 1) > end_of(skb))
		return drop(DROP_IPV6_ND);
	who = last_of(&nd->target);
	node = stands_for_node(&nd->target, &i->net6);
	/* Duplicate address detection has no source address: no answer. */
	if (nd->option != ND_SOURCE_MAC || nd->words != 1 || ip->payload_len != bpf_htons(sizeof(*nd)) || !p->saddr ||
	    (!node && (!has_prefix(&nd->target, &i->net6) || who == i->ip.w[3])))
		return drop(DROP_IPV6_ND);
	if (!same_mac(p->smac, i->mac))
		return drop(DROP_SPOOF);
	if (node || who == GATEWAY6 || vip_of(who)) {
		copy_mac(mac, i->host_mac);
	} else {
		ep = endpoint_of(i->vni, who);
		if (!ep && !detour_of(i, who, 0, 0, 0, true))
			return drop(DROP_ARP_UNKNOWN);
		copy_mac(mac, ep ? ep->mac : i->host_mac);
	}
	ip->daddr = ip->saddr;
	ip->saddr = nd->target;
	nd->type = ND_ADVERT;
	nd->flags = ND_FLAGS;
	nd->option = ND_TARGET_MAC;
	copy_mac(nd->mac, mac);
	nd->check = 0;
	__s64 sum = bpf_csum_diff(0, 0, (void *)&ip->saddr, 32, bpf_htonl(sizeof(*nd) + IPPROTO_ICMPV6));
	sum = bpf_csum_diff(0, 0, (void *)nd, sizeof(*nd), (__u32)sum);
	nd->check = (__u16)~fold16((__u32)sum);
	copy_mac(eth->h_dest, eth->h_source);
	copy_mac(eth->h_source, mac);
	event(ARP);
	return bounce(skb);
}

/* Answers a ping to a service's or a gateway's address. */
static __always_inline int on_echo6(struct __sk_buff *skb, const struct packet *p)
{
	struct ipv6hdr *ip = data_of(skb) + IP_OFF;
	struct icmp4 *icmp = (void *)(ip + 1);

	if ((void *)(icmp + 1) > end_of(skb))
		return drop(DROP_MALFORMED);
	if (icmp->type != ECHO6_REQUEST)
		return drop(DROP_PROTOCOL);
	icmp->type = ECHO6_REPLY;
	icmp->check = (__u16)~fold16((__u64)(__u16)~icmp->check + bpf_htons((ECHO6_REPLY - ECHO6_REQUEST) << 8));
	words_of(&ip->saddr)[3] = p->daddr;
	words_of(&ip->daddr)[3] = p->saddr;
	if (set_macs(skb, p->smac, p->dmac))
		return drop(DROP_MALFORMED);
	event(ECHO);
	return bounce(skb);
}
