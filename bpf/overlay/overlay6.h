/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  IPv6 between tasks of a network. An IPv6 address is the network's prefix and then the IPv4 address of the same
 *        task or service, so the tables of IPv4 serve both (docs/internals/ipv6.md): here struct packet holds the
 *        last 4 bytes of each address.
 * Scope: bpf/outside/outside6.h has what leaves a network. Behind an extension header, ports are looked for only in
 *        fragments of UDP from and to a service address.
 */
#pragma once

#include <linux/ipv6.h>

#include "bpf/packet/extension6.h"
#include "bpf/overlay/overlay.h"
#include "bpf/overlay/proxy.h"

enum { ECHO6_REPLY = 129, ND_SOLICIT = 135, ND_ADVERT = 136 };
enum { ND_SOURCE_MAC = 1, ND_TARGET_MAC = 2 };
#define ND_FLAGS bpf_htonl(0x60000000) /* solicited, override */
#define GATEWAY6 bpf_htonl(1)          /* the gateway is PREFIX::1 */

struct nd6 {
	__u8 type, code;
	__be16 check;
	__be32 flags;
	struct in6_addr target;
	__u8 option, words; /* length in units of 8 bytes */
	__u8 mac[ETH_ALEN];
};
static_assert(sizeof(struct nd6) == 32, "a question with the asker's MAC");

static __always_inline __be32 *words_of(struct in6_addr *a)
{
	return a->in6_u.u6_addr32;
}

static __always_inline __be32 last_of(const struct in6_addr *a)
{
	return a->in6_u.u6_addr32[3];
}

static __always_inline bool has_prefix(const struct in6_addr *a, const struct abi_addr *net6)
{
	const __be32 *w = a->in6_u.u6_addr32;

	return ((w[0] ^ net6->w[0]) | (w[1] ^ net6->w[1]) | (w[2] ^ net6->w[2])) == 0;
}

/* Stands a for a client at ::1 of a node? A task with a prefix of 64 bits takes it for a neighbour. */
static __always_inline bool stands_for_node(const struct in6_addr *a, const struct abi_addr *net6)
{
	const __be32 *w = a->in6_u.u6_addr32;

	return ((w[0] ^ net6->w[0]) | (w[1] ^ net6->w[1]) | (w[2] ^ net6->w[2] ^ NODE6_BIT)) == 0;
}

/* Parses a frame whose EtherType is IPv6. 0 or -1. */
static __always_inline int parse6(struct __sk_buff *skb, struct packet *p)
{
	struct ipv6hdr *ip = parse_ip6(skb, p);

	if (!ip)
		return -1;
	p->saddr = last_of(&ip->saddr);
	p->daddr = last_of(&ip->daddr);
	return parse_ports(skb, p);
}

/* Makes p a packet of UDP with its ports, if it is a fragment of one. "fragments" has the ports for the later ones. */
GLOBAL_SUBPROG int find_ports6(struct __sk_buff *skb, struct packet *p)
{
	const __u32 at = IP_OFF + sizeof(struct ipv6hdr);
	struct abi_fragment v = {};
	struct extension h;

	if (!p || bpf_skb_load_bytes(skb, at, &h, sizeof(h)) || h.next != IPPROTO_UDP)
		return 0;
	struct abi_fragment_key k = {
		.saddr = p->saddr, .daddr = p->daddr, .ifindex = h.id, .proto = IPPROTO_FRAGMENT
	};
	bool later = h.at & bpf_htons(0xfff8);
	const struct abi_fragment *first = later ? lru_get(fragments, &k) : &v;

	if (!first)
		return 0;
	if (!later &&
	    (bpf_skb_load_bytes(skb, at + sizeof(h), &v.saddr, 4) || lru_put(fragments, TABLE_FRAGMENTS, &k, &v)))
		return 0;
	__builtin_memcpy(&p->sport, &first->saddr, 4);
	p->proto = IPPROTO_UDP;
	p->fragment = later;
	p->first = !later;
	return 0;
}

/* Changes the last 4 bytes of the addresses. 0 or -1. p stays as parsed, and has ports. */
GLOBAL_SUBPROG int rewrite6(struct __sk_buff *skb, const struct packet *p, __be32 saddr, __be32 daddr)
{
	if (!p)
		return -1;
	void *data = data_of(skb), *end = end_of(skb);
	struct ipv6hdr *ip = data + IP_OFF;
	__u32 diff = fold16((__u64)(__u32)~p->saddr + saddr + (__u32)~p->daddr + daddr);
	__u32 off = IP_OFF + sizeof(*ip) + (p->first ? sizeof(struct extension) : 0) + CHECK_OFF(p->proto);
	__u16 *check = data + off;

	if ((void *)(ip + 1) > end)
		return -1;
	if (is_sctp(p)) {
		words_of(&ip->saddr)[3] = saddr;
		words_of(&ip->daddr)[3] = daddr;
		return 0;
	}

	if ((void *)(check + 1) > end)
		return -1;
	bool unfinished = segment_of(skb) || is_unfinished6(ip, *check);
	words_of(&ip->saddr)[3] = saddr;
	words_of(&ip->daddr)[3] = daddr;
	if (p->fragment)
		return 0;
	if (unfinished)
		return (int)bpf_l4_csum_replace(skb, off, 0, diff, BPF_F_PSEUDO_HDR);
	/* CHECKSUM_COMPLETE stays right: the addresses and the checksum balance each other. */
	__u16 sum = (__u16)~fold16((__u64)diff + (__u16) ~*check);
	*check = !sum && p->proto == IPPROTO_UDP ? 0xffff : sum;
	return 0;
}

/* As undo_vip(), and for ICMP errors, too. 0 or -1. */
GLOBAL_SUBPROG int undo_vip6(struct __sk_buff *skb, struct packet *p)
{
	if (!p)
		return 0;
	if (p->proto == IPPROTO_ICMPV6)
		(void)error_from_backend6(skb, p); /* other ICMP passes as it is */
	if (p->proto == IPPROTO_FRAGMENT)
		find_ports6(skb, p);
	if (!has_ports(p))
		return 0;
	struct abi_flow_key k = {
		.task = p->daddr, .peer = p->saddr, .tport = p->dport, .pport = p->sport, .proto = p->proto, .v6 = 1
	};
	struct abi_flow *f = proto_get(vip_flows, k.proto == IPPROTO_UDP, &k);

	if (f && k.proto == IPPROTO_UDP)
		note_datagram_of_task(f);
	return f ? rewrite6(skb, p, f->dst, p->daddr) : 0;
}

/* Delivers to a task of this node, from a task of who. */
static __always_inline int to_endpoint6(struct __sk_buff *skb, struct packet *p, const struct abi_endpoint *ep,
                                        const struct abi_who *who)
{
	__u32 ifindex = ep->ifindex;
	__u8 mac[ETH_ALEN] MAC;

	if (!ifindex)
		return drop(DROP_NOT_LOCAL);
	if (ep->ruled) {
		int why = policy_check(skb, p, &ep->who, who, ep->ruled | CHECK_IPV6);
		if (why)
			return drop(why);
	}
	copy_mac(mac, ep->mac);
	add_net_stats(skb, p, ep->backend, false);
	if ((ep->flags & ENDPOINT_VIP_FLOWS) && undo_vip6(skb, p))
		return drop(DROP_NAT);
	return to_task(skb, ifindex, mac, false);
}

/* A packet from another node, which has checked its prefixes. */
GLOBAL_SUBPROG int arrived6(struct __sk_buff *skb, const struct arrival *a)
{
	if (!a)
		return TC_ACT_SHOT;
	struct abi_endpoint *from, *ep;
	struct packet p;

	if (!is_node(a->node))
		return drop(DROP_UNKNOWN_NODE);
	if (parse6(skb, &p))
		return drop(DROP_MALFORMED);
	from = endpoint_of(a->vni, p.saddr);
	if (!from || from->node.w[3] != a->node)
		return drop(DROP_UNKNOWN_SRC);
	ep = endpoint_of(a->vni, p.daddr);
	if (!ep)
		return drop(DROP_UNKNOWN_DST);
	int why = check_ends(NULL, from, ep, a);
	return why ? drop(why) : to_endpoint6(skb, &p, ep, &from->who);
}
