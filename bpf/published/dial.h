/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: published ports at the ingress node: who may connect, and which backend serves. For tc and XDP alike.
 * Wire: the inner frame's destination MAC names the task, its source MAC the ingress node:
 *       02 : 4c | HOP | MASQ : a.b.c.d. Answers carry the destination MAC reply_mac. IP headers are as the
 *       client sees them; only the task's node translates, and it keeps the flow.
 */
#pragma once

#include "bpf/published/firewall.h"
#include "bpf/balance/hold.h"
#include "bpf/published/senders.h"
#include "bpf/tunnel/tunnel.h"

/* How a client's packet got here. */
struct origin {
	__be32 node;    /* ingress node, 0 = this one */
	__u8 mac_flags; /* MAC_HOP, MAC_MASQ */
	__u8 egress;    /* we run on an egress hook */
	__u8 hops;      /* to take from the TTL: 1 at the ingress, 0 behind the tunnel */
	__u8 secret;    /* SERVICE_ENCRYPTED */
	__u8 hidden;    /* see bpf/published/overlap.h */
	__u8 spent;     /* to take from the TTL too, see bpf/published/search.h */
	__be16 port;    /* of the task */
};

/* Did the packet come in by a link of this node? */
static __always_inline bool is_outside(const struct origin *o)
{
	return o->hops && !(o->mac_flags & MAC_MASQ);
}

struct target {
	__u32 backend; /* 0: a host-mode task of no service */
	__be32 ip;
	__be32 node; /* 0 = this one */
	__u32 ifindex;
	__u32 task;
	__u8 mac[ETH_ALEN] MAC;
	__u8 serving;
	__u8 direct; /* SERVICE_DIRECT, for a new flow */
};

static __always_inline void add_refused(struct abi_service *s)
{
	if (s)
		__sync_fetch_and_add(&s->refused, 1);
}

static __always_inline struct abi_endpoint *endpoint_of(__u32 vni, __be32 ip)
{
	struct abi_endpoint_key k = { .vni = vni, .ip = addr4(ip) };

	return table_get(endpoints, &k);
}

static __always_inline bool target_of_backend(struct target *t, __u32 i)
{
	struct abi_backend *b = backend_of(i);

	if (!b)
		return false;
	t->backend = i;
	t->ip = b->ip.w[3];
	t->node = b->node.w[3];
	t->ifindex = b->ifindex;
	t->task = 0;
	t->serving = takes_new(b);
	copy_mac(t->mac, b->mac);
	return true;
}

static __always_inline void target_of_endpoint(struct target *t, const struct abi_endpoint *ep, __be32 ip)
{
	struct abi_backend *b = backend_of(ep->backend);

	t->backend = ep->backend;
	t->ip = ip;
	t->node = ep->node.w[3];
	t->ifindex = ep->ifindex;
	t->task = ep->task;
	t->serving = !b || takes_new(b);
	copy_mac(t->mac, ep->mac);
}

union port_word {
	__u64 word;
	struct abi_published port;
};

static __always_inline __u64 word_of_flags(__u8 flags)
{
	return (union port_word){ .port.flags = flags }.word;
}

static __always_inline __u64 word_of_port(__u8 proto, __be16 port)
{
	__u32 i = ABI_PUBLISHED_AT(proto, bpf_ntohs(port));
	volatile __u64 *word = bpf_map_lookup_elem(&published, &i);

	return word ? *word : 0;
}

/* The entry of a port, read as one word. With PORT_BOUND the address decides: see port_dialled(). */
static __always_inline struct abi_published port_of(__u8 proto, __be16 port)
{
	return (union port_word){ .word = word_of_port(proto, port) }.port;
}

static __always_inline bool is_published(struct abi_published port)
{
	return port.service || port.kind == PORT_HOST;
}

enum port_by { PORT_BY_GOAL, PORT_BY_SOURCE, PORT_BY_SERVICE };

/* The word of the entry in "ports" for one end of p, or for its goal's port and a service; 0: there is none. */
GLOBAL_SUBPROG __u64 bound_word(const struct packet *p, enum port_by by, __u32 service)
{
	if (!p)
		return 0;
	struct abi_port_key k = { .proto = p->proto, .port = by == PORT_BY_SOURCE ? p->sport : p->dport };
	union port_word u = {};

	if (by == PORT_BY_GOAL)
		goal_of(p, &k.at);
	else if (by == PORT_BY_SOURCE)
		source_of(p, &k.at);
	else
		k.at = (struct abi_addr){ { ABI_PORT_OF_SERVICE, 0, 0, service } };
	const struct abi_port *v = table_get(ports, &k);
	if (v)
		u.port = (struct abi_published){ v->service, v->target, v->kind, v->flags };
	return u.word;
}

/* The flags are tested in the word: clang would take a struct apart and put it together again. */
static __always_inline struct abi_published port_at(const struct packet *p, enum port_by by)
{
	__u64 word = word_of_port(p->proto, by == PORT_BY_SOURCE ? p->sport : p->dport), bound = 0;

	if (word & word_of_flags(PORT_BOUND)) {
		bound = bound_word(p, by, 0);
		word = word & word_of_flags(PORT_ONLY_BOUND) ? 0 : word & ~word_of_flags(PORT_BOUND);
	}
	if (IS_IPV6 && (word & word_of_flags(PORT_ONLY4)))
		word = 0;
	return (union port_word){ .word = bound ? bound : word }.port;
}

/* What is published at the address and port that p goes to. */
static __always_inline struct abi_published port_dialled(const struct packet *p)
{
	return port_at(p, PORT_BY_GOAL);
}

/* The same where an answer comes from. */
static __always_inline struct abi_published port_answering(const struct packet *p)
{
	return port_at(p, PORT_BY_SOURCE);
}

/*
 * The same for a packet that another node has sent to a backend here. The nft driver gives a connection to a loopback
 * address its node's address at both ends, so the backend's service decides for those.
 */
static __always_inline struct abi_published port_tunnelled(const struct packet *p, __u32 backend)
{
	if (p->saddr == p->daddr) {
		const struct abi_backend *b = backend_of(backend);
		union port_word u = { .word = b ? bound_word(p, PORT_BY_SERVICE, b->service) : 0 };
		if (u.word)
			return u.port;
	}
	return port_dialled(p);
}

/* Are packets of this port encrypted between nodes, in both directions? They may be if the address was not looked at. */
static __always_inline bool is_secret(struct abi_published port, const struct abi_service *s)
{
	return (port.flags & PORT_BOUND) || (s && (s->flags & SERVICE_ENCRYPTED));
}

static __always_inline bool must_be_secret(struct abi_published port)
{
	return is_secret(port, service_of(port.service));
}

/* The task behind a port of kind PORT_HOST; with *ip its address. */
static __always_inline struct abi_endpoint *host_task(__u8 proto, __be16 dport, __be32 *ip)
{
	struct abi_port_key k = { .proto = proto, .port = dport };
	struct abi_port *port = table_get(ports, &k);

	if (!port)
		return 0;
	*ip = port->ip.w[3];
	return endpoint_of(port->vni, *ip);
}

/* A published port from ABI_EPHEMERAL_MIN on may also be the source port of a connection of the host. */
GLOBAL_SUBPROG int is_host_socket(ctx_t *ctx, const struct packet *p)
{
	if (!p || is_sctp(p))
		return false;
#ifdef MESH_IPV6
	struct bpf_sock_tuple t = { .ipv6 = { .sport = p->sport, .dport = p->dport } };
	const __u32 size = sizeof(t.ipv6);

	__builtin_memcpy(t.ipv6.saddr, &p->src, 16);
	__builtin_memcpy(t.ipv6.daddr, &p->dst, 16);
#else
	struct bpf_sock_tuple t = { .ipv4 = { p->saddr, p->daddr, p->sport, p->dport } };
	const __u32 size = sizeof(t.ipv4);
#endif
	struct bpf_sock *sk;
	bool ours;

	if (p->proto == IPPROTO_TCP) {
		if (is_new(p))
			return false;
		sk = bpf_skc_lookup_tcp(ctx, &t, size, BPF_F_CURRENT_NETNS, 0);
		ours = sk && sk->state != BPF_TCP_LISTEN;
	} else {
		sk = bpf_sk_lookup_udp(ctx, &t, size, BPF_F_CURRENT_NETNS, 0);
		ours = sk && sk->state == BPF_TCP_ESTABLISHED;
	}
	if (sk)
		bpf_sk_release(sk);
	return ours;
}

static __noinline bool in_range(__u32 service, enum abi_range_kind kind, const struct packet *p)
{
	struct abi_range_key k = { .prefix = 192, .service = service, .kind = kind };

	if (kind == RANGE_DIALLED)
		goal_of(p, &k.net);
	else
		source_of(p, &k.net);
	return bpf_map_lookup_elem(&ranges, &k) != 0;
}

static __noinline bool in_bans(const struct packet *p)
{
	struct abi_subnet_key k = { .prefix = 128 };

	source_of(p, &k.net);
	return bpf_map_lookup_elem(&bans, &k) != 0;
}

/* Bans are for clients outside, not for this host or its tasks. */
static __always_inline bool is_banned(const struct packet *p, const struct origin *o)
{
	return __builtin_expect(runtime_of()->bans, 0) && is_outside(o) && in_bans(p);
}

/* Does p claim to come from this machine? A socket for both protocols shows ::ffff:127.0.0.1 as 127.0.0.1. */
static __always_inline bool has_local_source(const struct packet *p)
{
#ifdef MESH_IPV6
	return !(p->src.in6_u.u6_addr32[0] | p->src.in6_u.u6_addr32[1]);
#else
	return is_loopback(p->saddr) || p->saddr == p->daddr || p->saddr == config.self.w[3];
#endif
}

/* Checks a packet against the service's address ranges: DIALLED or a verdict. Loopback clients may always connect. */
static __always_inline int admit(const struct abi_service *s, __u32 service, const struct packet *p)
{
	if ((s->flags & SERVICE_DIALLED) && !in_range(service, RANGE_DIALLED, p))
		return CTX_PASS;
	if ((s->flags & SERVICE_SOURCES) && !is_loopback(p->saddr) && !in_range(service, RANGE_SOURCE, p))
		return drop(DROP_SOURCE);
	return DIALLED;
}

struct dialled {
	struct abi_service *s; /* NULL: host mode */
	struct target t;
	struct choice *c; /* zero at first. It goes to other functions, and as a member would keep t out of registers */
};

/* DIALLED or a verdict. The firewall's rules are for clients outside, not for this host or its tasks. */
static __always_inline int pass_firewall(ctx_t *ctx, struct packet *p, const struct origin *o, __be16 port)
{
	return is_outside(o) && __builtin_expect(has_firewall(), 0) ? ask_firewall(ctx, p, port) : DIALLED;
}

static __always_inline int dial_host_mode(const struct packet *p, struct dialled *d)
{
	__be32 ip = 0;
	struct abi_endpoint *ep = host_task(p->proto, p->dport, &ip);

	if (!ep || !ep->ifindex)
		return drop(DROP_NO_BACKEND);
	target_of_endpoint(&d->t, ep, ip);
	d->t.serving = 1;
	return DIALLED;
}

static __always_inline int dial_mesh(ctx_t *ctx, struct packet *p, struct abi_published port, const struct origin *o,
                                     struct dialled *d)
{
	struct abi_service *s = service_of(port.service);
	int rc = DIALLED;

	if (s && (s->flags & (SERVICE_SOURCES | SERVICE_DIALLED | SERVICE_SPLIT))) {
		rc = admit(s, port.service, p);
		s = tables_for(s, p);
	}
	if (rc == DIALLED)
		rc = pass_firewall(ctx, p, o, 0);
	if (rc != DIALLED)
		return rc;
	if (s && remembered_before(s, p))
		return NOT_KNOWN;
	if (s)
		choose(s, p, d->c);
	if (!s || !target_of_backend(&d->t, d->c->backend)) {
		if (may_hold(s, p))
			return hold(ctx, p);
		add_refused(s);
		return drop(DROP_NO_BACKEND);
	}
	d->s = s;
	return DIALLED;
}

/*
 * Finds the target of a packet to a published port at one of the host's addresses. DIALLED: it is in d, and
 * take_choice() is to follow. CTX_PASS: the packet is for the host.
 */
static __always_inline int dial(ctx_t *ctx, struct packet *p, struct abi_published port, const struct origin *o,
                                struct dialled *d)
{
	if ((port.flags & PORT_CLOSED_HERE) || (bpf_ntohs(p->dport) >= ABI_EPHEMERAL_MIN && is_host_socket(ctx, p)) ||
	    answers_sender(p))
		return CTX_PASS;
	if (is_banned(p, o))
		return drop(DROP_BANNED);
	if (is_outside(o) && has_local_source(p))
		return drop(DROP_SOURCE);
	if (o->hops && p->ttl <= 1) {
		int rc = last_hop(ctx);
		if (rc)
			return rc;
	}
	if (port.kind != PORT_HOST)
		return dial_mesh(ctx, p, port, o, d);
	/* As with Docker, FORWARD sees the container's port here, and the published one of the routing mesh. */
	int rc = pass_firewall(ctx, p, o, port.target);
	return rc == DIALLED ? dial_host_mode(p, d) : rc;
}

/* Addresses a frame to its task's node, see "Wire". DIALLED or a verdict. */
static __always_inline int address_to(ctx_t *ctx, const struct target *t, const struct origin *o)
{
	__be32 node = o->node ? o->node : config.self.w[3];
	half_mac mac[3] = { bpf_htons(0x0200 | MAC_MARK | o->mac_flags) };

	__builtin_memcpy(mac + 1, &node, 4);
	/* Only the TTL changes, which no transport checksum covers. */
#ifdef MESH_IPV6
	struct ipv6hdr *ip = data_of(ctx) + IP_OFF;
#else
	struct iphdr *ip = data_of(ctx) + IP_OFF;
#endif

	if ((void *)(ip + 1) > end_of(ctx))
		return drop(DROP_NAT);
	lower_hops(ctx, ip, o->hops + o->spent);
	return set_macs(ctx, t->mac, mac) ? drop(DROP_MALFORMED) : DIALLED;
}
