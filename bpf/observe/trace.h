/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: reports packets to "meshctl trace" and "meshctl drops". While nobody watches, a program pays one load and one
 *       branch at its entry and at its exit; the rest is not inlined.
 * How:  the entry stores what came in, in this CPU's "trace"; drops and exits add the verdict and send it. A program
 *       runs to its end on its CPU, so nothing else writes there meanwhile.
 */
#pragma once

#include <linux/in.h>
#include <linux/ip.h>
#include <linux/ipv6.h>

#include "bpf/packet/ctx.h"
#include "bpf/maps/maps.h"

static __always_inline struct abi_trace *trace_of(void)
{
	__u32 zero = 0;

	return bpf_map_lookup_elem(&trace, &zero);
}

/* ---- who watches ---- */

static __always_inline void add_roles(struct abi_watch *w, __u64 id, __be16 port)
{
	struct abi_watch_key k = { .id = id, .port = port };
	struct abi_watch *found = bpf_map_lookup_elem(&watched, &k);

	if (found) {
		w->from |= found->from;
		w->to |= found->to;
	}
}

static __always_inline struct abi_watch roles_of(const struct abi_runtime *rt, __be32 addr, __be16 port)
{
	struct abi_watch w = { .from = rt->from_any, .to = rt->to_any };

	add_roles(&w, addr, 0);
	if (port)
		add_roles(&w, addr, port);
	return w;
}

static __always_inline __u16 of_protocol(const struct abi_runtime *rt, __u8 proto)
{
	return proto == IPPROTO_TCP ? rt->tcp : proto == IPPROTO_UDP ? rt->udp : rt->other;
}

/* Sets s->watchers. Filters match either direction, and never a probe between nodes. */
SUBPROG int watch(struct abi_trace *s)
{
	struct abi_runtime *rt = runtime_of();

	if (!s || (!s->sport && s->dport == bpf_htons(ABI_PROBE_PORT)))
		return 0;
	struct abi_watch a = roles_of(rt, s->saddr, s->sport), b = roles_of(rt, s->daddr, s->dport);
	s->watchers = ((a.from & b.to) | (b.from & a.to)) & of_protocol(rt, s->proto);
	return 0;
}

/* ---- what came in ---- */

static __always_inline void read_ports(ctx_t *ctx, __u8 proto, __u32 off, __be16 ports[2], __u8 *tcp)
{
	if (proto != IPPROTO_TCP && proto != IPPROTO_UDP && proto != IPPROTO_SCTP)
		return;
	if (ctx_load(ctx, off, ports, 4))
		ports[0] = ports[1] = 0;
	if (tcp && proto == IPPROTO_TCP && ctx_load(ctx, off + 13, tcp, 1))
		*tcp = 0;
}

static __always_inline void read_ip4(ctx_t *ctx, struct abi_trace *s)
{
	struct iphdr ip;

	if (ctx_load(ctx, ETH_HLEN, &ip, sizeof(ip)))
		return;
	s->saddr = s->new_saddr = ip.saddr;
	s->daddr = s->new_daddr = ip.daddr;
	s->proto = ip.protocol;
	s->ttl = ip.ttl;
	if (!(ip.frag_off & bpf_htons(0x1fff)))
		read_ports(ctx, ip.protocol, ETH_HLEN + ip.ihl * 4, &s->sport, &s->tcp);
	s->new_sport = s->sport;
	s->new_dport = s->dport;
}

/* Behind extension headers no ports are read. */
static __always_inline void read_ip6(ctx_t *ctx, struct abi_trace *s)
{
	struct ipv6hdr ip;

	if (ctx_load(ctx, ETH_HLEN, &ip, sizeof(ip)))
		return;
	__builtin_memcpy(&s->six[SIX_SADDR], &ip.saddr, 32);
	__builtin_memcpy(&s->six[SIX_NEW_SADDR], &ip.saddr, 32);
	s->saddr = s->new_saddr = ip.saddr.in6_u.u6_addr32[3];
	s->daddr = s->new_daddr = ip.daddr.in6_u.u6_addr32[3];
	s->proto = ip.nexthdr;
	s->ttl = ip.hop_limit;
	read_ports(ctx, ip.nexthdr, ETH_HLEN + sizeof(ip), &s->sport, &s->tcp);
	s->new_sport = s->sport;
	s->new_dport = s->dport;
}

static __always_inline void read_arp(ctx_t *ctx, struct abi_trace *s)
{
	if (ctx_load(ctx, ETH_HLEN + 14, &s->saddr, 4) || ctx_load(ctx, ETH_HLEN + 24, &s->daddr, 4))
		s->saddr = s->daddr = 0;
	s->new_saddr = s->saddr;
	s->new_daddr = s->daddr;
}

/* The task that the destination MAC names, see dp_mac_of(). */
static __always_inline void read_target(ctx_t *ctx, struct abi_trace *s)
{
	__u8 mac[ETH_ALEN];

	if (!ctx_load(ctx, 0, mac, sizeof(mac)) && mac[0] == 0x02 && mac[1] == 0x42)
		__builtin_memcpy(&s->target, mac + 2, 4);
}

GLOBAL_SUBPROG int report_in(ctx_t *ctx, __u32 hook)
{
	struct abi_trace *s = trace_of();

	if (!s)
		return 0;
	__builtin_memset(s, 0, sizeof(*s));
	s->hook = (__u8)hook;
	s->ifindex = device_of(ctx);
	s->len = len_of(ctx);
	s->ethertype = protocol_of(ctx);
	if (s->ethertype == bpf_htons(ETH_P_IP))
		read_ip4(ctx, s);
	else if (s->ethertype == bpf_htons(ETH_P_IPV6))
		read_ip6(ctx, s);
	else if (s->ethertype == bpf_htons(ETH_P_ARP))
		read_arp(ctx, s);
	return watch(s);
}

GLOBAL_SUBPROG int report_arrival(ctx_t *ctx, __be32 node, __u32 vni)
{
	struct abi_trace *s = trace_of();

	report_in(ctx, HOOK_VXLAN);
	if (s) {
		s->node = node;
		s->vni = vni;
	}
	return 0;
}

/* ---- what became of it ---- */

static __always_inline void trace_send(struct abi_trace *s, __u8 verdict)
{
	s->verdict = verdict;
	s->time_ns = bpf_ktime_get_ns();
	/* No wakeup: userspace reads it at intervals while somebody watches. */
	if (bpf_ringbuf_output(&trace_ring, s, sizeof(*s), BPF_RB_NO_WAKEUP))
		event_add(EVENT_UNSEEN);
}

static __always_inline int report_drop(__u32 reason)
{
	struct abi_trace *s = trace_of();
	struct abi_runtime *rt = runtime_of();

	if (!s)
		return 0;
	s->watchers |= rt->drops;
	s->reason = (__u8)reason;
	if (s->watchers)
		trace_send(s, VERDICT_DROP);
	return 0;
}

/* Reports a packet, which is as it leaves. */
GLOBAL_SUBPROG int report_out(ctx_t *ctx, __u32 verdict, __u32 ifindex)
{
	struct abi_trace *s = trace_of();
	struct iphdr ip;

	if (!s || !s->watchers)
		return 0;
	s->out_ifindex = ifindex;
	read_target(ctx, s);
	if (s->saddr && s->ethertype == bpf_htons(ETH_P_IP) && !ctx_load(ctx, ETH_HLEN, &ip, sizeof(ip))) {
		s->new_saddr = ip.saddr;
		s->new_daddr = ip.daddr;
		if (s->sport)
			read_ports(ctx, ip.protocol, ETH_HLEN + ip.ihl * 4, &s->new_sport, 0);
	}
	if (s->ethertype == bpf_htons(ETH_P_IPV6) &&
	    !ctx_load(ctx, ETH_HLEN + offsetof(struct ipv6hdr, saddr), &s->six[SIX_NEW_SADDR], 32) && s->sport)
		read_ports(ctx, s->proto, ETH_HLEN + sizeof(struct ipv6hdr), &s->new_sport, 0);
	trace_send(s, (__u8)verdict);
	return 0;
}

GLOBAL_SUBPROG int report_node(ctx_t *ctx, __be32 node, __u32 vni)
{
	struct abi_trace *s = trace_of();

	if (s) {
		s->node = node;
		s->vni = vni;
	}
	return report_out(ctx, VERDICT_NODE, config.vxlan_ifindex);
}

/* ---- what programs call ---- */

static __always_inline void trace_in(ctx_t *ctx, enum abi_hook hook)
{
	if (is_traced())
		report_in(ctx, hook);
}

/* For packets from other nodes, after decapsulation. */
static __always_inline void trace_arrival(ctx_t *ctx, __be32 node, __u32 vni)
{
	if (is_traced())
		report_arrival(ctx, node, vni);
}

static __always_inline void trace_out(ctx_t *ctx, enum abi_verdict verdict, __u32 ifindex)
{
	if (is_traced())
		report_out(ctx, verdict, ifindex);
}

static __always_inline void trace_node(ctx_t *ctx, __be32 node, __u32 vni)
{
	if (is_traced())
		report_node(ctx, node, vni);
}
