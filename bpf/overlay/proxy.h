/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: whether two ends on the ingress network, tasks or the front door's proxies, may talk, and whether in clear. "both"
 *       is the union of their flags, each from an abi_iface or an abi_endpoint (enum abi_proxy_flags).
 */
#pragma once

#include "bpf/packet/next_hop.h"
#include "bpf/tunnel/tunnel.h"

/* Is one end there for the proxies alone, and the other no proxy? */
static __always_inline bool are_apart(__u32 both)
{
	return (both & (PROXY_ONLY | PROXY_ITSELF)) == PROXY_ONLY;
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

/* 0, or the reason to drop a packet that has come from another node. */
static __always_inline int check_ends(const struct abi_endpoint *from, const struct abi_endpoint *to,
                                      const struct arrival *a)
{
	__u32 both = from->flags | to->flags;

	if (are_apart(both))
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
