/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: flows through published ports at the task's node, which translates them.
 * Key:  addresses and ports as the task sees them. A client port may reach one task port through two published
 *       addresses or ports: the second flow then gets another client port, found by probing.
 */
#pragma once

#include "bpf/dial.h"
#include "bpf/stats.h"

#define PORT_PROBES 4
#define CLOCK_TICKS 64 /* 64 to 640 ms; reading the clock takes a fifth of a datagram's time */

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
	struct abi_flow *f = lru_get(flows, k);

	if (f || k->proto != IPPROTO_TCP)
		return f;
	f = lru_get(syns, k);
	return f && f->state == FLOW_SYN ? f : 0;
}

/* Does any flow have a translated client port? Only then lookups need to probe. */
static __always_inline bool other_ports(void)
{
	__u32 zero = 0;
	struct abi_runtime *rt = bpf_map_lookup_elem(&runtime, &zero);

	return rt && rt->other_ports;
}

static __always_inline void note_other_port(void)
{
	__u32 zero = 0;
	struct abi_runtime *rt = bpf_map_lookup_elem(&runtime, &zero);

	if (rt)
		rt->other_ports = 1;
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
	__be16 unused = 0, closed = 0;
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
			closed = k.pport;
			closed_ns = f->seen_ns;
		}
	}
	key->pport = unused ? unused : closed;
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
	union {
		struct {
			__u8 state, flags;
			__u16 tick;
		};
		__u32 word;
	} add = { .flags = flag }, old;

	_Static_assert(offsetof(struct abi_flow, state) % 4 == 0 &&
	                       offsetof(struct abi_flow, flags) == offsetof(struct abi_flow, state) + 1,
	               "state and flags begin a word");
	old.word = __sync_fetch_and_or((__u32 *)&f->state, add.word);
	return old.flags | flag;
}

static __always_inline void flow_state(struct abi_flow *f, const struct packet *p, bool from_task)
{
	__u8 state = f->state, flags = f->flags, old = flags, fin = from_task ? FLOW_FIN_TASK : FLOW_FIN_CLIENT;

	if (p->proto == IPPROTO_UDP) {
		__u16 tick = (__u16)bpf_jiffies64();
		if ((__u16)(tick - f->tick) < CLOCK_TICKS)
			return;
		f->tick = tick;
		f->seen_ns = bpf_ktime_get_coarse_ns();
		return;
	}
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
	if (state == f->state && flags == old)
		return;
	__u64 now = bpf_ktime_get_coarse_ns();
	if (f->state == FLOW_SYN && state != FLOW_SYN)
		add_opened(f, state, now);
	if (state != f->state)
		f->state = state;
	f->seen_ns = now;
}

/* Does the task see the ingress node's address in place of the client's? */
static __always_inline bool is_masked(const struct origin *o)
{
	return (o->mac_flags & MAC_MASQ) || o->hidden;
}

static __always_inline int flow_begin(struct abi_flow_key *k, const struct packet *p, const struct target *t,
                                      const struct origin *o, __u32 service_flags)
{
	struct abi_endpoint *ep;
	struct abi_flow f = {
		.dst = p->daddr,
		.client = p->saddr,
		.node = o->node,
		.dport = p->dport,
		.cport = p->sport,
		.backend = t->backend,
		.task = t->task,
		.state = is_new(p) && p->proto == IPPROTO_TCP ? FLOW_SYN : FLOW_OPEN,
		.seen_ns = bpf_ktime_get_coarse_ns(),
	};

	if (!k->pport)
		return -1;
#ifdef MESH_IPV6
	__builtin_memcpy(&f.dst6, &p->dst, sizeof(f.dst6));
	f.client6 = mark_of6(&p->src);
#endif
	if (k->pport != p->sport)
		note_other_port();
	if ((service_flags & SERVICE_DIRECT) && !is_masked(o))
		f.flags = FLOW_DIRECT;
	if (o->secret)
		f.flags |= FLOW_ENCRYPTED;
	if (!f.task) {
		struct abi_backend *b = backend_of(t->backend);
		ep = b ? endpoint_of(b->vni, t->ip) : 0;
		f.task = ep ? ep->task : 0;
	}
	event(FLOW_NEW);
	/*
	 * A closed connection in "flows" is replaced there: that evicts nothing, and answers do not find the old one.
	 */
	if (f.state != FLOW_SYN || lru_get(flows, k))
		return lru_put(flows, TABLE_FLOWS, k, &f) ? -1 : 0;
	f.flags |= FLOW_HALF;
	return lru_put(syns, TABLE_SYNS, k, &f) ? -1 : 0;
}

static __always_inline __u32 heard_bit(__be16 port)
{
	return 1U << (bpf_ntohs(port) & 31);
}

/* The handshake is complete: moves the flow from "syns" to "flows", where a SYN flood cannot evict it. */
static __noinline int flow_settle(const struct abi_flow_key *k, struct abi_flow *f)
{
	struct abi_flow settled = *f;

	struct abi_backend *b = backend_of(f->backend);

	/* Written once only: all CPUs read this cache line. */
	if (b && !(b->heard & heard_bit(k->tport)))
		__sync_fetch_and_or(&b->heard, heard_bit(k->tport));
	settled.flags &= ~FLOW_HALF;
	f->state = FLOW_CLOSED;
	return lru_put(flows, TABLE_FLOWS, k, &settled) ? -1 : 0;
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
	struct abi_flow_key k = {
		.task = task,
		.peer = p->daddr,
		.tport = p->sport,
		.pport = p->dport,
		.proto = p->proto,
		.v6 = IS_IPV6,
	};
	struct abi_flow *f = lru_get(flows, &k);

	/* Only a SYN-ACK or RST answers a flow in "syns". */
	if (f || p->proto != IPPROTO_TCP || !(p->tcp & (TCP_SYN | TCP_RST)))
		return f;
	f = lru_get(syns, &k);
	return f && f->state == FLOW_SYN ? f : 0;
}

/* A UDP socket that is bound to no address answers from that of its route's interface i, not from the published one. */
static __always_inline bool may_answer_for_published(const struct abi_iface *i, const struct packet *p)
{
	return p->proto == IPPROTO_UDP && i->published.w[3] && p->saddr == i->ip.w[3];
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
