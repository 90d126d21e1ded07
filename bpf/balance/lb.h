/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: chooses the backend of a flow by Maglev tables that userspace builds. A service whose backends changed has a
 *       previous table, too. Where the two differ, new flows are stored in "choices"; one that is not there belongs to
 *       the backend in the previous table, however often the backends changed since it began.
 */
#pragma once

#include "bpf/maps/closed.h"
#include "bpf/maps/handover.h"
#include "bpf/maps/shares.h"

#ifdef MESH_IPV6
#include "bpf/maps/names6.h"
#define HASHED_CLIENT(p) hash_of6(&(p)->src)
#define HASHED_DST(p) hash_of6(&(p)->dst)
#else
#define HASHED_CLIENT(p) (p)->saddr
#define HASHED_DST(p) (p)->daddr
#endif

/*
 * UDP has no SYN that tells a new flow. So for this time after a change of a service's backends, a datagram of an
 * unknown flow goes to the backend that had its slot before. The shorter time is for backends that a traffic split has
 * replaced. A flow that this node has seen goes there for as long as a session lasts.
 */
#define UDP_OLD_NS (60ULL * 1000000000)
#define UDP_SWITCH_NS (3ULL * 1000000000)
#define UDP_SEEN_SESSION ((ABI_UDP_SESSION_NS + ABI_UDP_EXCHANGE_NS) >> ABI_SEEN_SHIFT)

static __always_inline __u32 flow_hash(const struct packet *p, __u32 flags)
{
	__u64 x = (__u64)HASHED_CLIENT(p) << 32 | HASHED_DST(p);
	__u64 y = (__u64)p->sport << 32 | (__u64)p->dport << 16 | p->proto;

	if (flags & SERVICE_AFFINITY) {
		x = HASHED_CLIENT(p);
		y = 0;
	}
	x = (x ^ 0x9e3779b97f4a7c15ULL) * 0xff51afd7ed558ccdULL;
	x ^= x >> 32;
	x = (x ^ y) * 0xc4ceb9fe1a85ec53ULL;
	x ^= x >> 29;
	x *= 0x9e3779b97f4a7c15ULL;
	return (__u32)(x >> 32);
}

/* The same for the previous table. */
static __always_inline __u32 flow_hash_prev(const struct packet *p, __u32 flags, __u32 hash)
{
	return flags & SERVICE_PREV_OTHER ? flow_hash(p, flags ^ SERVICE_AFFINITY) : hash;
}

static __always_inline __u32 slot_of(__u64 table, __u32 hash)
{
	__u32 i = hash & ((1U << (table & 31)) - 1);
	__u32 at = (__u32)(table >> 8) + i / ABI_CHUNK;
	struct abi_chunk *c = table ? SEGMENT_ELEM(&slots, ABI_SEGMENT_CHUNKS, at) : 0;

	return c ? c->slot[i % ABI_CHUNK] : 0;
}

static __always_inline struct abi_backend *backend_of(__u32 i)
{
	return i ? SEGMENT_ELEM(&backends, ABI_SEGMENT_BACKENDS, i) : 0;
}

static __always_inline bool takes_old(const struct abi_backend *b)
{
	return b && (b->state == BACKEND_SERVING || b->state == BACKEND_DRAINING);
}

/* A starting task takes new flows, too: another node may already know that it serves. */
static __always_inline bool takes_new(const struct abi_backend *b)
{
	return b->state == BACKEND_SERVING || b->state == BACKEND_STARTING;
}

static __always_inline struct abi_service *service_of(__u32 i)
{
	return table_get(services, &i);
}

/* Where the entries of a backend count; without one, those of the task at this address. */
static __always_inline struct abi_use *use_of(__u32 backend, __be32 task)
{
	const struct abi_backend *b = backend_of(backend);
	struct abi_service *s = b ? service_of(b->service) : 0;

	return s ? &s->use : use_of_task(task);
}

/* The index in "services" of the split range that has p's client; 0: there is none. */
static __always_inline __u32 find_split_range(const struct abi_service *s, const struct packet *p)
{
	struct abi_split_key k = { .prefix = 224, .owner = { { (__u32)s->key, s->key >> 32 } }, .v6 = IS_IPV6 };
	struct abi_split *found;

	source_of(p, &k.net);
	found = bpf_map_lookup_elem(&split_ranges, &k);
	return found ? found->service : 0;
}

static __attribute__((noinline, unused)) __u32 split_range_of(const struct abi_service *s, const struct packet *p)
{
	return find_split_range(s, p);
}

/* Whose tables choose the backend for p's client at a published port of s: those of its split range, or of s. */
static __always_inline struct abi_service *tables_for(struct abi_service *s, const struct packet *p)
{
	__u32 i = __builtin_expect(s->flags & SERVICE_SPLIT, 0) ? split_range_of(s, p) : 0;

	return i ? service_of(i) : s;
}

static __always_inline bool is_local(const struct abi_addr *node)
{
	return node->w[3] == 0;
}

/* Is backend i ejected at this TCP port, as the client has dialled it? */
GLOBAL_SUBPROG int is_ejected(__u32 i, __be16 port)
{
	const struct abi_backend *b = backend_of(i);

	if (!b)
		return false;
	struct abi_range_key k = { 192, b->service, RANGE_EJECTED, { { 0, 0, port, b->ip.w[3] } } };

	return bpf_map_lookup_elem(&ranges, &k) != 0;
}

/* The port at which a new flow avoids ejected backends; 0: it avoids none. */
static __always_inline __be16 ejecting_port(const struct abi_service *s, __u8 proto, __be16 port)
{
	return (s->flags & SERVICE_EJECTS) && proto == IPPROTO_TCP ? port : 0;
}

/* The backend of this hash; 0 if that is the client itself, because no stack takes a packet from its own address. */
GLOBAL_SUBPROG __u32 slot_unless(const struct abi_service *s, __u32 hash, __be32 client)
{
	if (!s)
		return 0;
	__u32 i = slot_of(s->cur, hash);
	struct abi_backend *b = backend_of(i);

	return b && b->ip.w[3] != client ? i : 0;
}

/*
 * The first backend from this hash on that is neither the client nor ejected at the port; either may be 0. Of two
 * backends, 16 tries miss the other once in 65536. Were this function static, Linux 6.1 would verify all that follows
 * it once for each try, and reach its limit.
 */
GLOBAL_SUBPROG __u32 slot_of_another(const struct abi_service *s, __u32 hash, __be32 client, __be16 port)
{
	for (int n = 0; s && n < 16; n++) {
		__u32 i = slot_unless(s, hash + n * 0x9e3779b1U, client);

		if (i && !(port && is_ejected(i, port)))
			return i;
	}
	return 0;
}

/*
 * Stores backend i for a flow. begins: the packet is a SYN. Its source may be forged, so SYNs fill a table of their
 * own. A SYN also deletes the entry of an earlier flow with the same addresses and ports. second: as in struct abi_choice.
 */
static __always_inline void remember(struct abi_service *s, const struct abi_choice_key *k, __u32 i, __u32 second,
                                     bool begins)
{
	struct abi_backend *b = backend_of(i);

	if (!b)
		return;
	struct abi_choice c = { .backend = i, .uid = b->uid, .seen = seen_now() };

	b = backend_of(second);
	if (b) {
		c.second = second;
		c.second_uid = b->uid;
	}
	if (!begins) {
		proto_put(choices, CHOICES, k->proto == IPPROTO_UDP, k, &c, &s->use);
		return;
	}
	if (lru_get(choices, k))
		lru_del(choices, TABLE_CHOICES, k);
	share_put(syn_choices, TABLE_SYN_CHOICES, k, &c, &s->use);
}

static __always_inline struct abi_choice_key choice_key(const struct packet *p)
{
	return (struct abi_choice_key){
		.client = p->saddr,
		.dst = p->daddr,
		.cport = p->sport,
		.dport = p->dport,
		.proto = p->proto,
	};
}

/*
 * Does b keep all its old flows? UDP only while it serves: a later datagram from the same client port may be another
 * socket's, and a stream without answers loses nothing by moving.
 */
static __always_inline bool keeps(const struct abi_backend *b, __u8 proto)
{
	return proto == IPPROTO_UDP ? b && b->state == BACKEND_SERVING : takes_old(b);
}

static __always_inline bool keeps_sessions(const struct abi_backend *b)
{
	return b && b->state == BACKEND_DRAINING && b->spare == BACKEND_STOPS;
}

/*
 * The stored backend of p's flow, if it still takes the flow's packets; else 0. p is no SYN. *settles: only the SYN was
 * seen until now.
 */
static __always_inline __u32 recall(const struct abi_choice_key *k, const struct packet *p, bool *settles)
{
	struct abi_choice *c = proto_get(choices, k->proto == IPPROTO_UDP, k);
	struct abi_choice *syn = c || k->proto == IPPROTO_UDP ? 0 : lru_get(syn_choices, k);
	struct abi_backend *b;

	if (c && k->proto == IPPROTO_UDP)
		note_seen(&c->seen);
	else if (c && (c->closed || closes(p)))
		close_choice(k, c);
	c = c ? c : syn;
	b = c ? backend_of(c->backend) : 0;
	if (!b || b->uid != c->uid || !keeps(b, k->proto))
		return 0;
	*settles = syn && !closes(p);
	return c->backend;
}

static __always_inline bool is_to_cluster_addr(const struct packet *p)
{
	struct abi_addr to;

	goal_of(p, &to);
	const __u32 *kind = bpf_map_lookup_elem(&host_addrs, &to);

	return kind && *kind == HOST_ADDR_OF_CLUSTER;
}

/* The time of "udp_seen" comes from the jiffies, which cost no call. Its lowest bit is set. */
static __always_inline __u16 udp_seen_now(void)
{
	return (__u16)(bpf_jiffies64() * config.jiffy_ns >> ABI_SEEN_SHIFT) | 1;
}

static __always_inline void note_hash(__u32 hash)
{
	struct abi_udp_seen *seen = bpf_map_lookup_elem(&udp_seen, CONSTANT_KEY(0));
	__u16 now = udp_seen_now();

	if (!seen)
		return;
	__u16 *at = &seen->at[hash % ABI_UDP_SEEN], was = *at, pause = now - was;

	if (pause > 1)
		*at = was && pause <= UDP_SEEN_SESSION ? now : now - 1;
}

/* Returns the time since the last datagram with p's hash, in steps of 2 s. */
GLOBAL_SUBPROG __u64 udp_pause_ns(const struct abi_service *s, const struct packet *p)
{
	__u32 hash = s && p ? flow_hash(p, s->flags) : 0;
	const struct abi_udp_seen *seen = bpf_map_lookup_elem(&udp_seen, CONSTANT_KEY(0));
	__u16 was = seen ? seen->at[hash % ABI_UDP_SEEN] : 0;

	return was ? (__u64)(__u16)(udp_seen_now() - (was | 1)) << ABI_SEEN_SHIFT : ~0ULL;
}

/*
 * The backend that stops and may have p's flow as a session; else 0. prev: as for choose_changing(). This node does not know
 * whether the flow was answered, so the backend's node passes it on if it was not.
 */
GLOBAL_SUBPROG __u32 stopping_backend(const struct abi_service *s, const struct packet *p, __u32 prev)
{
	const struct abi_udp_seen *seen = bpf_map_lookup_elem(&udp_seen, CONSTANT_KEY(0));

	if (!s || !p || !seen)
		return 0;
	__u16 was = seen->at[flow_hash(p, s->flags) % ABI_UDP_SEEN];

	if (!(was & 1) || (__u16)(udp_seen_now() - was) > UDP_SEEN_SESSION)
		return 0;
	struct abi_choice_key k = choice_key(p);
	const struct abi_choice *c = lru_get(udp_choices, &k);
	__u32 i = c ? c->backend : prev;
	const struct abi_backend *b = backend_of(i);

	return keeps_sessions(b) && (!c || c->uid == b->uid) ? i : 0;
}

/* The second backend that is stored for p's flow, if it keeps the flow; else 0. */
GLOBAL_SUBPROG __u32 second_backend(const struct packet *p)
{
	if (!p)
		return 0;
	struct abi_choice_key k = choice_key(p);
	const struct abi_choice *c = lru_get(udp_choices, &k);

	if (!c)
		return 0;
	const struct abi_backend *b = backend_of(c->second);

	return keeps(b, IPPROTO_UDP) && b->uid == c->second_uid ? c->second : 0;
}

/*
 * Does a datagram of an unknown flow belong to this backend, which had its slot before? A suspected backend may be dead,
 * so it gets no flow that is surely new. One to an address of the cluster may have come in at another node.
 */
GLOBAL_SUBPROG int is_old_datagram(const struct abi_service *s, const struct packet *p, __u32 backend, __u64 pause)
{
	const struct abi_backend *b = backend_of(backend);

	if (!s || !p || !b)
		return false;
	if (b->spare == BACKEND_SUSPECTED)
		return is_to_cluster_addr(p) || pause <= UDP_OLD_NS;
	__u64 now = bpf_ktime_get_ns(), handed_over = runtime_of()->handed_over_ns, since = now - s->changed_ns;

	if (b->spare || (s->flags & SERVICE_GROUP))
		return since <= UDP_SWITCH_NS;
	/* Any flow may have had a datagram just before a hand-over. */
	if (handed_over && now - handed_over < pause)
		pause = now - handed_over;
	return since <= UDP_OLD_NS ||
	       (since <= ABI_UDP_SESSION_NS && pause <= ABI_UDP_SESSION_NS + ABI_UDP_EXCHANGE_NS);
}

/* The backend of a packet, and what take_choice() has to store. */
enum keep { KEEP_NOT, KEEP_SYN, KEEP_FLOW, KEEP_FLOW_AND_SECOND, KEEP_AFFINE };
struct choice {
	__u32 backend; /* 0 = none */
	__u8 keep;
	__u8 event;  /* 1 + enum abi_event */
	__u8 affine; /* store the backend for the client's next flows, too */
	__u8 pad;
};

/*
 * Chooses the backend of a flow whose slot differs between the two tables; prev: its backend in the previous one.
 * Without affinity, only these flows are stored at the ingress node.
 */
GLOBAL_SUBPROG int choose_changing(struct abi_service *s, const struct packet *p, struct choice *c, __u32 prev)
{
	if (!s || !p || !c)
		return 0;
	struct abi_choice_key k = choice_key(p);
	bool begins = p->proto != IPPROTO_UDP && is_new(p), settles = false;
	__u32 cur = c->backend, known = begins ? 0 : recall(&k, p, &settles);

	if (!known && p->proto == IPPROTO_UDP)
		known = stopping_backend(s, p, prev);
	if (!known && p->proto == IPPROTO_UDP) {
		known = second_backend(p);
		settles = known;
	}
	if (known) {
		c->backend = known;
		c->keep = settles ? KEEP_FLOW : KEEP_NOT;
		c->event = 1 + EVENT_CACHED;
	} else if (begins || prev == cur || !keeps(backend_of(prev), p->proto)) {
		c->keep = begins ? KEEP_SYN : prev != cur ? KEEP_FLOW : KEEP_NOT;
	} else if (p->proto != IPPROTO_UDP || is_old_datagram(s, p, prev, udp_pause_ns(s, p))) {
		c->backend = prev;
		c->keep = p->proto == IPPROTO_UDP ? KEEP_FLOW_AND_SECOND : KEEP_FLOW;
		c->event = 1 + EVENT_PREVIOUS;
	} else {
		c->keep = KEEP_FLOW; /* after the next change it would count as a flow of prev */
	}
	return 0;
}

static __always_inline struct abi_affinity_key affinity_key(const struct abi_service *s, __u64 client)
{
	return (struct abi_affinity_key){ .service = s->key ^ s->affinity_mask, .client = client };
}

/*
 * The backend stored for a client, if that is recent enough and takes new flows; else 0. Datagrams at a published port also get
 * one that stops: its node passes on those that belong to no session.
 */
static __always_inline __u32 affine_of(const struct abi_service *s, __u64 client, bool datagram)
{
	struct abi_affinity_key k = affinity_key(s, client);
	struct abi_affinity *a = lru_get(affinity, &k);
	struct abi_backend *b = a ? backend_of(a->backend) : 0;

	if (!b || b->uid != a->uid)
		return 0;
	bool serves = b->state == BACKEND_SERVING && (!b->spare || (s->flags & SERVICE_GROUP));

	if (!serves && !(datagram && keeps_sessions(b)))
		return 0;
	return bpf_ktime_get_coarse_ns() - a->seen_ns < s->affinity_s * 1000000000ULL ? a->backend : 0;
}

static __always_inline void affine_keep(struct abi_service *s, __u64 client, __u32 i)
{
	struct abi_affinity_key k = affinity_key(s, client);
	struct abi_affinity *a = lru_get(affinity, &k);
	struct abi_backend *b = backend_of(i);

	if (!b)
		return;
	struct abi_affinity v = {
		.backend = i, .uid = b->uid, .seen_ns = bpf_ktime_get_coarse_ns(), .lasts_s = s->affinity_s
	};
	if (!a || a->backend != i || a->uid != v.uid || a->lasts_s != v.lasts_s)
		share_put(affinity, TABLE_AFFINITY, &k, &v, &s->use);
	else if (v.seen_ns - a->seen_ns > 100000000)
		a->seen_ns = v.seen_ns;
}

/*
 * Returns the backend stored for a client, or cur if there is none, and stores the result. Only for clients whose
 * address cannot be forged.
 */
GLOBAL_SUBPROG __u32 affine(struct abi_service *s, __u64 client, __u32 cur)
{
	if (!s)
		return 0;
	__u32 i = affine_of(s, client, false);

	i = i ? i : cur;
	affine_keep(s, client, i);
	return backend_of(i) ? i : 0;
}

/* A client whose backend is ejected stays with the next one, which has its session by the time the first returns. */
GLOBAL_SUBPROG __u32 affine_move(struct abi_service *s, __u64 client, __u32 to)
{
	if (s)
		affine_keep(s, client, to);
	return to;
}

/* As affine() for a task, by the cookie of its network namespace. */
static __always_inline __u32 affine_for_task(struct abi_service *s, __u64 netns)
{
	return affine(s, netns | AFFINITY_NETNS,
	              slot_of(*(volatile __u64 *)&s->cur, (__u32)((netns * 0x9e3779b97f4a7c15ULL) >> 32)));
}

/*
 * Chooses the backend of a service with client affinity. False: none is known for this flow, so the tables decide. A
 * flow is stored if its backend is not that of the table. The client is stored when its handshake is complete, because
 * a SYN's source may be forged.
 */
GLOBAL_SUBPROG int choose_affine(struct abi_service *s, const struct packet *p, struct choice *c)
{
	if (!s || !p || !c)
		return false;
	struct abi_choice_key k = choice_key(p);
	bool settles = false;
	__u32 i;

	if (!is_new(p)) {
		i = recall(&k, p, &settles);
		if (settles)
			c->keep = i == c->backend && !s->prev ? KEEP_AFFINE : KEEP_FLOW;
		c->affine = settles;
	} else {
		i = affine_of(s, p->saddr, p->proto == IPPROTO_UDP);
		c->affine = i || p->proto == IPPROTO_UDP;
		if (p->proto != IPPROTO_UDP && (!i || i != c->backend || s->prev))
			c->keep = KEEP_SYN;
		i = i ? i : c->backend;
	}
	if (!i) {
		c->keep = KEEP_NOT;
		c->affine = 0;
		return false;
	}
	c->backend = i;
	return true;
}

/* A SYN begins a new connection, so what is stored of an earlier one with its addresses and ports goes. */
GLOBAL_SUBPROG int forget_choice(const struct packet *p)
{
	if (!p)
		return 0;
	struct abi_choice_key k = choice_key(p);

	if (lru_get(choices, &k))
		lru_del(choices, TABLE_CHOICES, &k);
	if (lru_get(syn_choices, &k))
		lru_del(syn_choices, TABLE_SYN_CHOICES, &k);
	return 0;
}

/* Chooses another backend for a SYN whose own is ejected. False: it is not, or there is no other. */
GLOBAL_SUBPROG int avoid_ejected(struct abi_service *s, const struct packet *p, struct choice *c, __u32 own)
{
	if (!s || !p || !c)
		return false;
	__u32 other = is_ejected(own, p->dport) ? slot_of_another(s, flow_hash(p, s->flags), 0, p->dport) : 0;

	if (!other) {
		forget_choice(p);
		return false;
	}
	*c = (struct choice){ .backend = other, .keep = KEEP_SYN, .event = 1 + EVENT_EJECTED };
	return true;
}

GLOBAL_SUBPROG __u32 first_choice(const struct abi_service *s, const struct packet *p, __u32 by_hash)
{
	__u32 i = s && p && (s->flags & SERVICE_AFFINITY) ? affine_of(s, p->saddr, false) : 0;

	return i ? i : by_hash;
}

/* Finds the backend of a connection that has avoided an ejected one. */
GLOBAL_SUBPROG int choose_recalled(const struct packet *p, struct choice *c)
{
	if (!p || !c)
		return false;
	struct abi_choice_key k = choice_key(p);
	bool settles = false;
	__u32 known = recall(&k, p, &settles);

	if (known)
		*c = (struct choice){ .backend = known, .keep = settles ? KEEP_FLOW : KEEP_NOT };
	return known != 0;
}

/* The tables are the same for all ports, so they keep ejected backends. True: c has another backend than theirs. */
static __always_inline bool choose_ejecting(struct abi_service *s, const struct packet *p, struct choice *c)
{
	if (!ejecting_port(s, p->proto, p->dport))
		return false;
	if (is_new(p))
		return avoid_ejected(s, p, c, first_choice(s, p, c->backend));
	return !(s->flags & SERVICE_AFFINITY) && choose_recalled(p, c);
}

GLOBAL_SUBPROG int is_recalled(const struct packet *p)
{
	if (!p)
		return false;
	struct abi_choice_key k = choice_key(p);
	bool settles;

	return recall(&k, p, &settles) != 0;
}

/* During a hand-over: is the backend of this flow perhaps stored in the old maps only? */
static __always_inline bool remembered_before(const struct abi_service *s, const struct packet *p)
{
	return config.handover && (s->prev || (s->flags & SERVICE_EJECTS)) && may_be_older_connection(p) &&
	       !is_recalled(p);
}

/* Chooses the backend of a packet at the ingress node. c is zero. */
static __always_inline void choose(struct abi_service *s, const struct packet *p, struct choice *c)
{
	__u32 flags = *(volatile __u32 *)&s->flags, hash = flow_hash(p, flags);
	__u64 old = *(volatile __u64 *)&s->prev;

	c->backend = slot_of(*(volatile __u64 *)&s->cur, hash);
	if (__builtin_expect(flags & (SERVICE_AFFINITY | SERVICE_EJECTS), 0) &&
	    (choose_ejecting(s, p, c) || ((flags & SERVICE_AFFINITY) && choose_affine(s, p, c))))
		return;
	__u32 prev = old ? slot_of(old, flow_hash_prev(p, flags, hash)) : 0;
	if (prev && prev != c->backend)
		choose_changing(s, p, c, prev & ~SLOT_LOOKUP);
	if (p->proto == IPPROTO_UDP)
		note_hash(hash);
}

GLOBAL_SUBPROG int remember_choice(struct abi_service *s, const struct packet *p, const struct choice *c)
{
	if (!s || !p || !c)
		return 0;
	struct abi_choice_key k = choice_key(p);

	if (c->event)
		event_count(c->event - 1);
	if (c->affine)
		affine_keep(s, p->saddr, c->backend);
	__u32 second = c->keep == KEEP_FLOW_AND_SECOND ? slot_of(s->cur, flow_hash(p, s->flags)) : 0;

	if (c->keep == KEEP_AFFINE)
		lru_del(syn_choices, TABLE_SYN_CHOICES, &k);
	else if (c->keep)
		remember(s, &k, c->backend, second, c->keep == KEEP_SYN);
	return 0;
}

/* Stores what choose() decided, once p is sent there. */
static __always_inline void take_choice(struct abi_service *s, const struct packet *p, const struct choice *c)
{
	if (c->keep || c->event || c->affine)
		remember_choice(s, p, c);
}

/* Which new UDP flows a backend takes. */
enum takes {
	TAKES_NONE,
	/*
	 * Those whose slot it did not have before; the sender's table may be newer. The sender has chosen it for the others
	 * in case they are old, and has stored the backend that gets them instead.
	 */
	TAKES_CHOSEN,
	TAKES_ALL, /* The sender could not tell which backend gets them instead. */
};

/*
 * Returns another backend than the one at ip, because that one does not know this flow or takes no new ones; 0 = none.
 * A new flow is stored, because its packets come this way until the ingress node's table changes.
 */
GLOBAL_SUBPROG __u32 pick_other(struct abi_service *s, const struct packet *p, __be32 ip, enum takes takes)
{
	if (!s || !p)
		return 0;
	/* As tables_for(), but the deepest calls have no stack left for another function. */
	__u32 range = s->flags & SERVICE_SPLIT ? find_split_range(s, p) : 0;
	s = range ? service_of(range) : s;
	if (!s)
		return 0;
	__u32 flags = *(volatile __u32 *)&s->flags, hash = flow_hash(p, flags);
	__u32 cur = slot_of(s->cur, hash), prev = slot_of(s->prev, flow_hash_prev(p, flags, hash)) & ~SLOT_LOOKUP;
	struct abi_choice_key k = choice_key(p);
	/* Not for UDP: the previous backend would not know the datagram either, and it is passed on only once. */
	bool datagram = p->proto == IPPROTO_UDP, old = !datagram && !is_new(p), settles = false;
	__u32 known = old || datagram ? recall(&k, p, &settles) : 0;
	struct abi_backend *b = backend_of(known);

	if (settles)
		remember(s, &k, known, 0, false);
	if (b && b->ip.w[3] != ip)
		return known;
	b = backend_of(prev);
	if (old && takes_old(b) && b->ip.w[3] != ip)
		return prev;
	if (datagram && takes == TAKES_ALL)
		return 0;
	if (datagram && takes == TAKES_CHOSEN && (!b || b->ip.w[3] != ip))
		return 0;
	b = backend_of(cur);
	if (!b || b->state != BACKEND_SERVING || b->ip.w[3] == ip)
		return 0;
	if (!old)
		remember(s, &k, cur, 0, !datagram);
	return cur;
}

/* Where a connection has gone whose backend at ip is ejected: it may have come in by another node then. 0: it is not. */
GLOBAL_SUBPROG __u32 pick_substitute(const struct abi_service *s, const struct packet *p, __be32 ip)
{
	if (!s || !p || is_new(p) || !ejecting_port(s, p->proto, p->dport))
		return 0;
	__u32 i = slot_of_another(s, flow_hash(p, s->flags), 0, p->dport);
	const struct abi_backend *b = backend_of(i);

	return b && b->ip.w[3] != ip ? i : 0;
}

static __always_inline __u32 choose_other(struct abi_service *s, const struct packet *p, __be32 ip, enum takes takes)
{
	__u32 other = pick_other(s, p, ip, takes);

	return other || !(s->flags & SERVICE_EJECTS) || (s->flags & SERVICE_SPLIT) ? other : pick_substitute(s, p, ip);
}
