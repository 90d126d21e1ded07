/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: handles a decapsulated packet from another node. a->node is the sender, a->vni the network. */
#pragma once

#include "bpf/published/icmp.h"
#include "bpf/overlay/overlay6.h"
#include "bpf/overlay/segment.h"
#include "bpf/tunnel/probe.h"

/*
 * A task's answer on its way through this ingress node to the client. Later fragments have no port to ask about: without
 * the first one they are worth nothing.
 */
static __always_inline int from_answer(struct __sk_buff *skb, struct packet *p, const struct arrival *a)
{
	if (!a->secret && has_ports(p) && !p->fragment && must_be_secret(port_answering(p)))
		return drop(DROP_CLEAR);
	if (!is_host_addr(p->saddr) && !is_loopback(p->saddr))
		return is_probe(skb) ? to_prober(skb) : drop(DROP_UNKNOWN_SRC);
	if (p->proto == IPPROTO_UDP)
		note_listener(skb);
	return to_client(skb, p->saddr, p->daddr);
}

/* Not inlined: it would deepen the stack of icmp_from_ingress(), whose calls are the deepest. */
SUBPROG bool is_error_passed_on(const struct packet *p)
{
	return is_passed_on(p);
}

/*
 * An ICMP error about a published port's flow, from its ingress node. -1: something else, or a task's error that may go
 * on to its client.
 */
GLOBAL_SUBPROG int icmp_from_ingress(struct __sk_buff *skb, const struct arrival *a)
{
	if (!a)
		return TC_ACT_SHOT;
	struct abi_endpoint *ep;
	struct abi_published port = {};
	struct error x = {};
	struct packet p = {};

	if (!a->vni || a->vni != ingress_vni() || !is_node(a->node) || parse4_rare(skb, &p))
		return -1;
	bool answer = is_answer_mac(p.dmac);
	if (!answer && !is_error_passed_on(&p))
		return -1;
	if (parse_quote(skb, &p, &x.c))
		port = port_at(&x.c, answer ? PORT_BY_SOURCE : PORT_BY_GOAL);
	if (must_be_secret(port) && !a->secret)
		return drop(DROP_CLEAR);
	if (answer)
		return -1;
	if (!is_published(port) || port.kind != PORT_MESH)
		return drop(DROP_ICMP);
	__builtin_memcpy(&x.t.ip, p.dmac + 2, 4);
	__builtin_memcpy(&x.o.node, p.smac + 2, 4);
	x.o.mac_flags = p.smac[1] & MAC_HOP;
	x.service = port.service;
	x.port = port.target;
	ep = endpoint_of(a->vni, x.t.ip);
	if (ep && ep->ifindex)
		target_of_endpoint(&x.t, ep, x.t.ip);
	return icmp_to_task(skb, &p, &x);
}

/* A later fragment of a client whose first one has not come yet. -1: something else, or for no task here. */
GLOBAL_SUBPROG int early_fragment(struct __sk_buff *skb, const struct arrival *a)
{
	if (!a)
		return TC_ACT_SHOT;
	struct target t;
	struct packet p = {};
	__be32 mask;

	if (!a->vni || a->vni != ingress_vni() || parse4_rare(skb, &p) || !is_passed_on(&p) || is_answer_mac(p.dmac) ||
	    !task_of_fragment(&p, a, &t, &mask))
		return -1;
	struct rewrite r = { .saddr = mask ? mask : p.saddr, .daddr = t.ip };
	if (rewrite(skb, &p, &r))
		return drop(DROP_NAT);
	return to_task(skb, t.ifindex, t.mac, false);
}

GLOBAL_SUBPROG int later_fragment(struct __sk_buff *skb, const struct arrival *a)
{
	if (!a || !is_node(a->node))
		return -1;
	int rc = fragment_follow(skb, tunnel_device(skb, a), false);

	return rc == -1 ? early_fragment(skb, a) : rc;
}

GLOBAL_SUBPROG int on_arrival(struct __sk_buff *skb, const struct arrival *a)
{
	if (!a)
		return TC_ACT_SHOT;
	struct packet p;
	struct abi_endpoint *ep, *from;

	if (skb->protocol != bpf_htons(ETH_P_IP))
		return drop(DROP_ETHERTYPE);
	if (!is_node(a->node))
		return drop(DROP_UNKNOWN_NODE);
	if (a->vni == ABI_PROBE_VNI)
		return probe(skb, a);
	if (parse4(skb, &p))
		return drop(DROP_MALFORMED);
	p.in = tunnel_device(skb, a);
	if (a->vni && a->vni == ingress_vni()) {
		if (is_answer_mac(p.dmac))
			return from_answer(skb, &p, a);
		if (is_passed_on(&p))
			return p.fragment ? drop(DROP_FRAGMENT) : from_ingress(skb, &p, a);
	}
	from = endpoint_of(a->vni, p.saddr);
	if (!from || from->node.w[3] != a->node)
		return BY_MAC;
	ep = endpoint_of(a->vni, p.daddr);
	if (!ep)
		return BY_MAC;
	int why = check_ends(&p, from, ep, a);
	return why ? drop(why) : to_endpoint(skb, &p, ep, &from->who);
}

/* Is it a packet of the ingress network, encrypted if it has to be? */
static __always_inline bool is_of_ingress(const struct arrival *a)
{
	return a->vni && a->vni == ingress_vni() && !in_clear(a);
}

static __always_inline int arrived(struct __sk_buff *skb, const struct arrival *a)
{
	enum special what = special(skb);
	int rc = -1;

	if (what == SPECIAL_IPV6 && is_of_ingress(a))
		bpf_tail_call(skb, &clients6, 0);
	if (in_clear(a))
		return drop(DROP_CLEAR);
	if (what == SPECIAL_ICMP)
		rc = icmp_from_ingress(skb, a);
	else if (what == SPECIAL_FRAGMENT)
		rc = later_fragment(skb, a);
	else if (what == SPECIAL_IPV6)
		return arrived6(skb, a);
	if (rc == -1)
		rc = on_arrival(skb, a);
	return rc == BY_MAC ? arrived_by_mac(skb, a) : rc;
}
