/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: IPv4 packets whose MAC address names the task that gets them, as on an Ethernet segment: to and from a task that
 *       is the gateway of others, and the copies of a multicast or broadcast
 *       (docs/internals/packet-path.md).
 * Cost: none for other packets. The main paths come here only where they would drop, or leave a packet to the host.
 */
#pragma once

#include "bpf/packet/next_hop.h"
#include "bpf/overlay/overlay.h"
#include "bpf/overlay/proxy.h"

/* Is it an address of a task or service of any network? The gateway of a bridge network is the machine's. */
GLOBAL_SUBPROG int is_inside(__be32 a)
{
	struct abi_subnet_key net = { .prefix = 128, .net = addr4(a) };

	return bpf_map_lookup_elem(&subnets, &net) && !is_host_addr(a);
}

/* Has the task chosen another task of its network as the next hop? */
static __always_inline bool has_next_hop(const struct packet *p, const struct abi_iface *i)
{
	return names_task(p->dmac, i);
}

/*
 * May a task send this packet, whose source is not its own, into its network? A router may, for addresses outside all
 * networks. The frame then names it to other nodes, also if it has a MAC address of its own choice.
 */
SUBPROG bool may_forward(struct __sk_buff *skb, const struct packet *p, const struct abi_iface *i)
{
	__u8 mac[ETH_ALEN] MAC;

	if (!(i->flags & IFACE_ROUTER) || !same_mac(p->smac, i->mac) || p->daddr == i->gateway.w[3])
		return false;
	if (in_subnet(i, p->saddr) || is_inside(p->saddr))
		return false;
	mac_of_address(i->ip.w[3], mac);
	return !set_macs(skb, p->dmac, mac);
}

static __always_inline bool has_multicast(const struct abi_segment *s)
{
	return s && (s->flags & SEGMENT_MULTICAST);
}

/* One step of copy_to_members(), whose result so far is rc. The verifier would follow its branches for each member. */
GLOBAL_SUBPROG int address_to_member(struct __sk_buff *skb, __be32 member, __be32 sender, int rc)
{
	__u8 mac[ETH_ALEN] MAC;

	if (member == sender)
		return rc;
	if (!rc)
		(void)bpf_clone_redirect(skb, skb->ifindex, BPF_F_INGRESS); /* a lost copy is a lost datagram */
	mac_of_address(member, mac);
	return bpf_skb_store_bytes(skb, 0, mac, sizeof(mac), 0) ? -1 : 0;
}

/*
 * Gives each member of the network but the sender a copy, in a frame for that member's MAC address. The copies come in by
 * the sender's device again. The packet itself is the last one. 0, or -1 if there is no other member.
 */
GLOBAL_SUBPROG int copy_to_members(struct __sk_buff *skb, __u32 vni, __be32 sender)
{
	const struct abi_segment *s = bpf_map_lookup_elem(&lans, &vni);
	int rc = -1;

	for (__u32 n = 0; s && n < ABI_MEMBERS && s->members[n]; n++)
		rc = address_to_member(skb, s->members[n], sender, rc);
	return rc;
}

static __always_inline bool is_for_all(const struct packet *p, const struct abi_iface *i)
{
	return is_multicast(p->daddr) || p->daddr == (i->net.w[3] | ~i->mask.w[3]);
}

/* The first step for BY_MAC from a task: BY_MAC again if the frame names one task by now, or a verdict. */
GLOBAL_SUBPROG int spread(struct __sk_buff *skb)
{
	__u32 ifindex = skb->ifindex;
	const struct abi_iface *i = bpf_map_lookup_elem(&ifaces, &ifindex);
	struct packet p = {};

	if (!i || parse4_rare(skb, &p))
		return drop(DROP_MALFORMED);
	if (!is_for_all(&p, i))
		return in_subnet(i, p.daddr) ? drop(DROP_UNKNOWN_DST) : BY_MAC;
	__u32 vni = i->vni;
	/* Every member gets every group, so nobody needs to know who has joined one. */
	if (!has_multicast(bpf_map_lookup_elem(&lans, &vni)) || p.proto == IPPROTO_IGMP)
		return drop(DROP_MULTICAST);
	if (p.saddr != i->ip.w[3] || !same_mac(p.smac, i->mac))
		return drop(DROP_SPOOF);
	return !(p.dmac[0] & 1) || !copy_to_members(skb, vni, p.saddr) ? BY_MAC : drop(DROP_MULTICAST);
}

/* Delivers a copy to a member of this node, or else a packet to a router. */
static __always_inline int deliver(struct __sk_buff *skb, struct packet *p, struct abi_endpoint *ep,
                                   const struct abi_who *who, bool copy)
{
	if (!copy && !is_router(ep))
		return drop(DROP_NO_ROUTER);
	/* Later fragments must not follow the first one: they go to all members too. */
	if (copy && p->proto == IPPROTO_UDP)
		p->first = 0;
	return to_endpoint(skb, p, ep, who);
}

/* The second step. Both tasks' policies hold as for a packet to the task's own address. */
GLOBAL_SUBPROG int send_by_mac(struct __sk_buff *skb)
{
	__u32 ifindex = skb->ifindex;
	const struct abi_iface *i = bpf_map_lookup_elem(&ifaces, &ifindex);
	struct abi_endpoint *ep;
	struct packet p = {};

	if (!i || parse4_rare(skb, &p))
		return drop(DROP_MALFORMED);
	ep = endpoint_of(i->vni, address_of_mac(p.dmac));
	if (!ep)
		return drop(DROP_UNKNOWN_DST);
	if (are_apart(i->flags | ep->flags))
		return drop(DROP_ISOLATED);
	if (i->ruled) {
		int why = policy_check(skb, &p, &i->who, &ep->who, i->ruled | CHECK_OUT);
		if (why)
			return drop(why);
	}
	add_net_stats(skb, &p, i->backend, true);
	if (!is_local(&ep->node))
		return to_node(skb, ep->node.w[3], vni_between(i, ep));
	return deliver(skb, &p, ep, &i->who, is_for_all(&p, i));
}

/* The service of the router on another node that sent p; NULL: the packet is of no router. */
static __always_inline const struct abi_who *router_of(const struct packet *p, const struct arrival *a,
                                                       const struct abi_segment *s, const struct abi_who *nobody)
{
	const struct abi_endpoint *from = endpoint_of(a->vni, address_of_mac(p->smac));

	if (is_inside(p->saddr))
		return 0;
	if (from)
		return from->node.w[3] == a->node ? &from->who : 0;
	/* With the nft driver a frame has its node's MAC address. */
	return s && (s->flags & SEGMENT_ROUTERS) && p->smac[1] == MAC_MARK ? nobody : 0;
}

/* BY_MAC from another node: the source or the destination is no task. That node has checked who may send it. */
GLOBAL_SUBPROG int arrived_by_mac(struct __sk_buff *skb, const struct arrival *a)
{
	if (!a)
		return TC_ACT_SHOT;
	__u32 vni = a->vni;
	const struct abi_segment *s = bpf_map_lookup_elem(&lans, &vni);
	struct abi_endpoint *ep, *from;
	struct abi_who nobody = {}; /* a global function takes no pointer to a constant */
	const struct abi_who *who;
	struct packet p = {};

	if (parse4_rare(skb, &p))
		return drop(DROP_MALFORMED);
	p.in = tunnel_device(skb, a);
	bool for_all = is_multicast(p.daddr) || (s && p.daddr == s->broadcast);
	if (for_all && !has_multicast(s))
		return drop(DROP_MULTICAST);
	from = endpoint_of(vni, p.saddr);
	ep = endpoint_of(vni, address_of_mac(p.dmac));
	if (from)
		who = from->node.w[3] == a->node ? &from->who : 0;
	else
		who = ep && p.daddr == address_of_mac(p.dmac) ? router_of(&p, a, s, &nobody) : 0;
	if (!who)
		return drop(DROP_UNKNOWN_SRC);
	if (!ep || (from && !for_all && is_inside(p.daddr)))
		return drop(DROP_UNKNOWN_DST);
	if (are_secret(ep->flags) && !a->secret)
		return drop(DROP_CLEAR);
	return from ? deliver(skb, &p, ep, who, for_all) : to_endpoint(skb, &p, ep, who);
}
