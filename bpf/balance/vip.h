/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: flows of tasks to service addresses that no socket hook has translated, at the client's node ("vip_flows").
 *       Among them are those of connected UDP sockets, which can so move to another backend.
 */
#pragma once

#include "bpf/maps/idle.h"
#include "bpf/published/dial.h"

static __always_inline struct abi_flow *detour_of(const struct abi_iface *i, __be32 dead, __be16 sport, __be16 dport,
                                                  __u8 proto, bool v6)
{
	struct abi_flow_key k = {
		.task = i->ip.w[3], .peer = dead, .tport = sport, .pport = dport, .proto = proto, .v6 = v6
	};
	struct abi_flow *f = lru_get(vip_flows, &k);

	return f && (f->flags & FLOW_DETOUR) ? f : 0;
}

static __always_inline struct abi_flow_key vip_key(const struct packet *p, bool v6)
{
	return (struct abi_flow_key){
		.task = p->saddr,
		.peer = p->daddr,
		.tport = p->sport,
		.pport = p->dport,
		.proto = p->proto,
		.v6 = v6,
	};
}

/* Stores the backend of p's flow, with an entry for each direction. 0 or -1. */
GLOBAL_SUBPROG int vip_flow_put(const struct packet *p, __u32 backend, __u64 socket, bool v6)
{
	const struct abi_backend *b = backend_of(backend);
	struct abi_service *s = b ? service_of(b->service) : 0;

	if (!p || !s)
		return -1;
	struct abi_flow_key k = vip_key(p, v6);
	struct abi_flow v = { .dst = b->ip.w[3], .backend = backend, .task = b->uid, .client6 = socket };
	bool udp = k.proto == IPPROTO_UDP;

	v.state = !udp && is_new(p) ? FLOW_SYN : FLOW_OPEN;
	/* The client may never complete its handshake. */
	if (v.state == FLOW_SYN)
		close_vip_flow(&k, &v);
	if (udp) {
		v.seen_ns = bpf_ktime_get_coarse_ns();
		begin_datagrams(&v);
	}
	if (proto_put(vip_flows, VIP_FLOWS, udp, &k, &v, &s->use))
		return -1;
	v.dst = k.peer;
	k.peer = b->ip.w[3];
	return proto_put(vip_flows, VIP_FLOWS, udp, &k, &v, &s->use) ? -1 : 0;
}

/* Does the flow with key k stay with b, which takes no new ones? Only a UDP flow that b has answered does. */
SUBPROG bool stays_as_session(const struct abi_flow_key *k, const struct abi_backend *b)
{
	struct abi_flow_key back = *k;

	if (!keeps_sessions(b))
		return false;
	back.peer = b->ip.w[3];
	const struct abi_flow *f = lru_get(udp_vip_flows, &back);

	return f && (f->flags & FLOW_ANSWERED);
}

/*
 * The backend of p's flow, if that keeps it; else 0, or NOT_KNOWN if the old program may know the flow. A socket with
 * the port of an earlier one begins a new flow.
 */
GLOBAL_SUBPROG __u32 vip_flow_backend(const struct packet *p, __u64 socket, bool v6)
{
	if (!p || (p->proto != IPPROTO_UDP && is_new(p)))
		return 0;
	struct abi_flow_key k = vip_key(p, v6);
	struct abi_flow *f = proto_get(vip_flows, k.proto == IPPROTO_UDP, &k);

	if (!f)
		return may_be_older_connection(p) ? (__u32)NOT_KNOWN : 0;
	__u32 backend = f->backend;
	const struct abi_backend *b = backend_of(backend);

	if (!b || b->uid != f->task || (socket && f->client6 && f->client6 != socket))
		return 0;
	if (!keeps(b, k.proto) && !stays_as_session(&k, b))
		return 0;
	if (k.proto == IPPROTO_UDP) {
		note_datagram(f);
	} else if (closes(p) || f->state == FLOW_CLOSED) {
		f->state = FLOW_CLOSED;
		close_vip_flow(&k, f);
	} else if (f->state == FLOW_SYN) {
		f->state = FLOW_OPEN;
		f->tick = 0;
	}
	return backend;
}

/* A full table may have evicted the entry of the answers alone. */
SUBPROG bool has_way_back(const struct packet *p, const struct abi_backend *b, bool v6)
{
	struct abi_flow_key k = vip_key(p, v6);

	k.peer = b->ip.w[3];
	const struct abi_flow *f = lru_get(udp_vip_flows, &k);

	return f && f->dst == p->daddr;
}

/* With affinity, a task's packets go where its sockets do. */
static __always_inline __u32 vip_choose(struct abi_service *s, const struct packet *p, const struct abi_iface *i)
{
	__u32 hash = flow_hash(p, s->flags);
	__be16 port = ejecting_port(s, p->proto, p->dport);
	__u32 other = slot_of_another(s, hash, p->saddr, port);

	if (!other && port)
		other = slot_of_another(s, hash, p->saddr, 0);
	if (!other || !(s->flags & SERVICE_AFFINITY))
		return other;
	__u64 netns = p->saddr == i->ip.w[3] ? (__u64)i->netns[1] << 32 | i->netns[0] : 0;
	__u32 own = netns ? affine_for_task(s, netns) : affine(s, p->saddr, other);
	const struct abi_backend *b = backend_of(own);

	if (!b || b->ip.w[3] == p->saddr)
		return other;
	if (!port || !is_ejected(own, port) || is_ejected(other, port))
		return own;
	return affine_move(s, netns ? netns | AFFINITY_NETNS : p->saddr, other);
}

/* The address of a flow's backend, chosen now for a new flow; 0 = none, NOT_KNOWN: the old program may know it. */
GLOBAL_SUBPROG __be32 vip_backend(struct __sk_buff *skb, const struct packet *p, const struct abi_iface *i,
                                  struct abi_service *s, bool v6)
{
	if (!p || !i)
		return 0;
	__u64 socket = p->proto == IPPROTO_UDP ? bpf_get_socket_cookie(skb) : 0;
	__u32 known = vip_flow_backend(p, socket, v6);

	if (known == (__u32)NOT_KNOWN)
		return known;
	__u32 backend = known || !s ? known : vip_choose(s, p, i);
	const struct abi_backend *b = backend_of(backend);

	if (!b)
		return 0;
	if (known && (p->proto != IPPROTO_UDP || has_way_back(p, b, v6)))
		return b->ip.w[3];
	struct abi_stats *stats = !known && socket ? stats_of(backend) : 0;

	if (stats)
		stats->conns++;
	return vip_flow_put(p, backend, socket, v6) ? 0 : b->ip.w[3];
}

/*
 * For a SYN or a datagram to a task's own address. An earlier flow from the same port may have gone there through a
 * service address. Deletes its entry, or the answers would get the service address as source.
 */
GLOBAL_SUBPROG int forget_vip_flow(const struct abi_iface *i, const struct packet *p, bool v6)
{
	const struct abi_endpoint *me = i ? endpoint_of(i->vni, i->ip.w[3]) : 0;

	if (!p || !me || !(me->flags & ENDPOINT_VIP_FLOWS))
		return 0;
	struct abi_flow_key k = vip_key(p, v6);
	const struct abi_flow *f = proto_get(vip_flows, k.proto == IPPROTO_UDP, &k);

	/* A detour stays for repeated SYNs until the address has a new owner. */
	if (!f || ((f->flags & FLOW_DETOUR) && !endpoint_of(i->vni, p->daddr)))
		return 0;
	if (k.proto == IPPROTO_UDP)
		return lru_del(udp_vip_flows, TABLE_UDP_VIP_FLOWS, &k);
	return lru_del(vip_flows, TABLE_VIP_FLOWS, &k);
}
