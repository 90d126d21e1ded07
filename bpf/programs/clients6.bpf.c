// SPDX-License-Identifier: GPL-2.0-or-later
/*
 * Hook: published ports over IPv6. The programs at the hooks hand over to this one by "clients6", which is empty until the
 *       ingress network has IPv6.
 */
#define MESH_IPV6
#include "bpf/published/icmp.h"
#include "bpf/outside/outside6.h"

static __always_inline bool is_link_local(const struct in6_addr *a)
{
	return (a->in6_u.u6_addr32[0] & bpf_htonl(0xffc00000)) == bpf_htonl(0xfe800000);
}

/* Returned instead of a verdict, for an unchanged packet: another function goes on with it. */
enum { IS_ICMP = -20, IS_LATER_FRAGMENT, IS_FOR_OWN_PORT };

/* A client's packet: from a link of the node, from a task that task6() has checked, or from the node itself through lo. */
GLOBAL_SUBPROG int uplink6(struct __sk_buff *skb)
{
	bool own = skb->ifindex == config.lo_ifindex;
	struct origin o = { .egress = own, .hops = !own };
	struct abi_published port;
	struct packet p = {};

	if (parse_client6(skb, &p))
		return p.proto == IPPROTO_ICMPV6 ? IS_ICMP : TC_ACT_UNSPEC;
	if (p.fragment)
		return IS_LATER_FRAGMENT;
	port = port_dialled(&p);
	if (!is_published(port) || !(is_host_addr6(&p.dst) || (own && is_loopback6(&p.dst))) || is_link_local(&p.src))
		return TC_ACT_UNSPEC;
	if (own ? is_loopback6(&p.src) : skb->cb[CB_ENTRY] == ENTRY_TASK)
		o.mac_flags = MAC_MASQ;
	if (port.kind == PORT_HOST && is_outside(&o) && is_for_former_holder(&p, port.target))
		return TC_ACT_UNSPEC;
	return take_in(skb, &p, port, &o);
}

/* What note_way_in() has left in the packet. */
static __always_inline struct arrival arrival_of(const struct __sk_buff *skb)
{
	return (struct arrival){ .node = skb->cb[CB_NODE], .vni = ingress_vni(), .secret = skb->cb[CB_SECRET] };
}

/* From another node: a client's packet to a task here, or an answer to a client of ours. */
GLOBAL_SUBPROG int vxlan6(struct __sk_buff *skb)
{
	struct arrival a = arrival_of(skb);
	struct packet p = {};

	if (!is_node(a.node))
		return drop(DROP_UNKNOWN_NODE);
	if (parse_client6(skb, &p))
		return p.proto == IPPROTO_ICMPV6 ? IS_ICMP : drop(DROP_MALFORMED);
	p.in = tunnel_device(skb, &a);
	if (is_answer_mac(p.dmac)) {
		if (!a.secret && !p.fragment && must_be_secret(port_answering(&p)))
			return drop(DROP_CLEAR);
		if (!is_host_addr6(&p.src) && !is_loopback6(&p.src))
			return drop(DROP_UNKNOWN_SRC);
		if (p.proto == IPPROTO_UDP)
			note_listener(skb);
		return to_client6(skb, &p.src, &p.dst);
	}
	return p.fragment ? IS_LATER_FRAGMENT : from_ingress(skb, &p, &a);
}

/* The flow that p answers. A client with the same name and port as another has a flow of its own. */
static __always_inline struct abi_flow *flow_to_client(const struct packet *p, __be32 task)
{
	struct abi_flow *f = flow_of_answer(p, task);

	return f && (is_masqueraded(p, f) || f->client6 == mark_of6(&p->dst)) ? f : 0;
}

/* The same for a packet as it comes from a task, whose addresses are renamed to those in the flow's key. */
static __always_inline struct abi_flow *flow_from_task(const struct abi_iface *i, struct packet *p)
{
	struct in6_addr node = node6(&i->net6, p->dst.in6_u.u6_addr32[3]);

	p->saddr = p->src.in6_u.u6_addr32[3];
	if (is_same6(&node, &p->dst))
		p->daddr = p->dst.in6_u.u6_addr32[3];
	return flow_to_client(p, p->saddr);
}

static __always_inline bool is_published_here(const struct packet *p)
{
	return is_published(port_dialled(p)) && is_host_addr6(&p->dst);
}

/* Leaves a task's packet to the host, or to a port that it publishes. p: NULL for a packet without ports. */
static __always_inline int leave(struct __sk_buff *skb, const struct abi_iface *i, const struct packet *p)
{
	int rc = outside6(skb, i);

	if (rc == TC_ACT_OK && p && is_published_here(p))
		return IS_FOR_OWN_PORT;
	if (rc == TC_ACT_OK && p && p->proto == IPPROTO_UDP && !p->fragment)
		note_sent(p);
	if (rc != NO_WAY_OUT)
		return rc;
	/* So that the task tries IPv4 at once. */
	return p ? send_error6(skb, p, ERROR6_NO_ROUTE, 0) : drop(DROP_IPV6);
}

/* A task's packet to an address that is not of its network: an answer to a client, or for the outside. */
GLOBAL_SUBPROG int task6(struct __sk_buff *skb)
{
	__u32 ifindex = skb->ifindex;
	struct abi_iface *i = bpf_map_lookup_elem(&ifaces, &ifindex);
	struct abi_flow *f;
	struct packet p = {};

	if (!i)
		return drop(DROP_IPV6);
	if (parse_client6(skb, &p))
		return p.proto == IPPROTO_ICMPV6 ? IS_ICMP : leave(skb, i, NULL);
	if (p.fragment)
		return IS_LATER_FRAGMENT;
	f = flow_from_task(i, &p);
	bool unbound = !f && may_answer_for_published(i, &p) && same_mac(p.smac, i->mac);
	if (unbound)
		f = flow_to_client(&p, i->published.w[3]);
	if (!f || f->task != i->task)
		return leave(skb, i, &p);
	note_answer(f, unbound ? skb->ifindex : 0);
	return answer(skb, &p, f);
}

/* ---- fragments ---- */

/* Where a fragment from another node goes that came before its first one. NULL: nowhere. */
static __always_inline struct fragment6 *early_way(const struct packet *p, const struct arrival *a, struct fragment6 *f)
{
	struct target t;
	__be32 mask;

	if (!task_of_fragment(p, a, &t, &mask) || task6_at(t.ifindex, t.ip, &f->dst))
		return 0;
	f->src = mask ? node6((const void *)&f->dst, mask) : p->src;
	f->ifindex = t.ifindex;
	copy_mac(f->dmac, t.mac);
	return f;
}

/* A later fragment, from any hook: goes where the first one went. */
GLOBAL_SUBPROG int follow6(struct __sk_buff *skb)
{
	__u32 ifindex = skb->ifindex;
	struct abi_iface *i = bpf_map_lookup_elem(&ifaces, &ifindex);
	struct arrival a = arrival_of(skb);
	struct packet p = {};

	if (parse_client6(skb, &p))
		return TC_ACT_UNSPEC;
	if (a.node)
		p.in = tunnel_device(skb, &a);
	struct abi_fragment_key k = fragment_key(&p);
	struct fragment6 *f = bpf_map_lookup_elem(&fragments6, &k);
	struct fragment6 early = {};
	if (!f && a.node)
		f = early_way(&p, &a, &early);
	struct ipv6hdr *ip = data_of(skb) + IP_OFF;
	if (!f && i)
		return leave(skb, i, NULL);
	if (!f)
		return a.node ? drop(DROP_FRAGMENT) : TC_ACT_UNSPEC;
	if ((void *)(ip + 1) > end_of(skb))
		return drop(DROP_MALFORMED);
	event(FRAGMENT);
	/* Nothing in the packet balances the addresses in CHECKSUM_COMPLETE. */
	__u64 was = sum_of6(&ip->saddr) + sum_of6(&ip->daddr), is = sum_of6(&f->src) + sum_of6(&f->dst);
	ip->saddr = f->src;
	ip->daddr = f->dst;
	lower_hops(skb, ip, f->hops < ip->hop_limit ? f->hops : 0);
	bpf_csum_update(skb, difference(was, is));
	if (f->ifindex)
		return to_task(skb, f->ifindex, f->dmac, ifindex == config.lo_ifindex);
	if (!f->node)
		return to_client6(skb, &f->src, &f->dst);
	if (set_macs(skb, f->dmac, f->smac))
		return drop(DROP_MALFORMED);
	return to_node(skb, f->node, published_vni(f->secret));
}

/* ---- ICMPv6 errors ---- */

/* From a client, a router on the way to one, or this host's stack through lo. */
GLOBAL_SUBPROG int uplink_error6(struct __sk_buff *skb)
{
	struct error x = { .o = { .hops = 1, .egress = skb->ifindex == config.lo_ifindex } };
	struct abi_published port;

	if (parse_error6(skb, &x.c))
		return TC_ACT_UNSPEC;
	port = port_dialled(&x.c);
	if (!is_published(port) || (port.flags & PORT_CLOSED_HERE) || !is_host_addr6(&x.c.dst))
		return TC_ACT_UNSPEC;
	if (x.c.ttl <= 1 && last_hop(skb))
		return TC_ACT_SHOT;
	if (!task_of_error(&x, port))
		return TC_ACT_UNSPEC;
	return x.t.node ? send_on(skb, &x.c, &x.t, &x.o) : icmp_to_task(skb, &x.c, &x);
}

/* From another node: to a task here, or a task's error to a client of ours. */
GLOBAL_SUBPROG int vxlan_error6(struct __sk_buff *skb)
{
	bool secret = skb->cb[CB_SECRET];
	struct abi_published port;
	struct abi_endpoint *ep;
	struct error x = {};

	if (parse_error6(skb, &x.c))
		return drop(DROP_ICMP);
	if (is_answer_mac(x.c.dmac)) {
		if (!secret && must_be_secret(port_answering(&x.c)))
			return drop(DROP_CLEAR);
		/* The quoted packet went from the client to an address of this node. */
		if (!is_host_addr6(&x.c.src) && !is_loopback6(&x.c.src))
			return drop(DROP_UNKNOWN_SRC);
		return to_client6(skb, &x.c.src, &x.c.dst);
	}
	port = port_dialled(&x.c);
	if (!is_published(port) || port.kind != PORT_MESH)
		return drop(DROP_ICMP);
	if (!secret && must_be_secret(port))
		return drop(DROP_CLEAR);
	__builtin_memcpy(&x.t.ip, x.c.dmac + 2, 4);
	__builtin_memcpy(&x.o.node, x.c.smac + 2, 4);
	x.o.mac_flags = x.c.smac[1] & MAC_HOP;
	x.service = port.service;
	x.port = port.target;
	ep = endpoint_of(ingress_vni(), x.t.ip);
	if (ep && ep->ifindex)
		target_of_endpoint(&x.t, ep, x.t.ip);
	return icmp_to_task(skb, &x.c, &x);
}

/* From a task, about a client's packet. */
GLOBAL_SUBPROG int task_error6(struct __sk_buff *skb)
{
	__u32 ifindex = skb->ifindex;
	struct abi_iface *i = bpf_map_lookup_elem(&ifaces, &ifindex);
	struct rewrite6 r = {};
	struct abi_flow *f;
	struct packet c;

	if (!i)
		return drop(DROP_IPV6);
	if (parse_error6(skb, &c)) /* an echo request, say */
		return leave(skb, i, NULL);
	c.tcp |= TCP_SYN; /* so that "syns" is searched, too */
	f = flow_from_task(i, &c);
	if (!f && may_answer_for_published(i, &c)) {
		f = flow_to_client(&c, i->published.w[3]);
		f = f && f->answered_by == skb->ifindex ? f : 0;
	}
	if (!f || f->task != i->task)
		return leave(skb, i, NULL);
	__builtin_memcpy(&r.dst, &f->dst6, sizeof(r.dst));
	r.sport = f->cport;
	r.dport = f->dport;
	r.hops = c.ttl > 1;
	__be32 node = f->flags & FLOW_DIRECT ? 0 : f->node;
	if (client_of(&c, f, &r.src) || rewrite_error6(skb, &r, true))
		return drop(DROP_NAT);
	return send_answer(skb, node, &r.dst, &r.src, c.smac, f->flags & FLOW_ENCRYPTED);
}

SEC("tc")
int inbound6(struct __sk_buff *skb)
{
	bool of_task = skb->cb[CB_ENTRY] == ENTRY_TASK, tunnelled = skb->cb[CB_VNI] != NO_TUNNEL;

	if (!tunnelled)
		skb->cb[CB_NODE] = 0;
	int rc = of_task ? task6(skb) : tunnelled ? vxlan6(skb) : IS_FOR_OWN_PORT;

	if (rc == IS_FOR_OWN_PORT)
		rc = uplink6(skb);
	if (rc == IS_LATER_FRAGMENT)
		rc = follow6(skb);
	else if (rc == IS_ICMP)
		rc = of_task ? task_error6(skb) : tunnelled ? vxlan_error6(skb) : uplink_error6(skb);
	return trace_pass(skb, rc);
}

char LICENSE[] SEC("license") = "GPL";
