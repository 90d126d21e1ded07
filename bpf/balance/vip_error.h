/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: ICMP errors about flows to a service address that the programs translate ("vip_flows"), for both protocols.
 *       The client's node translates the quoted packet like the flow. A client that is a router sends "fragmentation
 *       needed", a backend "port unreachable".
 */
#pragma once

#include "bpf/packet/tc.h"

enum { ICMP_UNREACHABLE = 3, ICMP_TIME_EXCEEDED = 11, ICMP_PARAMETER = 12 };
enum { ERROR6_MAX = 4 }; /* unreachable, too big, time exceeded, parameter problem */

static __always_inline bool is_error(__u8 type, bool v6)
{
	if (v6)
		return type && type <= ERROR6_MAX;
	return type == ICMP_UNREACHABLE || type == ICMP_TIME_EXCEEDED || type == ICMP_PARAMETER;
}

/* Offsets in an IP header. Of an IPv6 address only the last 4 bytes are read and changed. */
#define PROTO_AT(v6) ((v6) ? offsetof(struct ipv6hdr, nexthdr) : offsetof(struct iphdr, protocol))
#define SADDR_AT(v6) ((v6) ? offsetof(struct ipv6hdr, saddr) + 12 : offsetof(struct iphdr, saddr))
#define DADDR_AT(v6) ((v6) ? offsetof(struct ipv6hdr, daddr) + 12 : offsetof(struct iphdr, daddr))
#define HEADER_LEN(v6) ((v6) ? sizeof(struct ipv6hdr) : sizeof(struct iphdr))

/* Changes the address at offset at, and the checksum at check that covers it. */
static __always_inline bool replace_address(struct __sk_buff *skb, __u32 at, __u32 check, __be32 was, __be32 is)
{
	__u16 sum;

	if (bpf_skb_load_bytes(skb, check, &sum, sizeof(sum)))
		return false;
	sum = (__u16)~fold16((__u64)(__u16)~sum + (__u32)~was + is);
	return !bpf_skb_store_bytes(skb, at, &is, sizeof(is), 0) &&
	       !bpf_skb_store_bytes(skb, check, &sum, sizeof(sum), 0);
}

/*
 * Translates an error between a client and the other end of its flow. out: the client sent it, to the service's address;
 * else a backend did. Returns the other end's new address; 0: the packet is no such error.
 */
static __always_inline __be32 translate_error(struct __sk_buff *skb, const struct packet *p, bool out, bool v6)
{
	__u32 icmp = L4_OFF(p), quote = icmp + sizeof(struct icmp4), ports = quote + HEADER_LEN(v6);
	__u32 other = quote + (out ? SADDR_AT(v6) : DADDR_AT(v6)), client = quote + (out ? DADDR_AT(v6) : SADDR_AT(v6));
	struct abi_flow_key k = { .v6 = v6 };
	__u8 byte;

	if (p->fragment || bpf_skb_load_bytes(skb, icmp, &byte, 1) || !is_error(byte, v6))
		return 0;
	/* Quotes with IP options are not supported. */
	if (bpf_skb_load_bytes(skb, quote, &byte, 1) || (!v6 && byte != 0x45))
		return 0;
	if (bpf_skb_load_bytes(skb, quote + PROTO_AT(v6), &k.proto, 1) || bpf_skb_load_bytes(skb, client, &k.task, 4) ||
	    bpf_skb_load_bytes(skb, other, &k.peer, 4) || bpf_skb_load_bytes(skb, ports + 2 * out, &k.tport, 2) ||
	    bpf_skb_load_bytes(skb, ports + 2 * !out, &k.pport, 2))
		return 0;
	if (k.task != (out ? p->saddr : p->daddr) || k.peer != (out ? p->daddr : p->saddr))
		return 0;
	struct abi_flow *f = proto_get(vip_flows, k.proto == IPPROTO_UDP, &k);
	if (!f)
		return 0;
	/* Over IPv4 the checksum of each IP header balances its address, over IPv6 that of ICMP balances both. */
	__u32 check = icmp + offsetof(struct icmp4, check);
	__be32 to = f->dst;
	if (!replace_address(skb, other, v6 ? check : quote + offsetof(struct iphdr, check), k.peer, to) ||
	    !replace_address(skb, IP_OFF + (out ? DADDR_AT(v6) : SADDR_AT(v6)),
	                     v6 ? check : IP_OFF + offsetof(struct iphdr, check), k.peer, to))
		return 0;
	return to;
}

/* True: p was an error to a service's address, and is one to the backend of its flow now. */
static __always_inline bool aim_error(struct __sk_buff *skb, struct packet *p, bool v6)
{
	__be32 to = translate_error(skb, p, true, v6);

	if (to)
		p->daddr = to;
	return to;
}

SUBPROG bool error_to_backend(struct __sk_buff *skb, struct packet *p)
{
	return aim_error(skb, p, false);
}

SUBPROG bool error_to_backend6(struct __sk_buff *skb, struct packet *p)
{
	return aim_error(skb, p, true);
}

GLOBAL_SUBPROG __be32 error_from_backend(struct __sk_buff *skb, const struct packet *p)
{
	if (!p)
		return 0;
	return translate_error(skb, p, false, false);
}

SUBPROG __be32 error_from_backend6(struct __sk_buff *skb, const struct packet *p)
{
	return translate_error(skb, p, false, true);
}
