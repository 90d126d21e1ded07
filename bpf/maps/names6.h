/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what stands for an IPv6 address where tables have room for an IPv4 address: one of 240.0.0.0/4, which nobody
 *         has. struct packet has it in saddr and daddr, so that flows and choices need no other keys.
 * Secret: names are sums of the address's words times random numbers of this node. Two addresses that were chosen
 *         without knowing the numbers have the same name once in 2^28 cases (multilinear hashing). So names mean
 *         nothing on other nodes; hash_of6() is the same everywhere.
 */
#pragma once

#include "bpf/packet/packet.h"

#define NAME_OF_LOOPBACK bpf_htonl(0x7f000006) /* 127.0.0.6 */

static __always_inline bool is_loopback6(const struct in6_addr *a)
{
	const __be32 *w = a->in6_u.u6_addr32;

	return !(w[0] | w[1] | w[2]) && w[3] == bpf_htonl(1);
}

static __always_inline bool is_same6(const struct in6_addr *a, const struct in6_addr *b)
{
	const __be32 *x = a->in6_u.u6_addr32, *y = b->in6_u.u6_addr32;

	return !((x[0] ^ y[0]) | (x[1] ^ y[1]) | (x[2] ^ y[2]) | (x[3] ^ y[3]));
}

GLOBAL_SUBPROG int is_in_host_nets6(const struct in6_addr *a)
{
	if (!a)
		return false;
	struct abi_subnet_key key = { .prefix = 128 };

	__builtin_memcpy(&key.net, a, sizeof(key.net));
	return bpf_map_lookup_elem(&host_nets, &key) != 0;
}

static __always_inline bool is_host_addr6(const struct in6_addr *a)
{
	return bpf_map_lookup_elem(&host_addrs, a) || is_in_host_nets6(a);
}

/* 32 bits of the address and the four numbers at k. */
static __always_inline __u32 keyed6(const struct in6_addr *a, const __u64 *k)
{
	const __be32 *w = a->in6_u.u6_addr32;

	return (__u32)((k[0] * w[0] + k[1] * w[1] + k[2] * w[2] + k[3] * w[3]) >> 32);
}

static __always_inline __be32 name_of6(const struct abi_runtime *rt, const struct in6_addr *a)
{
	return is_loopback6(a) ? NAME_OF_LOOPBACK : bpf_htonl(0xf0000000 | keyed6(a, rt->names) >> 4);
}

/* Tells addresses of the same name apart. */
static __always_inline __u64 mark_of6(const struct in6_addr *a)
{
	struct abi_runtime *rt = runtime_of();

	return (__u64)keyed6(a, rt->names + 1) << 32 | keyed6(a, rt->names + 2);
}

/* For choices that all nodes make alike. */
static __always_inline __u32 hash_of6(const struct in6_addr *a)
{
	const __u32 *w = a->in6_u.u6_addr32;
	__u64 x = (__u64)w[0] << 32 | w[1], y = (__u64)w[2] << 32 | w[3];

	x = (x ^ 0x9e3779b97f4a7c15ULL) * 0xff51afd7ed558ccdULL;
	x ^= x >> 32;
	x = (x ^ y) * 0xc4ceb9fe1a85ec53ULL;
	return (__u32)(x >> 32);
}
