// SPDX-License-Identifier: GPL-2.0-or-later
/*
 * Hook: sockets of all tasks (cgroup), with either driver. Counts how TCP handshakes end, and whether the task has
 *       answered on the connections that it has accepted. The kernel calls these programs for no packet of an open
 *       connection.
 */
#include <linux/bpf.h>
#include <linux/errno.h>
#include <linux/in.h>
#include <bpf/bpf_helpers.h>
#include <bpf/bpf_endian.h>

#include "bpf/outcomes/abi.h"

#define FAMILY_IPV4 2 /* AF_INET */
#define CALLBACKS (BPF_SOCK_OPS_STATE_CB_FLAG | BPF_SOCK_OPS_RTO_CB_FLAG)

struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, ABI_HANDSHAKES_MAX);
	__type(key, struct abi_handshake_key);
	__type(value, struct abi_handshakes);
} handshakes SEC(".maps");

static __always_inline struct abi_handshakes *ensure(const struct abi_handshake_key *k)
{
	struct abi_handshakes none = {}, *v = bpf_map_lookup_elem(&handshakes, k);

	if (v)
		return v;
	(void)bpf_map_update_elem(&handshakes, k, &none, BPF_NOEXIST); /* another CPU may be first */
	return bpf_map_lookup_elem(&handshakes, k);
}

static __always_inline struct abi_handshakes *add_entry(const struct abi_handshake_key *k)
{
	struct abi_handshake_key task = { .netns = k->netns, .inbound = k->inbound, .end = HANDSHAKE_QUOTA };
	struct abi_handshakes *quota = ensure(&task);

	if (quota && quota->count < ABI_HANDSHAKES_TASK_MAX) {
		__sync_fetch_and_add(&quota->count, 1);
		return ensure(k);
	}
	task.end = k->end;
	if (k->end >= HANDSHAKE_SERVED) /* Many clients must not hide that they are answered. */
		task.port = k->port;
	return ensure(&task);
}

static __noinline int count(const struct abi_handshake_key *k, __u64 n)
{
	struct abi_handshakes *v = bpf_map_lookup_elem(&handshakes, k);

	if (!v)
		v = add_entry(k);
	if (!v)
		return 0;
	v->last_ns = bpf_ktime_get_ns();
	__sync_fetch_and_add(&v->count, n);
	return 0;
}

/* The verifier refuses a load from the context at a computed offset, into which clang merges two plain loads. */
#define FIELD(x) (*(volatile __u32 *)&(x))

static __always_inline bool is_proxied(__be32 addr)
{
	return bpf_ntohl(addr) >> 24 == ABI_PROXY_CLIENTS_NET;
}

static __always_inline void count_socket(struct bpf_sock_ops *ctx, bool inbound, enum abi_handshake_end end, __u64 n)
{
	struct abi_handshake_key k = { .netns = bpf_get_netns_cookie(ctx), .inbound = inbound, .end = end };
	__be32 peer4 = FIELD(ctx->remote_ip4);

	k.port = inbound ? ctx->local_port : bpf_ntohl(ctx->remote_port);
	if (ctx->family == FAMILY_IPV4) {
		if (is_proxied(peer4) || is_proxied(ctx->local_ip4))
			return;
		k.peer[2] = bpf_htonl(0xffff);
		k.peer[3] = peer4;
	} else {
		k.peer[0] = ctx->remote_ip6[0];
		k.peer[1] = ctx->remote_ip6[1];
		k.peer[2] = ctx->remote_ip6[2];
		k.peer[3] = ctx->remote_ip6[3];
	}
	count(&k, n);
}

/*
 * The kernel repeats a SYN for two minutes. So a connection counts as timed out when its second SYN has got no answer,
 * and later SYNs renew only the time.
 */
static __always_inline void on_timeout(struct bpf_sock_ops *ctx)
{
	__u32 flags = ctx->bpf_sock_ops_cb_flags, repeats = ctx->args[0];

	if (ctx->state != BPF_TCP_SYN_SENT || !repeats)
		return;
	bpf_sock_ops_cb_flags_set(ctx, flags & ~BPF_SOCK_OPS_STATE_CB_FLAG);
	count_socket(ctx, false, HANDSHAKE_TIMED_OUT, (flags & BPF_SOCK_OPS_STATE_CB_FLAG) != 0);
}

/* A reset counts as a received segment, and an ICMP error does not. */
static __always_inline void on_handshake_state(struct bpf_sock_ops *ctx)
{
	if (ctx->args[1] != BPF_TCP_CLOSE)
		return;
	enum abi_handshake_end silent = ctx->total_retrans ? HANDSHAKE_TIMED_OUT : HANDSHAKE_ABORTED;

	count_socket(ctx, false, ctx->segs_in ? HANDSHAKE_REFUSED : silent, 1);
}

/* A health check connects from the task's own address. */
static __always_inline bool is_from_client(struct bpf_sock_ops *ctx)
{
	__be32 differs4 = FIELD(ctx->remote_ip4) ^ FIELD(ctx->local_ip4);
	__be32 differs6 = FIELD(ctx->remote_ip6[1]) ^ FIELD(ctx->local_ip6[1]);

	differs6 |= FIELD(ctx->remote_ip6[2]) ^ FIELD(ctx->local_ip6[2]);
	differs6 |= FIELD(ctx->remote_ip6[3]) ^ FIELD(ctx->local_ip6[3]);
	return ctx->family == FAMILY_IPV4 ? differs4 : differs6;
}

static __always_inline void count_accepted(struct bpf_sock_ops *ctx, enum abi_handshake_end end)
{
	struct abi_handshake_key k = { .netns = bpf_get_netns_cookie(ctx), .inbound = true, .end = end };

	k.port = ctx->local_port;
	count(&k, 1);
}

/* A program that hangs never closes its socket, so the client's FIN counts already. An answer that it still takes makes up for it. */
static __always_inline void on_accepted_state(struct bpf_sock_ops *ctx)
{
	__u32 from = ctx->args[0], to = ctx->args[1];
	bool unanswered = ctx->data_segs_in && !ctx->data_segs_out;
	bool client_has_left = from == BPF_TCP_CLOSE_WAIT || from == BPF_TCP_LAST_ACK;
	bool too_late = client_has_left && ctx->data_segs_out && !ctx->bytes_acked;

	if (to == BPF_TCP_CLOSE_WAIT && unanswered)
		count_accepted(ctx, HANDSHAKE_ABANDONED);
	if (to != BPF_TCP_CLOSE)
		return;

	if (too_late || (unanswered && client_has_left))
		count_accepted(ctx, HANDSHAKE_RELEASED);
	else if (ctx->data_segs_out)
		count_accepted(ctx, HANDSHAKE_SERVED);
	else if (unanswered)
		count_accepted(ctx, HANDSHAKE_CUT);
}

SEC("sockops")
int outcome_tcp(struct bpf_sock_ops *ctx)
{
	switch (ctx->op) {
	case BPF_SOCK_OPS_TCP_CONNECT_CB:
		bpf_sock_ops_cb_flags_set(ctx, ctx->bpf_sock_ops_cb_flags | CALLBACKS);
		break;
	case BPF_SOCK_OPS_ACTIVE_ESTABLISHED_CB:
		bpf_sock_ops_cb_flags_set(ctx, ctx->bpf_sock_ops_cb_flags & ~CALLBACKS);
		count_socket(ctx, false, HANDSHAKE_ANSWERED, 1);
		break;
	case BPF_SOCK_OPS_PASSIVE_ESTABLISHED_CB:
		if (is_from_client(ctx))
			bpf_sock_ops_cb_flags_set(ctx, ctx->bpf_sock_ops_cb_flags | BPF_SOCK_OPS_STATE_CB_FLAG);
		count_socket(ctx, true, HANDSHAKE_ANSWERED, 1);
		break;
	case BPF_SOCK_OPS_RTO_CB:
		on_timeout(ctx);
		break;
	case BPF_SOCK_OPS_STATE_CB:
		/* A socket that has connected by itself loses this callback with its handshake. */
		if (ctx->args[0] == BPF_TCP_SYN_SENT)
			on_handshake_state(ctx);
		else
			on_accepted_state(ctx);
		break;
	}
	return 1;
}

/* sock.bpf.c runs before, and refuses a connect() to a service without tasks. TCP never sees such a call. */
static __always_inline bool was_refused(struct bpf_sock_addr *ctx)
{
	return bpf_get_retval() == -ECONNREFUSED && ctx->protocol == IPPROTO_TCP;
}

static __always_inline void count_refusal(struct bpf_sock_addr *ctx, struct abi_handshake_key k)
{
	k.netns = bpf_get_netns_cookie(ctx);
	k.port = bpf_ntohs((__be16)ctx->user_port);
	k.end = HANDSHAKE_REFUSED;
	count(&k, 1);
}

SEC("cgroup/connect4")
int outcome_connect4(struct bpf_sock_addr *ctx)
{
	if (was_refused(ctx))
		count_refusal(ctx, (struct abi_handshake_key){ .peer = { 0, 0, bpf_htonl(0xffff), ctx->user_ip4 } });
	return 1;
}

SEC("cgroup/connect6")
int outcome_connect6(struct bpf_sock_addr *ctx)
{
	if (was_refused(ctx))
		count_refusal(ctx, (struct abi_handshake_key){ .peer = { ctx->user_ip6[0], ctx->user_ip6[1],
		                                                         ctx->user_ip6[2], ctx->user_ip6[3] } });
	return 1;
}

char LICENSE[] SEC("license") = "GPL";
