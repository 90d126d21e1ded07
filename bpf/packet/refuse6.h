/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: answers a packet with an ICMPv6 error, from the packet's destination address. */
#pragma once

#include "bpf/packet/tc.h"

enum { ERROR6_NO_ROUTE = 1, ERROR6_TOO_BIG = 2 };

struct refusal6 {
	struct icmp4 icmp;
	struct ipv6hdr about;
	__u8 data[16]; /* the ports, also behind a fragment header */
};
static_assert(sizeof(struct refusal6) == 64, "no padding");

/*
 * A device that was to finish the packet's checksum still writes one where TCP or UDP had it. So the error then has a
 * header of destination options there, with one option that receivers skip (0x1e, RFC 4727).
 */
#define ROOM6 24
#define ROOM6_BEGINS bpf_htonl(IPPROTO_ICMPV6 << 24 | (ROOM6 / 8 - 1) << 16 | 0x1e << 8 | (ROOM6 - 4))

/* Turns the packet into the error. 0 or -1. */
GLOBAL_SUBPROG int make_error6(struct __sk_buff *skb, const struct packet *p, __u8 type, __u32 mtu)
{
	if (!p)
		return -1;
	const __u32 head = IP_OFF + sizeof(struct ipv6hdr);
	struct refusal6 m = { .icmp = { .type = type, .rest = bpf_htonl(mtu) } };
	struct ipv6hdr *ip = data_of(skb) + IP_OFF;
	__u16 *check = data_of(skb) + L4_OFF(p) + CHECK_OFF(p->proto);

	if ((void *)(ip + 1) > end_of(skb) || (void *)(check + 1) > end_of(skb))
		return -1;
	__u32 room = is_unfinished6(ip, *check) ? ROOM6 : 0;
	if (bpf_skb_change_tail(skb, head + room + sizeof(m), 0) ||
	    bpf_skb_load_bytes(skb, IP_OFF, &m.about, sizeof(m.about) + sizeof(m.data)))
		return -1;
	__s64 sum = bpf_csum_diff(0, 0, (void *)&m.about.saddr, 32, bpf_htonl(sizeof(m) + IPPROTO_ICMPV6));
	m.icmp.check = (__u16)~fold16((__u32)bpf_csum_diff(0, 0, (void *)&m, sizeof(m), (__u32)sum));
	if (bpf_skb_store_bytes(skb, head + room, &m, sizeof(m), 0))
		return -1;
	ip = data_of(skb) + IP_OFF;
	if ((void *)(ip + 1) + ROOM6 > end_of(skb))
		return -1;
	*(__be32 *)ip = bpf_htonl(6 << 28);
	ip->payload_len = bpf_htons((__u16)(room + sizeof(m)));
	ip->nexthdr = room ? IPPROTO_DSTOPTS : IPPROTO_ICMPV6;
	ip->hop_limit = 64;
	ip->saddr = p->dst;
	ip->daddr = p->src;
	if (room)
		*(__be32 *)(ip + 1) = ROOM6_BEGINS;
	return set_macs(skb, p->smac, p->dmac);
}

/* p has ports. */
static __always_inline int send_error6(struct __sk_buff *skb, const struct packet *p, __u8 type, __u32 mtu)
{
	return make_error6(skb, p, type, mtu) ? drop(DROP_NAT) : bounce(skb);
}
