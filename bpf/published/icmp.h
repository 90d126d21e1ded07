/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: ICMP errors about flows through published ports: from a task to its client (port unreachable), and from the
 *       client's side to the task (fragmentation needed). The quoted packet is translated like the flow.
 */
#pragma once

#include "bpf/published/ingress.h"
#include "bpf/balance/vip_error.h"

/* An error from the client's side on its way to a task. */
struct error {
	struct packet c;
	struct origin o;
	struct target t;
	__u32 service; /* 0: host mode */
	__be16 port;
};

#ifdef MESH_IPV6
#include "bpf/published/error6.h"
#else
/*
 * The verifier needs a check of bounds for each pointer with a variable offset. clang 19 removes a check that follows
 * from another one, unless it does not know how the pointer was computed.
 */
#define hide_origin(pointer) asm volatile("" : "+r"(pointer))

static __always_inline __u32 quote_off(const struct packet *p)
{
	return L4_OFF(p) + sizeof(struct icmp4);
}

/*
 * Parses the quoted packet, which went to the client, into c as a packet from the client: source and destination
 * swapped. Quotes with IP options are not supported.
 */
static __always_inline bool parse_quote(struct __sk_buff *skb, const struct packet *p, struct packet *c)
{
	__u32 off = quote_off(p);

	if (p->proto != IPPROTO_ICMP || p->fragment)
		return false;
	pull(skb, off + sizeof(struct iphdr) + 8);
	void *data = data_of(skb), *end = end_of(skb);
	struct iphdr *ip = data + off;
	struct icmp4 *icmp = data + L4_OFF(p);
	__be16 *ports = (void *)(ip + 1);

	hide_origin(icmp);
	if ((void *)(ports + 4) > end || (void *)(icmp + 1) > end)
		return false;
	if (!is_error(icmp->type, false))
		return false;
	if (ip->version != 4 || ip->ihl != 5 || (ip->frag_off & bpf_htons(0x1fff)))
		return false;
	c->saddr = ip->daddr;
	c->daddr = ip->saddr;
	c->sport = ports[1];
	c->dport = ports[0];
	c->proto = ip->protocol;
	c->tcp = TCP_ACK;
	return has_ports(c);
}

/*
 * Translates the quoted packet from c to n, both as sent by the client. Its IP checksum balances its addresses, so only
 * the ports change the ICMP checksum.
 */
static __always_inline int rewrite_quote(struct __sk_buff *skb, const struct packet *p, const struct packet *c,
                                         const struct rewrite *n)
{
	void *data = data_of(skb), *end = end_of(skb);
	struct iphdr *ip = data + quote_off(p);
	struct icmp4 *icmp = data + L4_OFF(p);
	__be16 *ports = (void *)(ip + 1);
	__u64 sum;

	hide_origin(icmp);
	if ((void *)(ports + 4) > end || (void *)(icmp + 1) > end)
		return -1;
	sum = (__u64)(__u16)~ip->check + (__u32)~c->daddr + n->daddr + (__u32)~c->saddr + n->saddr;
	ip->saddr = n->daddr;
	ip->daddr = n->saddr;
	ip->check = (__u16)~fold16(sum);
	sum = (__u64)(__u16)~icmp->check + (__u16)~c->dport + n->dport + (__u16)~c->sport + n->sport;
	ports[0] = n->dport;
	ports[1] = n->sport;
	icmp->check = (__u16)~fold16(sum);
	return 0;
}

/* Translates an error about the flow with key k. */
static __always_inline int error_to_task(struct __sk_buff *skb, const struct packet *p, const struct error *x,
                                         const struct abi_flow_key *k)
{
	struct rewrite n = { .saddr = k->peer, .daddr = x->t.ip, .sport = k->pport, .dport = x->port };
	struct rewrite r = rewrite_of(p);

	r.daddr = x->t.ip;
	r.hops = x->o.hops;
	return rewrite(skb, p, &r) || rewrite_quote(skb, p, &x->c, &n) ? -1 : 0;
}
#endif

/* Not inlined: its keys would deepen the caller's stack. */
SUBPROG struct abi_flow *flow_of_error(struct abi_flow_key *k, struct error *x)
{
	return flow_find(k, &x->c, &x->t, &x->o, x->port);
}

/*
 * Delivers an error to task x->t of this node, or passes it on like the flow's own packets if that task does not have
 * the flow.
 */
GLOBAL_SUBPROG int icmp_to_task(struct __sk_buff *skb, const struct packet *p, struct error *x)
{
	if (!p || !x)
		return TC_ACT_SHOT;
	struct abi_service *s = x->service ? service_of(x->service) : 0;
	struct abi_flow_key k;
	struct abi_flow *f = 0;
	__u32 other;

	x->o.secret = s && (s->flags & SERVICE_ENCRYPTED);
	if (x->t.ifindex)
		f = flow_of_error(&k, x);
	if (!f && s && !(x->o.mac_flags & MAC_HOP)) {
		other = choose_other(s, &x->c, x->t.ip, TAKES_NONE);
		if (!other || !target_of_backend(&x->t, other))
			return drop(DROP_ICMP);
		x->o.mac_flags |= MAC_HOP;
		if (x->t.node)
			return send_on(skb, p, &x->t, &x->o);
		f = flow_of_error(&k, x);
	}
	if (!f || !x->t.ifindex)
		return drop(DROP_ICMP);
	follow_answer(&x->t, f);
	if (error_to_task(skb, p, x, &k))
		return drop(DROP_NAT);
	return to_task(skb, x->t.ifindex, x->t.mac, x->o.egress);
}

/* The task that the error is for: the one that the client's packets to the published port go to. */
static __always_inline bool task_of_error(struct error *x, struct abi_published port)
{
	struct abi_endpoint *ep;
	struct abi_service *s;
	struct choice c = {};
	__be32 ip = 0;

	if (answers_sender(&x->c))
		return false;
	x->port = port.target;
	if (port.kind == PORT_HOST) {
		ep = host_task(x->c.proto, x->c.dport, &ip);
		if (!ep)
			return false;
		target_of_endpoint(&x->t, ep, ip);
		return true;
	}
	x->service = port.service;
	s = service_of(x->service);
	s = s ? tables_for(s, &x->c) : 0;
	if (!s)
		return false;
	choose(s, &x->c, &c);
	if (!target_of_backend(&x->t, c.backend))
		return false;
	take_choice(s, &x->c, &c);
	x->o.secret = (s->flags & SERVICE_ENCRYPTED) != 0;
	return true;
}

#ifndef MESH_IPV6
/* Is c a client's packet to an open port of this node? Not inlined: its keys would deepen the caller's stack. */
GLOBAL_SUBPROG int is_for_open_port(const struct packet *c)
{
	if (!c)
		return false;
	struct abi_published port = port_dialled(c);

	return is_published(port) && !(port.flags & PORT_CLOSED_HERE) && is_host_addr(c->daddr);
}

GLOBAL_SUBPROG int find_task_of_error(struct error *x)
{
	if (!x)
		return false;
	return task_of_error(x, port_dialled(&x->c));
}

/* At the ingress, or from this host's stack through lo. TC_ACT_UNSPEC: the error is not about a published port. */
GLOBAL_SUBPROG int icmp_take_in(struct __sk_buff *skb)
{
	struct error x = { .o = { .hops = 1, .egress = skb->ifindex == config.lo_ifindex } };
	struct packet p = {};

	if (parse4_rare(skb, &p) || !parse_quote(skb, &p, &x.c) || !is_for_open_port(&x.c))
		return TC_ACT_UNSPEC;
	if (p.ttl <= 1 && last_hop(skb))
		return TC_ACT_SHOT;
	if (!find_task_of_error(&x))
		return TC_ACT_UNSPEC;
	if (x.t.node)
		return send_on(skb, &p, &x.t, &x.o);
	return icmp_to_task(skb, &p, &x);
}

/* A task's error about a packet of a client. -1: about no known flow. */
GLOBAL_SUBPROG int icmp_answer(struct __sk_buff *skb)
{
	__u32 ifindex = skb->ifindex;
	struct abi_iface *i = bpf_map_lookup_elem(&ifaces, &ifindex);
	struct rewrite r, n = {};
	struct packet p = {}, c;
	struct abi_flow *f;
	__be32 node;

	if (!i || parse4_rare(skb, &p) || !parse_quote(skb, &p, &c))
		return -1;
	/* The quoted packet went to the task, so c is one from the task, as flow_of_answer() expects. */
	f = flow_of_answer(&c, c.saddr);
	if (!f && may_answer_for_published(i, &c)) {
		f = flow_of_answer(&c, i->published.w[3]);
		f = f && f->answered_by == skb->ifindex ? f : 0;
	}
	if (!f || f->task != i->task)
		return -1;
	node = f->flags & FLOW_DIRECT ? 0 : f->node;
	r = rewrite_of(&p);
	n.saddr = r.saddr = f->dst;
	n.daddr = r.daddr = f->client;
	n.sport = f->dport;
	n.dport = f->cport;
	r.hops = p.ttl > 1;
	if (rewrite(skb, &p, &r) || rewrite_quote(skb, &p, &c, &n))
		return drop(DROP_NAT);
	return send_answer(skb, r.saddr, r.daddr, node, p.smac, f->flags & FLOW_ENCRYPTED);
}

#endif
