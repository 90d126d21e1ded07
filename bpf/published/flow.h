/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: flows through published ports at the task's node, which translates them.
 * Key:  addresses and ports as the task sees them. A client port may reach one task port through two published
 *       addresses or ports: the second flow then gets another client port, found by probing.
 */
#pragma once

#include "bpf/maps/idle.h"
#include "bpf/published/dial.h"
#include "bpf/published/room.h"
#include "bpf/observe/stats.h"

#define PORT_PROBES 4

static __always_inline __be16 other_port(const struct packet *p, __u32 i)
{
	__u32 h = (p->daddr ^ p->saddr) * 0x9e3779b1U + ((__u32)p->dport << 16 | p->sport) * 0x85ebca77U +
	          i * 0xc2b2ae3dU;

	return bpf_htons((__u16)(1024 + (h >> 8) % 64000));
}

static __always_inline bool same_flow(const struct abi_flow *f, const struct packet *p)
{
#ifdef MESH_IPV6
	if (f->client6 != mark_of6(&p->src) || !is_same6((const void *)&f->dst6, &p->dst))
		return false;
#endif
	return f->dst == p->daddr && f->dport == p->dport && f->client == p->saddr && f->cport == p->sport;
}

static __always_inline struct abi_flow *flow_at(const struct abi_flow_key *k)
{
	if (k->proto == IPPROTO_UDP)
		return lru_get(udp_flows, k);
	struct abi_flow *f = flows_get(k);

	if (f)
		return f;
	f = lru_get(syns, k);
	return f && (f->flags & FLOW_HALF) ? f : 0;
}

/* Does any flow have a translated client port? Only then lookups need to probe. */
static __always_inline bool other_ports(void)
{
	return runtime_of()->other_ports;
}

static __always_inline void note_other_port(void)
{
	runtime_of()->other_ports = 1;
	event(OTHER_PORT);
}

/*
 * Looks for p's flow among the client ports it may have. True: found, with its port in key->pport. False: key->pport is
 * the port for a new flow (0 = none): a free one, or one whose flow closed (UDP: was last used) more than ABI_FLOW_REUSE_NS
 * ago, else the one closed (UDP: used) longest ago. A task that still has the old connection in TIME_WAIT makes the
 * client retry.
 */
GLOBAL_SUBPROG int flow_probe(struct abi_flow_key *key, const struct packet *p)
{
	__be16 unused = 0, oldest = 0;
	__u64 now = 0, closed_ns = ~0ULL;

	if (!key || !p)
		return false;
	struct abi_flow_key k = *key; /* Linux 6.1 accepts only map keys that are on the stack */
#pragma unroll
	for (__u32 i = 0; i < PORT_PROBES; i++) {
		key->pport = k.pport = i ? other_port(p, i) : p->sport;
		struct abi_flow *f = flow_at(&k);
		if (!f) {
			unused = unused ? unused : k.pport;
			continue;
		}
		if (same_flow(f, p))
			return true;
		if (unused || (f->state != FLOW_CLOSED && k.proto != IPPROTO_UDP))
			continue;
		now = now ? now : bpf_ktime_get_coarse_ns();
		if (now - f->seen_ns > ABI_FLOW_REUSE_NS)
			unused = k.pport;
		if (f->seen_ns < closed_ns) {
			oldest = k.pport;
			closed_ns = f->seen_ns;
		}
	}
	key->pport = unused ? unused : oldest;
	return false;
}

/* Finds p's flow. Sets k->pport to the client port that the task sees or, for a new flow, will see. */
static __always_inline struct abi_flow *flow_find_first(struct abi_flow_key *k, const struct packet *p)
{
	struct abi_flow *f;

	k->pport = p->sport;
	f = flow_at(k);
	if (f ? same_flow(f, p) : !other_ports())
		return f;
	return flow_probe(k, p) ? flow_at(k) : 0;
}

/* Both ends may close at once, on two CPUs: one of them sees both flags. Returns the flags with this one. */
static __always_inline __u8 flow_mark(struct abi_flow *f, __u8 flag)
{
	union flow_word add = { .flags = flag }, old;

	old.word = __sync_fetch_and_or((__u32 *)&f->state, add.word);
	return old.flags | flag;
}

/* The task has a socket for f, or resets it. */
static __always_inline void note_answered(struct abi_flow *f, __be32 task)
{
	union flow_word flag = { .flags = FLOW_UNANSWERED };

	if (__sync_fetch_and_and((__u32 *)&f->state, ~flag.word) & flag.word)
		__sync_fetch_and_add(&use_of(f->backend, task)->unanswered, -1);
}

static __always_inline __u32 heard_bit(__be16 port)
{
	return 1U << (bpf_ntohs(port) & 31);
}

static __always_inline void end_handshake(struct abi_flow *f, __u8 state, __be16 port, __u64 now)
{
	struct abi_backend *b = state == FLOW_OPEN ? backend_of(f->backend) : 0;

	add_opened(f, state, now);
	/* Written once only: all CPUs read this cache line. */
	if (b && !(b->heard & heard_bit(port)))
		__sync_fetch_and_or(&b->heard, heard_bit(port));
	if (state == FLOW_CLOSED)
		f->flags &= ~FLOW_HALF;
}

static __always_inline void next_state(struct abi_flow *f, const struct packet *p, bool from_task, __be16 port)
{
	__u8 state = f->state, was = state, flags = f->flags, old = flags;
	__u8 fin = from_task ? FLOW_FIN_TASK : FLOW_FIN_CLIENT;

	if (!from_task && is_new(p)) {
		if (state == FLOW_OPEN)
			return;
		state = FLOW_SYN;
		flags &= ~(FLOW_FIN_CLIENT | FLOW_FIN_TASK);
		f->flags = flags;
	} else if (!from_task && state == FLOW_SYN) {
		state = FLOW_OPEN;
	}
	if ((p->tcp & TCP_FIN) && !(flags & fin))
		flags = flow_mark(f, fin);
	if ((p->tcp & TCP_RST) || (flags & (FLOW_FIN_CLIENT | FLOW_FIN_TASK)) == (FLOW_FIN_CLIENT | FLOW_FIN_TASK))
		state = FLOW_CLOSED;
	if (state == was && flags == old)
		return;
	__u64 now = bpf_ktime_get_coarse_ns();
	if (f->state == FLOW_SYN && state != FLOW_SYN)
		end_handshake(f, state, port, now);
	if (state != was) /* another CPU may have closed the flow meanwhile */
		f->state = state;
	f->seen_ns = now;
}

/* Moves f from "syns" to "flows", where nothing evicts it. If that is full, its next packet tries again. */
GLOBAL_SUBPROG int settle(const struct abi_flow_key *key, struct abi_flow *f)
{
	if (!key || !f)
		return -1;
	struct abi_flow_key k = *key;
	struct abi_flow settled = *f;

	settled.flags &= ~FLOW_HALF;
	settled.tick = 0;
	if (!flows_add(&k, &settled, use_of(settled.backend, k.task)))
		return -1;
	f->flags &= ~FLOW_HALF;
	return 0;
}

static __always_inline struct abi_flow_key key_of_answer(const struct packet *p, __be32 task)
{
	return (struct abi_flow_key){
		.task = task,
		.peer = p->daddr,
		.tport = p->sport,
		.pport = p->dport,
		.proto = p->proto,
		.v6 = IS_IPV6,
	};
}

/* The upper half of the number at this offset of the TCP header. */
static __always_inline __u16 upper_half(struct __sk_buff *skb, const struct packet *p, __u32 offset)
{
	const __be16 *half = data_of(skb) + L4_OFF(p) + offset;

	return (void *)(half + 1) > end_of(skb) ? 0 : bpf_ntohs(*half);
}

/* key: that of f for a packet of the client, NULL for one of the task. True: f is to be settled. */
GLOBAL_SUBPROG int track(struct __sk_buff *skb, struct abi_flow *f, const struct packet *p,
                         const struct abi_flow_key *key)
{
	if (!f || !p)
		return 0;
	struct abi_flow_key k = key ? *key : key_of_answer(p, p->saddr);
	bool half = f->flags & FLOW_HALF;

	if (!key && (f->flags & FLOW_UNANSWERED) && !(p->tcp & TCP_SYN))
		note_answered(f, k.task);
	next_state(f, p, !key, k.tport);
	if (!half && f->state != FLOW_OPEN)
		close_flow(&k, f);
	else if (!half && f->tick)
		reopen_flow(&k, f);
	if (!half || f->state == FLOW_CLOSED)
		return 0;
	/* A client of SCTP repeats the tag that follows the head of the task's INIT ACK. */
	bool sctp = is_sctp(p);
	if (!key && (!sctp || (p->tcp & TCP_SYN)))
		f->tick = upper_half(skb, p, sctp ? sizeof(struct sctp_head) : offsetof(struct tcphdr, seq));
	__u32 proof = sctp ? offsetof(struct sctp_head, tag) : offsetof(struct tcphdr, ack_seq);
	return key && f->state == FLOW_OPEN && (__u16)(upper_half(skb, p, proof) - f->tick) <= 1;
}

/* Follows the state of f. k: as for track(). */
static __always_inline void flow_state(struct __sk_buff *skb, struct abi_flow *f, const struct packet *p,
                                       const struct abi_flow_key *k)
{
	if (p->proto != IPPROTO_UDP) {
		if ((f->state != FLOW_OPEN || (f->flags & (FLOW_HALF | FLOW_UNANSWERED)) || closes(p)) &&
		    track(skb, f, p, k) && k)
			settle(k, f);
		return;
	}
	if (k)
		note_datagram(f);
	else
		note_datagram_of_task(f);
}

/* Does the task see the ingress node's address in place of the client's? */
static __always_inline bool is_masked(const struct origin *o)
{
	return (o->mac_flags & MAC_MASQ) || o->hidden;
}

GLOBAL_SUBPROG int flow_put(const struct abi_flow_key *key, const struct packet *p, const struct target *t,
                            const struct origin *o, struct abi_use *use)
{
	if (!key || !p || !t || !o || !use)
		return -1;
	struct abi_flow_key k = *key;
	struct abi_flow f = {
		.dst = p->daddr,
		.client = p->saddr,
		.node = o->node,
		.dport = p->dport,
		.cport = p->sport,
		.backend = t->backend,
		.task = t->task,
		.state = is_new(p) && p->proto != IPPROTO_UDP ? FLOW_SYN : FLOW_OPEN,
		.seen_ns = bpf_ktime_get_coarse_ns(),
	};

	if (!k.pport || (f.state == FLOW_SYN && !has_room(use)))
		return -1;
#ifdef MESH_IPV6
	__builtin_memcpy(&f.dst6, &p->dst, sizeof(f.dst6));
	f.client6 = mark_of6(&p->src);
#endif
	if (t->direct && !is_masked(o))
		f.flags = FLOW_DIRECT;
	if (o->secret)
		f.flags |= FLOW_ENCRYPTED;
	if (p->proto == IPPROTO_UDP) {
		begin_datagrams(&f);
		return share_put(udp_flows, TABLE_UDP_FLOWS, &k, &f, use) ? -1 : 0;
	}
	/* Answers must not find the closed connection that had this key. */
	const struct abi_flow *old = flows_get(&k);

	if (old)
		flows_delete(&k, old, use);
	/* A flood may have evicted the handshake, and would evict the connection again before its task has answered. */
	if (f.state == FLOW_OPEN && p->proto == IPPROTO_TCP && !closes(p) && takes_unanswered(use)) {
		f.flags |= FLOW_UNANSWERED;
		if (flows_add(&k, &f, use))
			return 0;
	}
	f.flags = (f.flags & ~FLOW_UNANSWERED) | FLOW_HALF;
	f.tick = (__u16)bpf_get_prandom_u32();
	return share_put(syns, TABLE_SYNS, &k, &f, use) ? -1 : 0;
}

GLOBAL_SUBPROG __u32 task_of_backend(__u32 backend, __be32 ip)
{
	const struct abi_backend *b = backend_of(backend);
	const struct abi_endpoint *ep = b ? endpoint_of(b->vni, ip) : 0;

	return ep ? ep->task : 0;
}

/* 0 or -1. flow_put() has no stack left for other calls. */
static __always_inline int flow_begin(const struct abi_flow_key *k, const struct packet *p, struct target *t,
                                      const struct origin *o, __u32 service_flags)
{
	if (!t->task)
		t->task = task_of_backend(t->backend, t->ip);
	t->direct = service_flags & SERVICE_DIRECT;
	if (flow_put(k, p, t, o, use_of(t->backend, k->task)))
		return -1;
	if (k->pport != p->sport)
		note_other_port();
	event(FLOW_NEW);
	return 0;
}

static __always_inline void key_of_target(struct abi_flow_key *k, const struct packet *p, const struct target *t,
                                          const struct origin *o, __be16 port)
{
	__be32 peer = p->saddr;

	if (is_masked(o))
		peer = o->node ? o->node : config.self.w[3];
	__builtin_memset(k, 0, sizeof(*k));
	k->task = t->ip;
	k->peer = peer;
	k->tport = port;
	k->proto = p->proto;
	k->v6 = IS_IPV6;
}

static __always_inline struct abi_flow *flow_of_answer(const struct packet *p, __be32 task)
{
	struct abi_flow_key k = key_of_answer(p, task);

	return flow_at(&k);
}

/* A socket of UDP or SCTP that is bound to no address answers from that of its route's interface i, not from the published one. */
static __always_inline bool may_answer_for_published(const struct abi_iface *i, const struct packet *p)
{
	return p->proto != IPPROTO_TCP && i->published.w[3] && p->saddr == i->ip.w[3];
}

/* If such a socket is connected, it takes datagrams at that address alone. by: as abi_flow.answered_by. */
static __always_inline void note_answer(struct abi_flow *f, __u32 by)
{
	if (f->answered_by != by)
		f->answered_by = by;
}

/* Points t to the interface that has answered on flow f, if the task still has it. */
SUBPROG int follow_answer(struct target *t, const struct abi_flow *f)
{
	__u32 ifindex = f->answered_by;
	const struct abi_iface *i = ifindex ? bpf_map_lookup_elem(&ifaces, &ifindex) : 0;

	if (!i || i->task != f->task)
		return 0;
	t->ifindex = ifindex;
	t->ip = i->ip.w[3];
	copy_mac(t->mac, i->mac);
	return 0;
}
