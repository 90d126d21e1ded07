/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: ICMPv6 errors about flows through published ports ("packet too big" above all): reads and translates them. Which
 *       task gets one is decided in bpf/published/icmp.h, as for IPv4. Quotes with extension headers are not supported.
 */
#pragma once

#include "bpf/published/icmp.h"

/* An error, and the beginning of the packet that it is about. */
struct error6 {
	struct ipv6hdr ip;
	struct icmp4 icmp;
	struct ipv6hdr about;
	__be16 ports[4];
};
static_assert(sizeof(struct error6) == 96, "two IPv6 headers and two of 8 bytes");

/*
 * Parses the quoted packet into c as if its receiver had sent it: source and destination swapped. TTL and MAC addresses
 * are those of the error. 0 or -1.
 */
static __always_inline int parse_error6(struct __sk_buff *skb, struct packet *c)
{
	struct abi_runtime *rt = runtime_of();

	pull(skb, IP_OFF + sizeof(struct error6));
	if (!parse_ip6(skb, c))
		return -1;
	struct error6 *e = data_of(skb) + IP_OFF;
	if ((void *)(e + 1) > end_of(skb) || c->proto != IPPROTO_ICMPV6 || !is_error(e->icmp.type, true))
		return -1;
	c->proto = e->about.nexthdr;
	c->src = e->about.daddr;
	c->dst = e->about.saddr;
	c->saddr = name_of6(rt, &c->src);
	c->daddr = name_of6(rt, &c->dst);
	c->sport = e->ports[1];
	c->dport = e->ports[0];
	c->tcp = TCP_ACK;
	return has_ports(c) ? 0 : -1;
}

/*
 * Gives the quoted packet other addresses and ports. Its sender is the error's receiver. from_task: its receiver is the
 * error's sender, too. 0 or -1.
 */
static __noinline int rewrite_error6(struct __sk_buff *skb, const struct rewrite6 *r, bool from_task)
{
	struct error6 *e = data_of(skb) + IP_OFF;
	__u64 was, is;

	if ((void *)(e + 1) > end_of(skb))
		return -1;
	was = sum_of6(&e->ip.saddr) + sum_of6(&e->ip.daddr) + sum_of6(&e->about.saddr) + sum_of6(&e->about.daddr) +
	      e->ports[0] + e->ports[1];
	e->about.saddr = e->ip.daddr = r->src;
	e->about.daddr = r->dst;
	if (from_task)
		e->ip.saddr = r->dst;
	e->ports[0] = r->sport;
	e->ports[1] = r->dport;
	is = sum_of6(&e->ip.saddr) + sum_of6(&e->ip.daddr) + sum_of6(&e->about.saddr) + sum_of6(&e->about.daddr) +
	     e->ports[0] + e->ports[1];
	e->icmp.check = (__u16)~fold16((__u64)(__u16)~e->icmp.check + (__u16)~fold16(was) + is);
	lower_hops(skb, &e->ip, r->hops);
	return 0;
}

/* Translates an error about the flow with key k. */
static __always_inline int error_to_task(struct __sk_buff *skb, const struct packet *, const struct error *x,
                                         const struct abi_flow_key *k)
{
	struct rewrite6 r = { .dst = x->c.src, .sport = x->port, .dport = k->pport, .hops = x->o.hops };

	return task6_at(x->t.ifindex, x->t.ip, &r.src) || rewrite_error6(skb, &r, false) ? -1 : 0;
}
