/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: access to a packet for code that is built both as a tc program and, with MESH_XDP, as an XDP program. What only
 *       tc can do (offloads, delivery to tasks) is in other headers.
 */
#pragma once

#include <stddef.h>
#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/pkt_cls.h>
#include <bpf/bpf_helpers.h>

#include "bpf/packet/verdict.h"

#ifdef MESH_XDP
typedef struct xdp_md ctx_t;
enum { CTX_DROP = XDP_DROP, CTX_PASS = XDP_PASS };
#define ctx_load xdp_load
#define IS_XDP 1
#else
typedef struct __sk_buff ctx_t;
enum { CTX_DROP = TC_ACT_SHOT, CTX_PASS = TC_ACT_UNSPEC };
#define ctx_load bpf_skb_load_bytes
#define IS_XDP 0
#endif

/*
 * The beginning of the packet. Read in assembly: clang makes a 32-bit move of a plain read, and the verifier does not
 * take the result for a packet pointer.
 */
static __always_inline void *data_of(const ctx_t *ctx)
{
	void *p;

	asm volatile("%0 = *(u32 *)(%1 + %2)" : "=r"(p) : "r"(ctx), "i"(offsetof(ctx_t, data)));
	return p;
}

static __always_inline void *end_of(const ctx_t *ctx)
{
	void *p;

	asm volatile("%0 = *(u32 *)(%1 + %2)" : "=r"(p) : "r"(ctx), "i"(offsetof(ctx_t, data_end)));
	return p;
}

#ifdef MESH_XDP

static __always_inline long xdp_load(ctx_t *ctx, __u32 off, void *to, __u32 n)
{
	return bpf_xdp_load_bytes(ctx, off, to, n);
}

static __always_inline __u32 len_of(const ctx_t *ctx)
{
	return (__u32)(end_of(ctx) - data_of(ctx));
}

/* GRO comes after XDP: always one. */
static __always_inline __u32 packets_of(const ctx_t *)
{
	return 1;
}

static __always_inline __u32 segment_of(const ctx_t *)
{
	return 0;
}

static __always_inline __u32 device_of(const ctx_t *ctx)
{
	return ctx->ingress_ifindex;
}

static __always_inline __be16 protocol_of(const ctx_t *ctx)
{
	struct ethhdr *eth = data_of(ctx);

	return (void *)(eth + 1) <= end_of(ctx) ? eth->h_proto : 0;
}

/* XDP has no CHECKSUM_COMPLETE to correct. */
static __always_inline void grown(ctx_t *, __u32)
{
}

/* XDP frames are linear. */
static __always_inline void pull(ctx_t *, __u32)
{
}

#else

static __always_inline __u32 len_of(const ctx_t *ctx)
{
	return ctx->len;
}

static __always_inline __u32 packets_of(const ctx_t *ctx)
{
	return ctx->gso_segs > 1 ? ctx->gso_segs : 1;
}

/* Payload of each segment of a GSO packet; 0: it is none. */
static __always_inline __u32 segment_of(const ctx_t *ctx)
{
	return ctx->gso_size;
}

static __always_inline __u32 device_of(const ctx_t *ctx)
{
	return ctx->ifindex;
}

static __always_inline __be16 protocol_of(const ctx_t *ctx)
{
	return (__be16)ctx->protocol;
}

/* Corrects CHECKSUM_COMPLETE: the bytes that were added sum to this. */
static __always_inline void grown(ctx_t *ctx, __u32 sum)
{
	bpf_csum_update(ctx, sum);
}

/*
 * The gso_size of merged SCTP packets. Their headers are linear, and each packet is a buffer of its own behind them. If
 * one of these is shortened by a pull, the kernel stops with a BUG when it segments them.
 */
#define GSO_BY_FRAGS 0xffff

/* Makes the first n bytes (or all there are) readable in place. */
static __always_inline void pull(ctx_t *ctx, __u32 n)
{
	if (data_of(ctx) + n > end_of(ctx) && ctx->gso_size != GSO_BY_FRAGS)
		bpf_skb_pull_data(ctx, ctx->len < n ? ctx->len : n);
}

#endif
