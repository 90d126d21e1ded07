/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: counts the packets that a policy refuses, by their ends, for "meshctl drops --since". Nobody has to watch, and
 *       a packet that passes comes to none of this.
 */
#pragma once

#include "bpf/packet/packet.h"

static __always_inline __u64 service_of_who(const struct abi_who *who)
{
	return who->w[0] | (__u64)who->w[1] << 32;
}

static __always_inline struct abi_refusal *refusal_ensure(const struct abi_refusal_key *k)
{
	static const struct abi_refusal none = { .packets = 0 };
	struct abi_refusal *v = bpf_map_lookup_elem(&refusals, k);

	if (v)
		return v;
	(void)bpf_map_update_elem(&refusals, k, &none, BPF_NOEXIST); /* another CPU may be first */
	return bpf_map_lookup_elem(&refusals, k);
}

/* Returns the entry of k. Without room for one it returns that of the pair, or else that of the node. */
static __always_inline struct abi_refusal *refusal_entry(const struct abi_refusal_key *k, struct abi_refusal *pair,
                                                         struct abi_refusal *node)
{
	struct abi_refusal *v = bpf_map_lookup_elem(&refusals, k);

	if (v)
		return v;
	if (!pair)
		return node;
	if (!node || pair->entries >= ABI_REFUSALS_PAIR_MAX || node->entries >= ABI_REFUSALS_NODE_MAX)
		return pair;

	__sync_fetch_and_add(&pair->entries, 1);
	__sync_fetch_and_add(&node->entries, 1);
	v = refusal_ensure(k);
	return v ? v : pair;
}

static __always_inline struct abi_refusal *refusals_of_node(void)
{
	static const struct abi_refusal_key all = { .reason = 0 };

	return refusal_ensure(&all);
}

static __always_inline void refusal_add(struct abi_refusal *v)
{
	if (!v)
		return;
	v->last_ns = bpf_ktime_get_ns();
	if (!v->first_ns)
		v->first_ns = v->last_ns;
	__sync_fetch_and_add(&v->packets, 1);
}

/* Behind extension headers no port is read. */
static __always_inline void read_refused(struct __sk_buff *skb, struct abi_refusal_key *k)
{
	__u8 head[10] __attribute__((aligned(2))) = {};
	__u32 l4 = IP_OFF + sizeof(struct ipv6hdr);

	if (ctx_load(skb, IP_OFF, head, sizeof(head)))
		return;
	if (head[0] >> 4 == 6) {
		k->proto = head[offsetof(struct ipv6hdr, nexthdr)];
		(void)ctx_load(skb, IP_OFF + offsetof(struct ipv6hdr, saddr), &k->from, sizeof(k->from));
		(void)ctx_load(skb, IP_OFF + offsetof(struct ipv6hdr, daddr), &k->to, sizeof(k->to));
	} else {
		k->proto = head[offsetof(struct iphdr, protocol)];
		k->from.w[2] = k->to.w[2] = bpf_htonl(0xffff);
		(void)ctx_load(skb, IP_OFF + offsetof(struct iphdr, saddr), &k->from.w[3], sizeof(__be32));
		(void)ctx_load(skb, IP_OFF + offsetof(struct iphdr, daddr), &k->to.w[3], sizeof(__be32));
		l4 = IP_OFF + (head[0] & 15) * 4;
	}

	/* A load that fails leaves zeros. */
	if (k->proto == IPPROTO_TCP || k->proto == IPPROTO_UDP || k->proto == IPPROTO_SCTP)
		(void)ctx_load(skb, l4 + offsetof(struct udphdr, dest), &k->port, sizeof(k->port));
}

/* Counts a packet that a task has sent. */
GLOBAL_SUBPROG int note_refusal(struct __sk_buff *skb, __u64 from_service, __u64 to_service, __u32 reason)
{
	struct abi_refusal_key k = { .from_service = from_service, .to_service = to_service, .reason = (__u8)reason };
	struct abi_refusal *node = refusals_of_node(), *pair = refusal_ensure(&k);

	read_refused(skb, &k);
	refusal_add(refusal_entry(&k, pair, node));
	return 0;
}

/* Counts the packet of a client that may not connect to this port of the task behind ifindex. */
GLOBAL_SUBPROG int note_refused_client(const struct packet *p, __u32 ifindex, __be16 port)
{
	const struct abi_iface *i = bpf_map_lookup_elem(&ifaces, &ifindex);

	if (!p || !i)
		return 0;
	struct abi_refusal_key k = { .to_service = service_of_who(&i->who), .reason = DROP_ALLOW_FROM, .client = 1 };
	struct abi_refusal *node = refusals_of_node(), *pair = refusal_ensure(&k);

	source_of(p, &k.from);
	k.to = i->ip;
	k.port = port;
	k.proto = p->proto;
	refusal_add(refusal_entry(&k, pair, node));
	return 0;
}

/* Drops what the task behind i may not send to the outside. */
static __always_inline int drop_leaving(struct __sk_buff *skb, const struct abi_iface *i)
{
	note_refusal(skb, service_of_who(&i->who), 0, DROP_ALLOW_TO);
	return drop(DROP_ALLOW_TO);
}
