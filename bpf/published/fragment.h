/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: IP fragments, which follow the first of their packet because only that has ports; and packets too big for a
 *       tunnel. Fragments are not held back: one that arrives before the first is not recognised.
 */
#pragma once

#include "bpf/tunnel/encap.h"
#include "bpf/maps/handover.h"
#include "bpf/packet/route.h"

static __always_inline struct abi_fragment_key fragment_key(const struct packet *p)
{
	return (struct abi_fragment_key){
		.saddr = p->saddr, .daddr = p->daddr, .ifindex = p->in, .id = p->id, .proto = p->proto
	};
}

/*
 * Stores where first fragment p went and what it was rewritten to (skb), for the later ones. It went to ifindex (a
 * task's) or to node; both 0: to a client.
 */
GLOBAL_SUBPROG int fragment_note(struct __sk_buff *skb, const struct packet *p, __u32 ifindex, __be32 node, __u32 vni)
{
	if (!p)
		return 0;
	struct abi_fragment_key k = fragment_key(p);
	struct ethhdr *eth = data_of(skb);
	struct iphdr *ip = data_of(skb) + IP_OFF;

	if ((void *)(ip + 1) > end_of(skb))
		return 0;
	struct abi_fragment v = { .saddr = ip->saddr,
		                  .daddr = ip->daddr,
		                  .ifindex = ifindex,
		                  .node = node,
		                  .vni = vni,
		                  .hops = p->ttl - ip->ttl };
	copy_mac(v.dmac, eth->h_dest);
	copy_mac(v.smac, eth->h_source);
	return (int)lru_put(fragments, TABLE_FRAGMENTS, &k, &v);
}

/*
 * Sends a later fragment where the first went. -1: that is not known; NOT_KNOWN: the old program may know. Called
 * before the main path, not from it: the two stack frames together would exceed BPF's 512 bytes.
 */
GLOBAL_SUBPROG int fragment_follow(struct __sk_buff *skb, __u32 in, bool egress)
{
	struct abi_fragment *f;
	struct packet p = {};

	if (parse4_rare(skb, &p))
		return -1;
	p.in = in;
	struct abi_fragment_key k = fragment_key(&p);
	struct rewrite r = rewrite_of(&p);
	f = lru_get(fragments, &k);
	if (!f)
		return phase() == PHASE_COPYING ? NOT_KNOWN : -1;
	if (f->hops && p.ttl <= f->hops && last_hop(skb))
		return TC_ACT_SHOT;
	event(FRAGMENT);
	r.saddr = f->saddr;
	r.daddr = f->daddr;
	r.hops = f->hops;
	if (rewrite(skb, &p, &r))
		return drop(DROP_NAT);
	if (!f->ifindex && !f->node)
		return to_client(skb, f->saddr, f->daddr);
	if (set_macs(skb, f->dmac, f->smac))
		return drop(DROP_NAT);
	return f->ifindex ? to_task(skb, f->ifindex, f->dmac, egress) : to_node(skb, f->node, f->vni);
}

/* ---- too big ---- */

struct too_big_reply {
	struct icmp4 icmp;
	struct iphdr about;
	__u8 data[8];
};
static_assert(sizeof(struct too_big_reply) == 36, "two headers and eight bytes");

/* Is the transport checksum unfinished (CHECKSUM_PARTIAL)? */
static __always_inline bool is_left_to_device(struct __sk_buff *skb, const struct packet *p)
{
	struct iphdr *ip = data_of(skb) + IP_OFF;
	__u16 *check = data_of(skb) + L4_OFF(p) + CHECK_OFF(p->proto);

	return (void *)(ip + 1) <= end_of(skb) && (void *)(check + 1) <= end_of(skb) && is_unfinished(ip, *check);
}

/*
 * Answers with ICMP "fragmentation needed", from the packet's destination address. IP options of the packet are not
 * repeated.
 * Sums: a device that was to finish the packet's checksum still adds up everything from the old transport header on and
 * writes the result into the old checksum field. There the reply has empty IP options. All that follows them sums to
 * zero, so the device writes zero, and the IP header's own checksum stays right.
 */
#define ROOM_FOR_SUM 5 /* 32-bit words from the transport header to the end of TCP's checksum field */
GLOBAL_SUBPROG int say_too_big(struct __sk_buff *skb, const struct packet *p, __u32 mtu)
{
	if (!p)
		return TC_ACT_SHOT;
	/* One after the other in the same memory: Linux 6.1 allows this function and its callers 512 bytes. */
	union {
		struct too_big_reply m;
		struct {
			struct iphdr ip;
			__u8 options[40];
		} head;
	} u = { .m = { .icmp = { .type = 3, .code = 4, .rest = bpf_htonl(mtu) } } };
	__u32 l4 = L4_OFF(p), words = 5;

	if (is_left_to_device(skb, p))
		words = (l4 - IP_OFF) / 4 + ROOM_FOR_SUM;
	if (words < 5 || words > 15 || bpf_skb_load_bytes(skb, IP_OFF, &u.m.about, sizeof(u.m.about)) ||
	    bpf_skb_load_bytes(skb, l4, u.m.data, sizeof(u.m.data)))
		return drop(DROP_NAT);
	u.m.about.ihl = 5;
	u.m.icmp.check = (__u16)~fold16((__u32)bpf_csum_diff(0, 0, (__be32 *)&u.m, sizeof(u.m), 0));
	if (bpf_skb_change_tail(skb, IP_OFF + words * 4 + sizeof(u.m), 0) ||
	    bpf_skb_store_bytes(skb, IP_OFF + words * 4, &u.m, sizeof(u.m), 0))
		return drop(DROP_NAT);
	__builtin_memset(&u.head, 0, sizeof(u.head));
	u.head.ip = (struct iphdr){
		.version = 4, .ihl = words, .ttl = 64, .protocol = IPPROTO_ICMP, .saddr = p->daddr, .daddr = p->saddr
	};
	u.head.ip.tot_len = bpf_htons((__u16)(words * 4 + sizeof(u.m)));
	u.head.ip.check = (__u16)~fold16((__u32)bpf_csum_diff(0, 0, (__be32 *)&u.head.ip, sizeof(u.head.ip), 0));
	if (bpf_skb_store_bytes(skb, IP_OFF, &u.head, words * 4, 0) || set_macs(skb, p->smac, p->dmac))
		return drop(DROP_NAT);
	event(TOO_BIG);
	return bounce(skb);
}

/*
 * Clears DF on a datagram from this host, which may need fragmenting on its way to the task's node. An ICMP error would
 * not help: the sender's route to its own address has lo's MTU. Sets an IP id as well, which the kernel omits with DF.
 */
static __attribute__((noinline, unused)) int may_be_cut(struct __sk_buff *skb)
{
	struct iphdr *ip = data_of(skb) + IP_OFF;
	__u64 sum;

	if ((void *)(ip + 1) > end_of(skb))
		return -1;
	sum = (__u64)(__u16)~ip->check + (__u16)~ip->id + (__u16)~ip->frag_off;
	ip->id = (__be16)bpf_get_prandom_u32();
	ip->frag_off &= bpf_htons(0xbfff);
	ip->check = (__u16)~fold16(sum + ip->id + ip->frag_off);
	return 0;
}
