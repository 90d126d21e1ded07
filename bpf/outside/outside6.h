/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what a task sends to the outside by IPv6. The host routes and masquerades it, as over IPv4. */
#pragma once

#include "bpf/overlay/policy.h"
#include "bpf/packet/extension6.h"
#include "bpf/packet/next_hop.h"

/* Other nodes would take it for a tunnelled packet of this node. */
static __noinline bool is_for_tunnels(struct __sk_buff *skb)
{
	struct packet p;
	__be16 port;

	if (!parse_ip6(skb, &p) || (p.proto != IPPROTO_UDP && skip_extensions(skb, &p)))
		return false;
	return p.proto == IPPROTO_UDP && !p.fragment && config.tunnel_port &&
	       !bpf_skb_load_bytes(skb, L4_OFF(&p) + offsetof(struct udphdr, dest), &port, sizeof(port)) &&
	       port == config.tunnel_port;
}

/* As may_leave(). What stands behind headers that we do not know needs a rule for all ports. */
static __noinline bool may_leave6(struct __sk_buff *skb, const struct abi_iface *i)
{
	struct packet p;
	struct abi_addr to;
	struct ipv6hdr *ip = parse_ip6(skb, &p);

	if (!ip)
		return false;
	__builtin_memcpy(&to, &ip->daddr, sizeof(to));
	if (!has_ports(&p) && p.proto != IPPROTO_ICMPV6)
		(void)skip_extensions(skb, &p);
	if (p.fragment)
		return true;
	if (has_ports(&p) && parse_ports(skb, &p))
		return false;
	if ((p.proto == IPPROTO_TCP && !may_be_syn(&p)) || (p.proto == IPPROTO_ICMPV6 && !is_question(skb, &p)))
		return true;
	return is_named(&i->who, RULE_TO_ADDR, p.dport, &to) ||
	       (!is_special6(&to) && is_granted(&i->grantee, p.dport, &to));
}

/* A packet that came in by a task's interface i, for an address that is not of its network. */
GLOBAL_SUBPROG int outside6(struct __sk_buff *skb, const struct abi_iface *i)
{
	struct abi_subnet_key net = { .prefix = 128 };

	pull(skb, IP_OFF + sizeof(struct ipv6hdr));
	struct ethhdr *eth = data_of(skb);
	struct ipv6hdr *ip = (void *)(eth + 1);

	if (!i || (void *)(ip + 1) > end_of(skb))
		return drop(DROP_MALFORMED);
	const __be32 *from = ip->saddr.in6_u.u6_addr32;
	if (((from[0] ^ i->net6.w[0]) | (from[1] ^ i->net6.w[1]) | (from[2] ^ i->net6.w[2]) | (from[3] ^ i->ip.w[3])) ||
	    !same_mac(eth->h_source, i->mac))
		return drop(DROP_SPOOF);
	/* Routers carry IPv4 only, and what is meant for one must not leave past it. */
	if (!(i->flags & IFACE_OUT6) || names_task(eth->h_dest, i))
		return NO_WAY_OUT;
	__builtin_memcpy(&net.net, &ip->daddr, sizeof(net.net));
	if (bpf_map_lookup_elem(&subnets, &net))
		return drop(DROP_ISOLATED);
	if ((i->ruled & POLICY_TO) && !may_leave6(skb, i))
		return drop_leaving(skb, i);
	return is_for_tunnels(skb) ? drop(DROP_TUNNEL_PORT) : TC_ACT_OK;
}
