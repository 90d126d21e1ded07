/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: lets a task reach the addresses that it was given for the host names of its rules (dataplane/parts/grants).
 * Cost: only a packet that no other rule allows is looked up here.
 */
#pragma once

#include "bpf/packet/packet.h"

static __always_inline bool is_special4(__be32 a)
{
	__u32 first = bpf_ntohl(a) >> 24;

	return first == 0 || first == 127 || first >= 224 || bpf_ntohl(a) >> 16 == 0xa9fe;
}

/* Loopback and the IPv4 addresses begin with zeros. */
static __always_inline bool is_special6(const struct abi_addr *a)
{
	return !a->w[0] || bpf_ntohl(a->w[0]) >> 22 == 0xfe80 >> 6;
}

/* The daemon grants no such address, but a node or a network can get one after its grant. */
static __always_inline bool is_of_cluster(const struct abi_subnet_key *k)
{
	return bpf_map_lookup_elem(&nodes, &k->net) || bpf_map_lookup_elem(&underlay6, &k->net) ||
	       bpf_map_lookup_elem(&host_addrs, &k->net) || bpf_map_lookup_elem(&host_nets, k) ||
	       bpf_map_lookup_elem(&subnets, k);
}

/* Notes the use, which keeps the grant. */
SUBPROG bool is_granted(const struct abi_who *grantee, __be16 port, const struct abi_addr *to)
{
	/* The stack has no room for a second key. */
	union {
		struct abi_grant_key grant;
		struct abi_subnet_key subnet;
	} k = { .grant = { .prefix = 224, .grantee = *grantee, .port = port, .addr = *to } };
	struct abi_grant *g = bpf_map_lookup_elem(&grants, &k.grant);

	if (!g && port) {
		k.grant.port = 0;
		g = bpf_map_lookup_elem(&grants, &k.grant);
	}
	if (!g)
		return false;
	k.subnet.prefix = 128;
	k.subnet.net = *to;
	if (is_of_cluster(&k.subnet))
		return false;

	__u32 now = (__u32)(bpf_ktime_get_coarse_ns() / 1000000000);
	if (g->used_s != now)
		g->used_s = now;
	return true;
}
