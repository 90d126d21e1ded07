/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: sends a task's packet to another task of its network, or to one that stands behind a virtual IP. */
#pragma once

#include "bpf/overlay/proxied.h"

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
	if (is_kept_from(p, i, ep))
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
	int rc = vip->proxy && p->proto == IPPROTO_TCP ? to_proxy(skb, p, i, vip, false) : NOT_PROXIED;
	if (rc != NOT_PROXIED)
		return rc;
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
		fragment_note(skb, p, ep->ifindex, ep->node.w[3], vni_between(i, ep));
	p->daddr = r.daddr;
	return to_peer(skb, p, i, ep);
}

/* ---- IPv6 ---- */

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
	int rc = vip->proxy && p->proto == IPPROTO_TCP ? to_proxy(skb, p, i, vip, true) : NOT_PROXIED;
	if (rc != NOT_PROXIED)
		return rc;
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
