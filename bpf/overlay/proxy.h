/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: whether two ends on the ingress network, tasks or the front door's proxies, may talk, and whether in clear. "both"
 *       is the union of their flags, each from an abi_iface or an abi_endpoint (enum abi_proxy_flags).
 */
#pragma once

#include "bpf/packet/next_hop.h"
#include "bpf/tunnel/tunnel.h"

/* Is one end a task on the ingress network, and the other no proxy? */
static __always_inline bool are_apart(__u32 both)
{
	return (both & (PROXY_ONLY | PROXY_ITSELF)) == PROXY_ONLY;
}

static __always_inline bool is_public(const struct abi_who *who, __be16 port)
{
	struct abi_range_key k = { .prefix = 192, .kind = RANGE_PUBLIC, .net.w = { who->w[0], who->w[1], port } };

	return bpf_map_lookup_elem(&ranges, &k);
}

/*
 * Tasks that are apart may still connect by IPv4 to a TCP port that is published to everybody. Traefik does that when it picks
 * a task's address on this network. shared: the flags that both ends have.
 */
GLOBAL_SUBPROG int is_of_public_port(const struct packet *p, const struct abi_who *from, const struct abi_who *to,
                                     __u32 shared)
{
	if (!p || !from || !to || !(shared & PROXY_PUBLISHES))
		return false;
	if (p->proto != IPPROTO_TCP || p->fragment || p->first)
		return false;
	return is_public(to, p->dport) || (!is_new(p) && is_public(from, p->sport));
}

/* May a task's packet not go to ep? */
static __always_inline bool is_kept_from(const struct packet *p, const struct abi_iface *i,
                                         const struct abi_endpoint *ep)
{
	return __builtin_expect(are_apart(i->flags | ep->flags), 0) &&
	       !is_of_public_port(p, &i->who, &ep->who, i->flags & ep->flags);
}

/* Is one end a task of an encrypted network? */
static __always_inline bool are_secret(__u32 both)
{
	return both & PROXY_SECRET;
}

static __always_inline __u32 vni_between(const struct abi_iface *i, const struct abi_endpoint *ep)
{
	return i->vni | (are_secret(i->flags | ep->flags) ? ABI_VNI_ENCRYPTED : 0);
}

/* 0, or the reason to drop a packet that has come from another node. p: NULL for IPv6. */
static __always_inline int check_ends(const struct packet *p, const struct abi_endpoint *from,
                                      const struct abi_endpoint *to, const struct arrival *a)
{
	__u32 both = from->flags | to->flags;

	if (__builtin_expect(are_apart(both), 0) &&
	    !is_of_public_port(p, &from->who, &to->who, from->flags & to->flags))
		return DROP_ISOLATED;
	return are_secret(both) && !a->secret ? DROP_CLEAR : 0;
}

/*
 * Is it a client's packet from its ingress node? With the nft driver, packets of tasks and proxies have their node's MAC
 * address, too. Only those are addressed to the task that the frame names.
 */
static __always_inline bool is_passed_on(const struct packet *p)
{
	return (p->smac[1] & ~(MAC_HOP | MAC_MASQ)) == MAC_MARK && p->daddr != address_of_mac(p->dmac);
}
