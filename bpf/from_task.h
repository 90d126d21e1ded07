/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Hook: ingress of a task's host-end veth: everything a task sends. */
#pragma once

#include "bpf/icmp.h"
#include "bpf/inbound.h"
#include "bpf/outside6.h"
#include "bpf/overlay6.h"
#include "bpf/segment.h"
#include "bpf/vip.h"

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

/* Redirects a packet for a dead backend that never answered to its replacement, if there is one (FLOW_DETOUR). */
static __noinline struct abi_endpoint *take_detour(struct __sk_buff *skb, struct packet *p, const struct abi_iface *i)
{
	struct rewrite r = rewrite_of(p);
	struct abi_flow *f;

	if (p->proto != IPPROTO_TCP || p->fragment)
		return 0;
	f = detour_of(i, p->daddr, p->sport, p->dport, p->proto, false);
	if (!f)
		return 0;
	r.daddr = f->dst;
	if (rewrite(skb, p, &r))
		return 0;
	p->daddr = r.daddr;
	return endpoint_of(i->vni, p->daddr);
}

/* ep: the endpoint at p's destination, or NULL. */
static __always_inline int to_peer(struct __sk_buff *skb, struct packet *p, const struct abi_iface *i,
                                   struct abi_endpoint *ep)
{
	if (!ep)
		ep = take_detour(skb, p, i);
	if (!ep)
		return BY_MAC;
	if (are_apart(i->flags | ep->flags))
		return drop(DROP_ISOLATED);
	if (i->ruled) {
		int why = policy_check(skb, p, &i->who, &ep->who, i->ruled | CHECK_OUT);
		if (why)
			return drop(why);
	}
	add_net_stats(skb, p, i->backend, true);
	if (is_local(&ep->node))
		return to_endpoint(skb, p, ep, &i->who);
	if (!i->vni)
		return drop(DROP_UNKNOWN_DST);
	if (set_macs(skb, ep->mac, 0))
		return drop(DROP_MALFORMED);
	return to_node(skb, ep->node.w[3], vni_between(i, ep));
}

static __always_inline int to_vip(struct __sk_buff *skb, struct packet *p, const struct abi_iface *i,
                                  struct abi_vip *vip)
{
	struct abi_endpoint *me;
	struct rewrite r = rewrite_of(p);

	if (p->proto == IPPROTO_ICMP)
		return on_echo(skb, p);
	if (p->fragment)
		return drop(DROP_FRAGMENT);
	if (!has_ports(p))
		return drop(DROP_PROTOCOL);
	r.daddr = vip_backend(skb, p, i, service_of(vip->service), false);
	if (r.daddr == (__be32)NOT_KNOWN)
		return NOT_KNOWN;
	if (!r.daddr) {
		if (may_hold(service_of(vip->service), p))
			return hold(skb, p);
		add_refused(service_of(vip->service));
		return drop(DROP_NO_BACKEND);
	}
	me = endpoint_of(i->vni, i->ip.w[3]);
	if (me)
		me->flags |= ENDPOINT_VIP_FLOWS;
	event(VIP_PACKET);
	if (rewrite(skb, p, &r))
		return drop(DROP_NAT);
	struct abi_endpoint *ep = endpoint_of(i->vni, r.daddr);
	if (p->first && ep && !set_macs(skb, ep->mac, 0))
		fragment_note(skb, p, ep->ifindex, ep->node.w[3], i->vni);
	p->daddr = r.daddr;
	return to_peer(skb, p, i, ep);
}

static __always_inline bool is_own(const struct packet *p, const struct abi_iface *i)
{
	return p->saddr == i->ip.w[3] && same_mac(p->smac, i->mac);
}

/* Returned instead of a verdict: the packet is for a port that this node publishes. */
#define OWN_PORT (-7)

/* Destinations outside the task's subnet. */
static __always_inline int to_outside(struct __sk_buff *skb, struct packet *p, const struct abi_iface *i)
{
	struct abi_flow *f;
	struct abi_published port;

	/* Answers of published ports leave by the default route's interface, whichever the request came in by. */
	if (has_ports(p) && !p->fragment) {
		f = flow_of_answer(p, p->saddr);
		bool unbound = !f && may_answer_for_published(i, p) && is_own(p, i);
		if (unbound)
			f = flow_of_answer(p, i->published.w[3]);
		if (f && f->task == i->task) {
			note_answer(f, unbound ? skb->ifindex : 0);
			return answer(skb, p, f);
		}
		if (!f && may_be_older(p))
			return NOT_KNOWN;
	}
	if (!is_own(p, i))
		return drop(DROP_SPOOF);
	if (is_inside(p->daddr))
		return drop(DROP_ISOLATED);
	if (i->flags & PROXY_ONLY)
		return drop(DROP_INTERNAL);
	if (has_next_hop(p, i))
		return BY_MAC;
	if (config.tunnel_port && p->dport == config.tunnel_port &&
	    (p->proto == IPPROTO_UDP || poses_as_shortcut(skb, p)))
		return drop(DROP_TUNNEL_PORT);
	if ((i->ruled & POLICY_TO) && !may_leave(skb, p, i))
		return drop(DROP_ALLOW_TO);
	if (has_ports(p) && !p->fragment && is_host_addr(p->daddr)) {
		port = port_dialled(p);
		if (is_published(port) && !(port.flags & PORT_CLOSED_HERE))
			return OWN_PORT;
	}
	if ((i->flags & IFACE_INTERNAL) && p->daddr != i->gateway.w[3])
		return drop(DROP_INTERNAL);
	if (p->proto == IPPROTO_UDP && !p->fragment)
		note_sent(p);
	return TC_ACT_OK;
}

/* The gateway of a bridge network is the machine. As with Docker, an internal network reaches it too. */
static __always_inline bool is_machine(const struct abi_iface *i, __be32 a)
{
	return a == i->gateway.w[3] && is_host_addr(a);
}

GLOBAL_SUBPROG int on_packet(struct __sk_buff *skb)
{
	__u32 ifindex = skb->ifindex;
	struct abi_iface *i = bpf_map_lookup_elem(&ifaces, &ifindex);
	struct abi_vip *vip;
	struct packet p;

	if (!i)
		return drop(DROP_NO_IFACE);
	if (skb->vlan_present)
		return drop(DROP_ETHERTYPE);
	if (skb->protocol == bpf_htons(ETH_P_ARP))
		return on_arp(skb, i);
	if (skb->protocol != bpf_htons(ETH_P_IP))
		return drop(DROP_ETHERTYPE);
	if (parse4(skb, &p))
		return drop(DROP_MALFORMED);
	if (is_multicast(p.daddr))
		return BY_MAC;
	if (!in_subnet(i, p.daddr) || is_machine(i, p.daddr))
		return to_outside(skb, &p, i);
	if (!is_own(&p, i) && !may_forward(skb, &p, i))
		return drop(DROP_SPOOF);
	if (p.daddr == i->gateway.w[3] && p.proto == IPPROTO_ICMP)
		return on_echo(skb, &p);
	/* Tasks come first, because sockets have translated most service addresses. */
	struct abi_endpoint *ep = endpoint_of(i->vni, p.daddr);
	vip = ep ? 0 : vip_of(p.daddr);
	if (vip) {
		if (p.proto != IPPROTO_ICMP || !error_to_backend(skb, &p))
			return to_vip(skb, &p, i, vip);
		ep = endpoint_of(i->vni, p.daddr);
	}
	if (has_ports(&p) && is_new(&p))
		forget_vip_flow(i, &p, false);
	return to_peer(skb, &p, i, ep);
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

/* As take_detour(). */
static __always_inline struct abi_endpoint *take_detour6(struct __sk_buff *skb, struct packet *p,
                                                         const struct abi_iface *i)
{
	struct abi_flow *f = p->proto == IPPROTO_TCP ? detour_of(i, p->daddr, p->sport, p->dport, p->proto, true) : 0;

	if (!f || rewrite6(skb, p, p->saddr, f->dst))
		return 0;
	p->daddr = f->dst;
	return endpoint_of(i->vni, p->daddr);
}

static __always_inline int to_peer6(struct __sk_buff *skb, struct packet *p, const struct abi_iface *i,
                                    struct abi_endpoint *ep)
{
	if (!ep)
		ep = take_detour6(skb, p, i);
	if (!ep)
		return drop(DROP_UNKNOWN_DST);
	if (are_apart(i->flags | ep->flags))
		return drop(DROP_ISOLATED);
	if (i->ruled) {
		int why = policy_check(skb, p, &i->who, &ep->who, i->ruled | CHECK_OUT | CHECK_IPV6);
		if (why)
			return drop(why);
	}
	add_net_stats(skb, p, i->backend, true);
	if (is_local(&ep->node))
		return to_endpoint6(skb, p, ep, &i->who);
	if (set_macs(skb, ep->mac, 0))
		return drop(DROP_MALFORMED);
	return to_node(skb, ep->node.w[3], vni_between(i, ep));
}

static __always_inline int to_vip6(struct __sk_buff *skb, struct packet *p, const struct abi_iface *i,
                                   struct abi_vip *vip)
{
	struct abi_endpoint *me = endpoint_of(i->vni, p->saddr);
	__be32 to;

	if (p->proto == IPPROTO_ICMPV6)
		return on_echo6(skb, p);
	if (p->proto == IPPROTO_FRAGMENT)
		find_ports6(skb, p);
	if (!has_ports(p))
		return drop(DROP_PROTOCOL);
	to = vip_backend(skb, p, i, service_of(vip->service), true);
	if (to == (__be32)NOT_KNOWN)
		return NOT_KNOWN;
	if (!to) {
		if (may_hold(service_of(vip->service), p))
			return hold(skb, p);
		add_refused(service_of(vip->service));
		return drop(DROP_NO_BACKEND);
	}
	if (me)
		me->flags |= ENDPOINT_VIP_FLOWS;
	event(VIP_PACKET);
	if (rewrite6(skb, p, p->saddr, to))
		return drop(DROP_NAT);
	p->daddr = to;
	return to_peer6(skb, p, i, endpoint_of(i->vni, to));
}

/* What IPv6 does by itself: next header 0 (hop-by-hop options) are multicast listener reports. */
static __always_inline bool is_discovery(const struct ipv6hdr *ip)
{
	return ip->nexthdr == IPPROTO_ICMPV6 || ip->nexthdr == 0;
}

static __always_inline int off_network6(struct __sk_buff *skb)
{
	struct ipv6hdr *ip;

	pull(skb, IP_OFF + sizeof(*ip));
	ip = data_of(skb) + IP_OFF;
	if ((void *)(ip + 1) > end_of(skb))
		return drop(DROP_MALFORMED);
	return drop(is_discovery(ip) ? DROP_IPV6_ND : DROP_IPV6);
}

/* Returned instead of a verdict: an answer to a client, or a packet to the outside. */
#define OFF_NETWORK (-4)

GLOBAL_SUBPROG int on_packet6(struct __sk_buff *skb)
{
	__u32 ifindex = skb->ifindex;
	struct abi_iface *i = bpf_map_lookup_elem(&ifaces, &ifindex);
	struct abi_vip *vip;
	struct ipv6hdr *ip;
	struct packet p;

	if (!i)
		return drop(DROP_NO_IFACE);
	if (skb->vlan_present)
		return drop(DROP_ETHERTYPE);
	if (!i->net6.w[0])
		return off_network6(skb);
	if (parse6(skb, &p))
		return drop(DROP_MALFORMED);
	ip = data_of(skb) + IP_OFF;
	if ((void *)(ip + 1) + 1 > end_of(skb))
		return drop(DROP_MALFORMED);
	if (p.proto == IPPROTO_ICMPV6 && *(__u8 *)(ip + 1) == ND_SOLICIT)
		return on_solicit(skb, &p, i);
	/* Router discovery never leaves a task. */
	if (*(__u8 *)&ip->daddr == 0xff)
		return drop(is_discovery(ip) ? DROP_IPV6_ND : DROP_MULTICAST);
	if (!has_prefix(&ip->daddr, &i->net6))
		return OFF_NETWORK;
	if (p.saddr != i->ip.w[3] || !has_prefix(&ip->saddr, &i->net6) || !same_mac(p.smac, i->mac))
		return drop(DROP_SPOOF);
	if (p.daddr == GATEWAY6 && p.proto == IPPROTO_ICMPV6)
		return on_echo6(skb, &p);
	struct abi_endpoint *ep = endpoint_of(i->vni, p.daddr);
	vip = ep ? 0 : vip_of(p.daddr);
	if (vip) {
		if (p.proto != IPPROTO_ICMPV6 || !error_to_backend6(skb, &p))
			return to_vip6(skb, &p, i, vip);
		ep = endpoint_of(i->vni, p.daddr);
	}
	if (has_ports(&p) && is_new(&p))
		forget_vip_flow(i, &p, true);
	return to_peer6(skb, &p, i, ep);
}

static __always_inline int leave6(struct __sk_buff *skb)
{
	__u32 ifindex = skb->ifindex;
	int rc = outside6(skb, bpf_map_lookup_elem(&ifaces, &ifindex));

	return rc == NO_WAY_OUT ? drop(DROP_IPV6) : rc;
}

static __always_inline int from_task_path(struct __sk_buff *skb)
{
	int rc = -1;

	trace_in(skb, HOOK_TASK);
	enum special what = special(skb);
	if (what == SPECIAL_IPV6) {
		rc = on_packet6(skb);
		if (rc == OFF_NETWORK) {
			note_way_in(skb, ENTRY_TASK, NULL);
			bpf_tail_call(skb, &clients6, 0);
			rc = leave6(skb);
		}
		return trace_pass(skb, rc);
	}
	if (what == SPECIAL_ICMP)
		rc = icmp_answer(skb);
	else if (what == SPECIAL_FRAGMENT)
		rc = fragment_follow(skb, skb->ifindex, false);
	if (rc == -1)
		rc = trace_pass(skb, on_packet(skb));
	if (rc == OWN_PORT)
		return to_inbound(skb, ENTRY_TASK, NULL);
	if (rc == BY_MAC)
		rc = spread(skb);
	return rc == BY_MAC ? send_by_mac(skb) : rc;
}

MESH_PROGRAM(from_task, ENTRY_TASK, from_task_path)
