/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: parses an IPv4 packet and rewrites its IP header, for tc and XDP alike. Every drop goes through drop(). */
#pragma once

#include <stddef.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <linux/in.h>
#include <linux/in6.h>
#include <linux/ip.h>
#include <linux/ipv6.h>
#include <linux/tcp.h>
#include <linux/udp.h>
#include <linux/pkt_cls.h>

#include "bpf/observe/trace.h"
#include "bpf/packet/sum.h"

#ifndef AF_INET
#define AF_INET 2
#endif
#ifndef AF_INET6
#define AF_INET6 10
#endif
/* linux/icmp.h and linux/if_arp.h include the C library. */
enum { ICMP_ECHO_REPLY = 0, ICMP_ECHO_REQUEST = 8 };
struct icmp4 {
	__u8 type, code;
	__be16 check;
	__be32 rest;
};
enum { ARP_REQUEST = 1, ARP_REPLY = 2 };
struct arp4 {
	__be16 hrd, pro;
	__u8 hln, pln;
	__be16 op;
	__u8 smac[ETH_ALEN];
	__be32 sip;
	__u8 tmac[ETH_ALEN];
	__be32 tip;
} __attribute__((packed));

#define L4_OFF(p) ((p)->l4 & 0x7f)
/* The only bit in which the prefix of what stands for a client at ::1 differs from that of the task's network. */
#define NODE6_BIT bpf_htonl(1)
#define IP_OFF ETH_HLEN

enum tcp_bits { TCP_FIN = 1, TCP_SYN = 2, TCP_RST = 4, TCP_ACK = 16 };

/*
 * MAC addresses are copied and compared by 16-bit words: when clang knows of no alignment it copies bytes, and wider
 * reads after that stall. So every MAC begins at an even address.
 */
typedef __u16 half_mac __attribute__((may_alias));
#define MAC __attribute__((aligned(2)))

static __always_inline void copy_mac(void *to, const void *from)
{
	half_mac *t = to;
	const half_mac *f = from;

	t[0] = f[0];
	t[1] = f[1];
	t[2] = f[2];
}

/* An Ethernet header in wide words: each store and each load after it costs time. */
struct eth_words {
	__u32 macs[3];
	__u16 type;
} __attribute__((may_alias));

static __always_inline void copy_macs(void *to, const void *from)
{
	volatile struct eth_words *t = to;
	const volatile struct eth_words *f = from;

	t->macs[0] = f->macs[0];
	t->macs[1] = f->macs[1];
	t->macs[2] = f->macs[2];
}

static __always_inline void copy_eth(void *to, const void *from)
{
	copy_macs(to, from);
	((struct eth_words *)to)->type = ((const struct eth_words *)from)->type;
}

static __always_inline bool same_mac(const void *a, const void *b)
{
	const half_mac *x = a, *y = b;

	return ((x[0] ^ y[0]) | (x[1] ^ y[1]) | (x[2] ^ y[2])) == 0;
}

/* Published ports have programs for each protocol, from the same source: bpf/published/client6.h has what differs. */
#ifdef MESH_IPV6
#define IS_IPV6 1
#else
#define IS_IPV6 0
#endif

struct packet {
	__be32 saddr, daddr;
	__be16 sport, dport; /* zero for anything but TCP, UDP and SCTP */
	__u8 proto;
	__u8 tcp; /* enum tcp_bits; of SCTP, those that stand for its first chunk */
	__u8 ttl;
	__u8 fragment; /* a later fragment: ports are unknown */
	__u8 first;    /* the first of several fragments */
	__u8 df;
	__be16 id;
	__u32 l4; /* offset from the frame's start */
	__u32 in; /* device it came in by; of a tunnelled packet the VXLAN or WireGuard device */
	__u8 dmac[ETH_ALEN] __attribute__((aligned(4))), smac[ETH_ALEN] MAC; /* as in the frame */
#ifdef MESH_IPV6
	struct in6_addr src, dst; /* saddr and daddr stand for them, see bpf/published/client6.h */
#endif
};

GLOBAL_SUBPROG int count_drop(__u32 reason)
{
	count(&drops, reason);
	return is_traced() ? report_drop(reason) : 0;
}

static __always_inline int drop(enum abi_drop reason)
{
	count_drop(reason);
	return CTX_DROP;
}

/* The packet's own addresses, also where saddr and daddr stand for IPv6 ones. */
static __always_inline void source_of(const struct packet *p, struct abi_addr *out)
{
#ifdef MESH_IPV6
	__builtin_memcpy(out, &p->src, sizeof(*out));
#else
	*out = addr4(p->saddr);
#endif
}

static __always_inline void goal_of(const struct packet *p, struct abi_addr *out)
{
#ifdef MESH_IPV6
	__builtin_memcpy(out, &p->dst, sizeof(*out));
#else
	*out = addr4(p->daddr);
#endif
}

/* XDP leaves SCTP to the tc programs: it cannot tell whether the checksum is finished. */
static __always_inline bool is_sctp(const struct packet *p)
{
#ifdef MESH_XDP
	(void)p;
	return false;
#else
	return p->proto == IPPROTO_SCTP;
#endif
}

static __always_inline bool has_ports(const struct packet *p)
{
	return p->proto == IPPROTO_TCP || p->proto == IPPROTO_UDP || is_sctp(p);
}

/* Do p's flows have a beginning and an end? An association of SCTP counts as a connection. */
static __always_inline bool is_connection(const struct packet *p)
{
	return p->proto == IPPROTO_TCP || is_sctp(p);
}

/* A packet that may begin a flow. */
static __always_inline bool is_new(const struct packet *p)
{
	return !is_connection(p) || (p->tcp & (TCP_SYN | TCP_ACK)) == TCP_SYN;
}

static __always_inline bool is_loopback(__be32 a)
{
	return (a & bpf_htonl(0xff000000)) == bpf_htonl(0x7f000000);
}

static __always_inline bool is_multicast(__be32 a)
{
	return a == 0xffffffff || (a & bpf_htonl(0xf0000000)) == bpf_htonl(0xe0000000);
}

enum special { NOT_SPECIAL, SPECIAL_ICMP, SPECIAL_FRAGMENT, SPECIAL_IPV6 };

/*
 * Programs handle these kinds before their main path, in other functions: nested, the frames would exceed BPF's 512
 * bytes of stack.
 */
static __always_inline enum special special(ctx_t *ctx)
{
	struct iphdr *ip;

	if (protocol_of(ctx) != bpf_htons(ETH_P_IP))
		return protocol_of(ctx) == bpf_htons(ETH_P_IPV6) ? SPECIAL_IPV6 : NOT_SPECIAL;
	pull(ctx, IP_OFF + sizeof(*ip));
	ip = data_of(ctx) + IP_OFF;
	if ((void *)(ip + 1) > end_of(ctx))
		return NOT_SPECIAL;
	if (ip->frag_off & bpf_htons(0x1fff))
		return SPECIAL_FRAGMENT;
	return ip->protocol == IPPROTO_ICMP ? SPECIAL_ICMP : NOT_SPECIAL;
}

/* The common header and the head of the first chunk (RFC 9260, 3). The checksum does not cover the addresses. */
struct sctp_head {
	__be16 source, dest;
	__be32 tag, check;
	__u8 type, flags;
	__be16 length;
};
enum { SCTP_INIT = 1, SCTP_INIT_ACK = 2, SCTP_ABORT = 6, SCTP_SHUTDOWN_COMPLETE = 14 };

/* It has no branch, which the verifier would follow through the rest of the program. */
static __always_inline __u8 bits_of_chunk(__u8 type)
{
	const __u32 begins = 1 << SCTP_INIT | 1 << SCTP_INIT_ACK, ends = 1 << SCTP_ABORT | 1 << SCTP_SHUTDOWN_COMPLETE;
	/* Higher types count as 0, which is data. */
	__u32 at = type & (((__u32)type - 16) >> 28);

	return (begins >> at & 1) * TCP_SYN | (ends >> at & 1) * TCP_RST | (~(1U << SCTP_INIT) >> at & 1) * TCP_ACK;
}

static __always_inline int parse_ports(ctx_t *ctx, struct packet *p)
{
	void *data = data_of(ctx), *end = end_of(ctx);

	if (p->proto == IPPROTO_TCP) {
		struct tcphdr *tcp = data + L4_OFF(p);

		if ((void *)(tcp + 1) > end)
			return -1;
		p->sport = tcp->source;
		p->dport = tcp->dest;
		p->tcp = ((__u8 *)tcp)[13];
	} else if (p->proto == IPPROTO_UDP) {
		struct udphdr *udp = data + L4_OFF(p);

		if ((void *)(udp + 1) > end)
			return -1;
		p->sport = udp->source;
		p->dport = udp->dest;
	} else if (is_sctp(p)) {
		struct sctp_head *sctp = data + L4_OFF(p);

		if ((void *)&sctp->type > end)
			return -1;
		p->sport = sctp->source;
		p->dport = sctp->dest;
		p->tcp = bits_of_chunk((void *)(sctp + 1) <= end ? sctp->type : 0); /* merged packets have data */
	}
	return 0;
}

/* Parses a frame whose EtherType is IPv4. 0, or -1 if it is truncated or malformed. */
static __always_inline int parse4(ctx_t *ctx, struct packet *p)
{
	pull(ctx, ETH_HLEN + sizeof(struct iphdr) + sizeof(struct tcphdr));
	void *data = data_of(ctx), *end = end_of(ctx);
	struct ethhdr *eth = data;
	struct iphdr *ip = data + IP_OFF;

	/* The first byte has version 4, and a length of 5 words or more. */
	if ((void *)(ip + 1) > end || *(__u8 *)ip < 0x45 || *(__u8 *)ip > 0x4f)
		return -1;
	copy_macs(p->dmac, eth);
	p->saddr = ip->saddr;
	p->daddr = ip->daddr;
	p->proto = ip->protocol;
	p->ttl = ip->ttl;
	p->tcp = 0;
	p->sport = p->dport = 0;
	p->l4 = IP_OFF + ip->ihl * 4;
	p->id = ip->id;
	p->in = device_of(ctx);
	p->df = (ip->frag_off & bpf_htons(0x4000)) != 0;
	p->first = p->fragment = 0;
	if (ip->frag_off & bpf_htons(0x1fff)) {
		p->fragment = 1;
		return 0;
	}
	p->first = (ip->frag_off & bpf_htons(0x2000)) != 0;
	if (ip->ihl > 5)
		pull(ctx, IP_OFF + 60 + sizeof(struct tcphdr));
	return parse_ports(ctx, p);
}

/* One copy of parse4() for all rare packets. The verifier of Linux 6.1 wants *p to be initialised. */
GLOBAL_SUBPROG int parse4_rare(ctx_t *ctx, struct packet *p)
{
	return p ? parse4(ctx, p) : -1;
}

#define CHECK_OFF(proto) ((proto) == IPPROTO_UDP ? offsetof(struct udphdr, check) : offsetof(struct tcphdr, check))

/*
 * Is the transport checksum left to a device (CHECKSUM_PARTIAL)? Its field then holds the sum of the pseudo header. A
 * finished checksum looks the same once in 65536 packets, which then take the slower path.
 */
static __always_inline bool is_unfinished(const struct iphdr *ip, __u16 check)
{
	__u16 len = bpf_ntohs(ip->tot_len) - ip->ihl * 4;
	__u64 sum = (__u64)ip->saddr + ip->daddr + bpf_htons(ip->protocol) + bpf_htons(len);

	return fold16(sum + (__u16)~check) == 0xffff;
}

/* The same for IPv6 without extension headers. */
static __always_inline bool is_unfinished6(const struct ipv6hdr *ip, __u16 check)
{
	__u64 sum = bpf_htons(ip->nexthdr) + (__u64)ip->payload_len;
	const __be32 *w = (const void *)&ip->saddr;

	for (int i = 0; i < 8; i++)
		sum += w[i];
	return fold16(sum + (__u16)~check) == 0xffff;
}

/* The header fields that a packet is to have. */
struct rewrite {
	__be32 saddr, daddr;
	__be16 sport, dport;
	__u8 hops; /* taken from the TTL */
	__u8 pad[3];
};

static __always_inline struct rewrite rewrite_of(const struct packet *p)
{
	return (struct rewrite){ .saddr = p->saddr, .daddr = p->daddr, .sport = p->sport, .dport = p->dport };
}

static __always_inline int rewrite_header(ctx_t *ctx, const struct rewrite *r, __u32 addr_diff)
{
	void *data = data_of(ctx), *end = end_of(ctx);
	struct iphdr *ip = data + IP_OFF;

	if ((void *)(ip + 1) > end)
		return -1;
	__u16 old_word = bpf_htons((__u16)(ip->ttl << 8 | ip->protocol));
	__u8 ttl = ip->ttl - r->hops;
	__u16 new_word = bpf_htons((__u16)(ttl << 8 | ip->protocol));
	__u64 sum = (__u64)(__u16)~ip->check + addr_diff + (__u16)~old_word + new_word;

	ip->ttl = ttl;
	ip->saddr = r->saddr;
	ip->daddr = r->daddr;
	ip->check = (__u16)~fold16(sum);
	return 0;
}

/*
 * Raises a TTL that would run out on the way from this node to the task: for the sender the node is the destination,
 * where no TTL is too small (RFC 1122, 3.2.1.7). 0, or a verdict.
 */
TC_GLOBAL_SUBPROG int last_hop(ctx_t *ctx)
{
#if defined(MESH_XDP)
	(void)ctx;
	return CTX_PASS;
#elif defined(MESH_IPV6)
	__u8 *hops = data_of(ctx) + IP_OFF + offsetof(struct ipv6hdr, hop_limit);

	if ((void *)(hops + 1) > end_of(ctx))
		return drop(DROP_MALFORMED);
	*hops = 2;
	return 0;
#else
	struct iphdr *ip = data_of(ctx) + IP_OFF;
	__u64 sum;

	if ((void *)(ip + 1) > end_of(ctx))
		return drop(DROP_MALFORMED);
	sum = (__u64)(__u16)~ip->check + bpf_htons((__u16)((2 - ip->ttl) << 8));
	ip->ttl = 2;
	ip->check = (__u16)~fold16(sum);
	return 0;
#endif
}

static __always_inline int set_macs(ctx_t *ctx, const void *dst, const void *src)
{
	struct ethhdr *eth = data_of(ctx);

	if ((void *)(eth + 1) > end_of(ctx))
		return -1;
	copy_mac(eth->h_dest, dst);
	if (src)
		copy_mac(eth->h_source, src);
	return 0;
}

/* k: an address, with a prefix of 128. */
static __always_inline bool is_in_host_tables(const struct abi_subnet_key *k)
{
	return bpf_map_lookup_elem(&host_addrs, &k->net) || bpf_map_lookup_elem(&host_nets, k);
}

static __always_inline bool is_own_addr(const struct abi_runtime *rt, __be32 a)
{
	if (!a)
		return false;
#pragma unroll
	for (int i = 0; i < ABI_OWN; i++)
		if (rt->own[i] == a)
			return true;
	return rt->own_more && is_in_host_tables(&(struct abi_subnet_key){ .prefix = 128, .net = addr4(a) });
}

static __always_inline bool is_host_addr(__be32 a)
{
	return is_own_addr(runtime_of(), a);
}

/* Parses the header of an IPv6 packet, but for its addresses. NULL: it is none. */
static __always_inline struct ipv6hdr *parse_ip6(ctx_t *ctx, struct packet *p)
{
	pull(ctx, IP_OFF + sizeof(struct ipv6hdr) + sizeof(struct tcphdr));
	void *data = data_of(ctx);
	struct ethhdr *eth = data;
	struct ipv6hdr *ip = data + IP_OFF;

	__builtin_memset(p, 0, sizeof(*p));
	if ((void *)(ip + 1) > end_of(ctx) || ip->version != 6)
		return NULL;
	copy_macs(p->dmac, eth);
	p->proto = ip->nexthdr;
	p->ttl = ip->hop_limit;
	p->in = device_of(ctx);
	p->l4 = IP_OFF + sizeof(*ip);
	return ip;
}

#ifdef MESH_IPV6
/* CHECKSUM_COMPLETE covers the hop limit, which no checksum in the packet balances. */
static __always_inline void lower_hops(ctx_t *ctx, struct ipv6hdr *ip, __u8 hops)
{
	if (!hops)
		return;
	ip->hop_limit -= hops;
	grown(ctx, ~(__u32)bpf_htons(hops));
}
#else
static __always_inline void lower_hops(ctx_t *, struct iphdr *ip, __u8 hops)
{
	__u32 sum = (__u32)ip->check + bpf_htons((__u16)(hops << 8));

	ip->ttl -= hops;
	ip->check = (__u16)(sum + (sum >= 0xffff));
}
#endif
