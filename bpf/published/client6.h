/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  published ports for IPv6 clients, where that differs from IPv4. The rest of bpf/published/ingress.h, bpf/published/flow.h and
 *        bpf/balance/lb.h is built for both.
 * Names: see bpf/maps/names6.h. Two clients with the same name and port are like one client that uses its port twice: the
 *        task sees another port of the second.
 * Tasks: see a client's own address and port. For a client at ::1, and for a task that calls its own node, they see an
 *        address that ends with the node's.
 */
#pragma once

#include "bpf/tunnel/encap.h"
#include "bpf/published/fragment6.h"
#include "bpf/published/listeners.h"
#include "bpf/published/overlap.h"
#include "bpf/packet/refuse6.h"
#include "bpf/packet/route.h"

/* Parses a packet with ports, or a later fragment of any. 0 or -1. */
GLOBAL_SUBPROG int parse_client6(struct __sk_buff *skb, struct packet *p)
{
	if (!p)
		return -1;
	struct ipv6hdr *ip = parse_ip6(skb, p);
	struct abi_runtime *rt = runtime_of();

	if (!ip)
		return -1;
	p->src = ip->saddr;
	p->dst = ip->daddr;
	p->saddr = name_of6(rt, &p->src);
	p->daddr = name_of6(rt, &p->dst);
	if (!has_ports(p) && skip_extensions(skb, p))
		return -1;
	if (p->fragment)
		return 0;
	return has_ports(p) ? parse_ports(skb, p) : -1;
}

/* What a packet is to have. */
struct rewrite6 {
	struct in6_addr src, dst;
	__be16 sport, dport;
	__u8 hops;
};

static __always_inline __u64 sum_of6(const struct in6_addr *a)
{
	const __be32 *w = a->in6_u.u6_addr32;

	return (__u64)w[0] + w[1] + w[2] + w[3];
}

/* 0 or -1. Corrects the transport checksum, also one that is left to a device. */
GLOBAL_SUBPROG int rewrite_all6(struct __sk_buff *skb, const struct packet *p, const struct rewrite6 *r)
{
	if (!p || !r)
		return -1;
	__u32 off = L4_OFF(p) + CHECK_OFF(p->proto);
	void *data = data_of(skb), *end = end_of(skb);
	struct ipv6hdr *ip = data + IP_OFF;
	__be16 *ports = data + L4_OFF(p);
	__u16 *check = data + off;

	if ((void *)(ip + 1) > end || (void *)(ports + 2) > end)
		return -1;
	if (is_sctp(p)) {
		ip->saddr = r->src;
		ip->daddr = r->dst;
		lower_hops(skb, ip, r->hops);
		return ports[0] == r->sport && ports[1] == r->dport ? 0 : -1;
	}

	if ((void *)(check + 1) > end)
		return -1;
	__u64 was = sum_of6(&ip->saddr) + sum_of6(&ip->daddr), is = sum_of6(&r->src) + sum_of6(&r->dst);
	__u32 addrs = difference(was, is);
	__u32 both = difference((__u64)ports[0] + ports[1], (__u64)r->sport + r->dport);
	__u16 len = bpf_ntohs(ip->payload_len) - (__u16)(L4_OFF(p) - IP_OFF - sizeof(*ip));
	__u64 pseudo = was + bpf_htons(p->proto) + (__u64)bpf_htons(len);
	bool unfinished = segment_of(skb) || fold16(pseudo + (__u16) ~*check) == 0xffff;

	ip->saddr = r->src;
	ip->daddr = r->dst;
	lower_hops(skb, ip, r->hops);
	ports[0] = r->sport;
	ports[1] = r->dport;
	if (unfinished)
		return sum_by_helper(skb, off, addrs, both, 0);
	__u16 sum = (__u16)~fold16((__u64)addrs + both + (__u16) ~*check);
	*check = !sum && p->proto == IPPROTO_UDP ? 0xffff : sum;
	return 0;
}

/* ---- to tasks ---- */

/* The addresses of tasks that call a published port of their own node, by abi_flow.client6: flows have no room for them. */
LRU_MAP(callers6, __u64, struct in6_addr, 8192);

/* Called with each packet, so an entry that was evicted comes back. */
GLOBAL_SUBPROG int note_caller(const struct packet *p)
{
	if (!p)
		return 0;
	struct in6_addr src = p->src;
	__u64 mark = mark_of6(&src);

	if (is_loopback6(&src) || bpf_map_lookup_elem(&callers6, &mark))
		return 0;
	return (int)bpf_map_update_elem(&callers6, &mark, &src, BPF_ANY);
}

/* What stands for a client on a node, or for a hidden one. */
static __always_inline struct in6_addr node6(const struct abi_addr *net6, __be32 node)
{
	if (node == bpf_htonl(ABI_HIDDEN_CLIENT))
		return (struct in6_addr){ .in6_u.u6_addr32 = { bpf_htonl(0x01000000), 0, 0, node } };
	return (struct in6_addr){ .in6_u.u6_addr32 = { net6->w[0], net6->w[1], net6->w[2] ^ NODE6_BIT, node } };
}

/* The IPv6 address of task ip behind device ifindex. 0; -1: its network has none. */
static __always_inline int task6_at(__u32 ifindex, __be32 ip, struct in6_addr *a)
{
	struct abi_iface *i = bpf_map_lookup_elem(&ifaces, &ifindex);

	if (!i || !i->net6.w[0])
		return -1;
	__builtin_memcpy(a, &i->net6, sizeof(*a));
	a->in6_u.u6_addr32[3] = ip;
	return 0;
}

/* To the node of t, which translates. */
static __always_inline int send_on(struct __sk_buff *skb, const struct packet *p, const struct target *t,
                                   const struct origin *o)
{
	int rc = address_to(skb, t, o);

	if (rc != DIALLED)
		return rc;
	if (p->first)
		note_first(skb, p, 0, t->node, o->secret);
	return to_node(skb, t->node, published_vni(o->secret));
}

/* The same, but a client is told if the tunnel cannot take its packet. */
static __always_inline int send_flow_on(struct __sk_buff *skb, const struct packet *p, const struct target *t,
                                        const struct origin *o)
{
	__u32 mtu = is_underlay6() && o->hops && !o->secret ? tunnel_mtu() : 0;

	if (!mtu || !too_big(skb, p, mtu))
		return send_on(skb, p, t, o);
	event(TOO_BIG);
	return send_error6(skb, p, ERROR6_TOO_BIG, mtu);
}

/* Delivers a packet to task t of this node. k: key of its flow. */
static __always_inline int serve(struct __sk_buff *skb, const struct packet *p, const struct target *t,
                                 const struct origin *o, const struct abi_flow_key *k)
{
	struct rewrite6 r = { .src = p->src, .sport = k->pport, .dport = k->tport, .hops = o->hops };

	if (task6_at(t->ifindex, t->ip, &r.dst))
		return drop(DROP_IPV6);
	if (is_masked(o)) {
		r.src = node6((const void *)&r.dst, k->peer);
		if (note_caller(p))
			return drop(DROP_FLOW_FULL);
	}
	if (rewrite_all6(skb, p, &r))
		return drop(DROP_NAT);
	if (p->first) {
		(void)set_macs(skb, t->mac, 0);
		note_first(skb, p, t->ifindex, 0, false);
	}
	return to_task(skb, t->ifindex, t->mac, o->egress);
}

/* ---- to clients ---- */

/* Does the task that sent p on flow f see a node instead of the client? */
static __always_inline bool is_masqueraded(const struct packet *p, const struct abi_flow *f)
{
	return f->client != p->daddr;
}

/* The client's own address, when the task sent p to it on flow f. 0 or -1. */
static __always_inline int client_of(const struct packet *p, const struct abi_flow *f, struct in6_addr *out)
{
	*out = p->dst;
	if (f->client == NAME_OF_LOOPBACK) {
		*out = (struct in6_addr){ .in6_u.u6_addr32 = { 0, 0, 0, bpf_htonl(1) } };
	} else if (is_masqueraded(p, f)) {
		const struct in6_addr *caller = bpf_map_lookup_elem(&callers6, &f->client6);
		if (!caller)
			return -1;
		*out = *caller;
	}
	return 0;
}

/* Sends a translated answer to the client: from here if node is 0, else through that ingress node. */
static __always_inline int send_answer(struct __sk_buff *skb, __be32 node, const struct in6_addr *src,
                                       const struct in6_addr *dst, const __u8 *smac, bool secret)
{
	if (!node)
		return to_client6(skb, src, dst);
	if (set_macs(skb, reply_mac, smac))
		return drop(DROP_MALFORMED);
	return to_node(skb, node, published_vni(secret));
}

/* Sends a task's answer on flow f to the client, translated back. */
static __always_inline int give_back(struct __sk_buff *skb, const struct packet *p, const struct abi_flow *f)
{
	struct rewrite6 r = { .sport = f->dport, .dport = f->cport, .hops = p->ttl > 1 };
	__be32 node = f->flags & FLOW_DIRECT ? 0 : f->node;

	__builtin_memcpy(&r.src, &f->dst6, sizeof(r.src));
	if (client_of(p, f, &r.dst) || rewrite_all6(skb, p, &r))
		return drop(DROP_NAT);
	if (p->first) {
		if (node)
			(void)set_macs(skb, reply_mac, p->smac);
		note_first(skb, p, 0, node, f->flags & FLOW_ENCRYPTED);
	}
	if (p->proto == IPPROTO_UDP && !f->node)
		note_listener(skb);
	return send_answer(skb, node, &r.src, &r.dst, p->smac, f->flags & FLOW_ENCRYPTED);
}
