// SPDX-License-Identifier: GPL-2.0-or-later
/*
 * Hook: sockets of all tasks (cgroup). A service address is translated to a backend's once, at connect() or at the
 *       first datagram, so that later packets cost nothing. AF_INET6 sockets use IPv6 or v4-mapped addresses. Service
 *       and backend differ in the last 4 bytes only, whichever the protocol.
 */
#include "bpf/balance/turns.h"

#ifndef SOCK_PROTO_UDP
#define SOCK_PROTO_UDP 17
#endif
#define REFUSED 111 /* ECONNREFUSED */
#define CONNECTS DROP_MAX

static __always_inline struct abi_addr addr_of4(struct bpf_sock_addr *ctx)
{
	return addr4(ctx->user_ip4);
}

static __always_inline struct abi_addr addr_of6(struct bpf_sock_addr *ctx)
{
	return (struct abi_addr){ .w = { ctx->user_ip6[0], ctx->user_ip6[1], ctx->user_ip6[2], ctx->user_ip6[3] } };
}

static __always_inline bool is_mapped(const struct abi_addr *a)
{
	return a->w[0] == 0 && a->w[1] == 0 && a->w[2] == bpf_htonl(0xffff);
}

static __always_inline struct abi_sock_key key_of(struct bpf_sock_addr *ctx, enum abi_sock_kind kind,
                                                  const struct abi_addr *addr, __be16 port)
{
	return (struct abi_sock_key){ .cookie = bpf_get_socket_cookie(ctx), .addr = *addr, .port = port, .kind = kind };
}

static __always_inline void count_conn(__u32 backend)
{
	struct abi_stats *s = stats_of(backend);

	if (s)
		s->conns++;
	event(CONNECT);
}

/* Stores the service address that the backend at to stands for: recvmsg() and getpeername() then return it. */
static __always_inline void remember_reverse(struct bpf_sock_addr *ctx, enum abi_sock_kind kind, struct abi_sock *vip,
                                             const struct abi_addr *to, __be16 port)
{
	struct abi_sock_key k = key_of(ctx, kind, to, port);

	if (kind == SOCK_PEER)
		lru_put(socks, TABLE_SOCKS, &k, vip);
	else
		share_put(udp_socks, TABLE_UDP_SOCKS, &k, vip, use_of(vip->backend, to->w[3]));
}

/* The socket has no source address yet: its network namespace identifies the task. reason: of a refusal, or CONNECTS. */
static __noinline int report_socket(struct bpf_sock_addr *ctx, const struct abi_addr *dialled,
                                    const struct abi_addr *to, __u32 reason, __u32 notes)
{
	struct abi_trace *s = trace_of();
	struct abi_runtime *rt = runtime_of();

	if (!s || !dialled || !to)
		return 0;
	__builtin_memset(s, 0, sizeof(*s));
	s->hook = HOOK_SOCKET;
	s->notes = notes;
	s->netns = bpf_get_netns_cookie(ctx);
	s->ethertype = bpf_htons(is_mapped(dialled) ? ETH_P_IP : ETH_P_IPV6);
	s->six[SIX_DADDR] = *dialled;
	s->six[SIX_NEW_DADDR] = *to;
	s->proto = (__u8)ctx->protocol;
	s->daddr = dialled->w[3];
	s->new_daddr = to->w[3];
	s->dport = s->new_dport = (__be16)ctx->user_port;
	struct abi_watch a = { .from = rt->from_any }, b = roles_of(rt, s->daddr, s->dport);
	add_roles(&a, WATCH_NETNS | s->netns, 0);
	s->watchers = a.from & b.to & of_protocol(rt, s->proto);
	if (reason != CONNECTS) {
		s->reason = (__u8)reason;
		s->watchers |= rt->drops;
	}
	if (s->watchers)
		trace_send(s, reason == CONNECTS ? VERDICT_CONNECT : VERDICT_REFUSE);
	return 0;
}

static __always_inline bool is_member(struct bpf_sock_addr *ctx, __be32 vip)
{
	struct abi_member_key k = { .netns = bpf_get_netns_cookie(ctx), .vip = vip };

	return bpf_map_lookup_elem(&members, &k);
}

static __always_inline int to_task(struct bpf_sock_addr *ctx, struct abi_addr *a, __be32 task)
{
	struct abi_sock dialled = { .addr = *a, .seen = ABI_SEEN_ALWAYS };

	a->w[3] = task;
	remember_reverse(ctx, SOCK_PEER, &dialled, a, (__be16)ctx->user_port);
	if (ctx->protocol == SOCK_PROTO_UDP)
		remember_reverse(ctx, SOCK_REVERSE, &dialled, a, (__be16)ctx->user_port);
	return 1;
}

/* Has the socket read an answer of the backend at this address? */
static __noinline bool was_answered(struct bpf_sock_addr *ctx, const struct abi_addr *backend)
{
	struct abi_sock_key k = key_of(ctx, SOCK_REVERSE, backend, (__be16)ctx->user_port);
	const struct abi_sock *reverse = lru_get(udp_socks, &k);

	return reverse && reverse->seen;
}

/*
 * Rewrites *a if it is a service's address. 1 = go on, 0 = refuse. An unconnected UDP socket keeps its first backend
 * while that serves, and while it stops if it has answered.
 */
static __noinline int to_backend(struct bpf_sock_addr *ctx, struct abi_addr *a, bool connect)
{
	struct abi_vip *vip = table_get(vips, a);
	__be16 port = (__be16)ctx->user_port;
	struct abi_addr dialled = *a;
	struct abi_service *s;
	struct abi_backend *b;
	bool waits = false;
	__u32 i;

	if (!vip)
		return 1;
	/* A task leaves the address, or has left it. A server that answers it by sendto() must get no error. */
	if (!vip->service) {
		if (!connect)
			return 1;
		if (vip->instead && !is_member(ctx, vip->instead)) {
			if (vip->task)
				return to_task(ctx, a, vip->task);
			waits = (vip->flags & VIP_WAITS) && ctx->protocol != SOCK_PROTO_UDP;
			a->w[3] = vip->instead;
			vip = table_get(vips, a);
		} else if (vip->flags & VIP_RUNS) {
			return 1;
		}
		if (!vip || !vip->service) {
			count(&drops, DROP_UNKNOWN_DST);
			if (is_traced())
				report_socket(ctx, &dialled, &dialled, DROP_UNKNOWN_DST, 0);
			return 0;
		}
	}
	/* bpf/overlay/proxied.h passes its packets on. */
	if (vip->proxy && ctx->protocol == IPPROTO_TCP && abi_is_proxied(vip, port))
		return 1;
	if (!connect) {
		struct abi_sock_key k = key_of(ctx, SOCK_FORWARD, a, port);
		struct abi_sock *known = lru_get(udp_socks, &k);
		if (known) {
			b = backend_of(known->backend);
			if (b && b->uid == known->uid &&
			    (keeps(b, IPPROTO_UDP) || (keeps_sessions(b) && was_answered(ctx, &known->addr)))) {
				note_seen(&known->seen);
				*a = known->addr;
				return 1;
			}
		}
	}
	s = service_of(vip->service);
	struct pick picked = s ? pick_for_socket(ctx, s, is_mapped(a)) : (struct pick){};
	i = picked.backend;
	b = backend_of(i);
	/* Packets to the service's address wake it: from_task.bpf.c. */
	if (!b && s && (waits || (s->flags & SERVICE_SLEEPS)))
		return 1;
	if (!b) {
		if (s)
			__sync_fetch_and_add(&s->refused, 1);
		event(REFUSED);
		if (is_traced())
			report_socket(ctx, &dialled, a, DROP_NO_BACKEND, 0);
		return 0;
	}
	/*
	 * A connected UDP socket outlives backends, so bpf/balance/vip.h translates its packets. That cannot send a task's
	 * packets to the task itself.
	 */
	if (connect && ctx->protocol == SOCK_PROTO_UDP && a->w[3] == dialled.w[3] && !is_member(ctx, a->w[3]))
		return 1;
	a->w[3] = b->ip.w[3];
	struct abi_sock v = { .addr = *a, .backend = i, .uid = b->uid, .seen = connect ? ABI_SEEN_ALWAYS : seen_now() };

	if (!connect) {
		struct abi_sock_key k = key_of(ctx, SOCK_FORWARD, &dialled, port);
		share_put(udp_socks, TABLE_UDP_SOCKS, &k, &v, use_of(i, a->w[3]));
		v.seen = 0;
	}
	v.addr = dialled;
	if (connect)
		remember_reverse(ctx, SOCK_PEER, &v, a, port);
	if (ctx->protocol == SOCK_PROTO_UDP)
		remember_reverse(ctx, SOCK_REVERSE, &v, a, port);
	count_conn(i);
	if (picked.avoided)
		event_add(EVENT_EJECTED);
	if (is_traced())
		report_socket(ctx, &dialled, a, CONNECTS, picked.avoided << EVENT_EJECTED);
	return 1;
}

static __always_inline bool to_dialled(struct bpf_sock_addr *ctx, struct abi_addr *a, enum abi_sock_kind kind)
{
	struct abi_sock_key k = key_of(ctx, kind, a, (__be16)ctx->user_port);
	struct abi_sock *s = proto_get(socks, kind != SOCK_PEER, &k);

	if (!s)
		return false;
	if (kind == SOCK_REVERSE)
		note_seen(&s->seen);
	*a = s->addr;
	return true;
}

static __always_inline int forward4(struct bpf_sock_addr *ctx, bool connect)
{
	struct abi_addr a = addr_of4(ctx);

	if (!to_backend(ctx, &a, connect)) {
		bpf_set_retval(-REFUSED);
		return 0;
	}
	if (a.w[3] != ctx->user_ip4)
		ctx->user_ip4 = a.w[3];
	return 1;
}

static __always_inline int forward6(struct bpf_sock_addr *ctx, bool connect)
{
	struct abi_addr a = addr_of6(ctx);

	if (!to_backend(ctx, &a, connect)) {
		bpf_set_retval(-REFUSED);
		return 0;
	}
	ctx->user_ip6[0] = a.w[0];
	ctx->user_ip6[1] = a.w[1];
	ctx->user_ip6[2] = a.w[2];
	ctx->user_ip6[3] = a.w[3];
	return 1;
}

static __always_inline int back4(struct bpf_sock_addr *ctx, enum abi_sock_kind kind)
{
	struct abi_addr a = addr_of4(ctx);

	if (to_dialled(ctx, &a, kind))
		ctx->user_ip4 = a.w[3];
	return 1;
}

static __always_inline int back6(struct bpf_sock_addr *ctx, enum abi_sock_kind kind)
{
	struct abi_addr a = addr_of6(ctx);

	if (!to_dialled(ctx, &a, kind))
		return 1;
	ctx->user_ip6[0] = a.w[0];
	ctx->user_ip6[1] = a.w[1];
	ctx->user_ip6[2] = a.w[2];
	ctx->user_ip6[3] = a.w[3];
	return 1;
}

SEC("cgroup/connect4")
int sock_connect4(struct bpf_sock_addr *ctx)
{
	return forward4(ctx, true);
}

SEC("cgroup/sendmsg4")
int sock_sendmsg4(struct bpf_sock_addr *ctx)
{
	return forward4(ctx, false);
}

SEC("cgroup/recvmsg4")
int sock_recvmsg4(struct bpf_sock_addr *ctx)
{
	return back4(ctx, SOCK_REVERSE);
}

SEC("cgroup/getpeername4")
int sock_getpeername4(struct bpf_sock_addr *ctx)
{
	return back4(ctx, SOCK_PEER);
}

SEC("cgroup/connect6")
int sock_connect6(struct bpf_sock_addr *ctx)
{
	return forward6(ctx, true);
}

SEC("cgroup/sendmsg6")
int sock_sendmsg6(struct bpf_sock_addr *ctx)
{
	return forward6(ctx, false);
}

SEC("cgroup/recvmsg6")
int sock_recvmsg6(struct bpf_sock_addr *ctx)
{
	return back6(ctx, SOCK_REVERSE);
}

SEC("cgroup/getpeername6")
int sock_getpeername6(struct bpf_sock_addr *ctx)
{
	return back6(ctx, SOCK_PEER);
}

char LICENSE[] SEC("license") = "GPL";
