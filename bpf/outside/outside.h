/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what a task sends off its network by IPv4: answers to clients, and its own connections to the outside. */
#pragma once

#include "bpf/overlay/segment.h"

static __always_inline bool is_own(const struct packet *p, const struct abi_iface *i)
{
	return p->saddr == i->ip.w[3] && same_mac(p->smac, i->mac);
}

/* A server may connect from the address at which its client has called it, as FTP's active mode does. */
static __always_inline bool is_from_published(const struct packet *p, const struct abi_iface *i)
{
	return p->saddr == i->published.w[3] && p->saddr && same_mac(p->smac, i->mac) && p->proto == IPPROTO_TCP &&
	       !has_next_hop(p, i);
}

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
	if (!is_own(p, i) && !is_from_published(p, i))
		return drop(DROP_SPOOF);
	if (is_inside(p->daddr))
		return drop(DROP_ISOLATED);
	if ((i->flags & (PROXY_ONLY | PROXY_PUBLISHES)) == PROXY_ONLY)
		return drop(DROP_INTERNAL);
	if (has_next_hop(p, i))
		return BY_MAC;
	if (config.tunnel_port && p->dport == config.tunnel_port &&
	    (p->proto == IPPROTO_UDP || poses_as_shortcut(skb, p)))
		return drop(DROP_TUNNEL_PORT);
	if ((i->ruled & POLICY_TO) && !may_leave(skb, p, i))
		return drop_leaving(skb, i);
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
