/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: clients whose address lies in a network of their task. The task would look for them there, so it sees
 *       ABI_HIDDEN_CLIENT instead.
 * Cost: only a packet whose flow is not found under its own address is checked.
 */
#pragma once

#include "bpf/published/flow.h"

#define IFACES_MAX 64 /* of one task */

static __always_inline bool is_from_network(const struct packet *p, const struct abi_iface *i)
{
#ifdef MESH_IPV6
	const __be32 *w = p->src.in6_u.u6_addr32;

	return i->net6.w[0] && !((w[0] ^ i->net6.w[0]) | (w[1] ^ i->net6.w[1]) | (w[2] ^ i->net6.w[2]));
#else
	return (p->saddr & i->mask.w[3]) == i->net.w[3];
#endif
}

/* Is p's source in a network of the task behind device first? */
GLOBAL_SUBPROG int overlaps(const struct packet *p, __u32 first)
{
	__u32 ifindex = first;

	if (!p)
		return false;
	for (int n = 0; n < IFACES_MAX; n++) {
		const struct abi_iface *i = bpf_map_lookup_elem(&ifaces, &ifindex);
		if (!i)
			return false;
		if (is_from_network(p, i))
			return true;
		ifindex = i->next;
		if (ifindex == first)
			return false;
	}
	return false;
}

/* Decides whether task t of this node sees another address in place of p's client. True: it does, for this reason alone. */
static __always_inline bool hide_client(const struct packet *p, const struct target *t, struct origin *o)
{
	o->hidden = !(o->mac_flags & MAC_MASQ) && overlaps(p, t->ifindex);
	return o->hidden;
}

/* A node that dials the gateway of its own bridge network has that address at both ends, and appears as the node. */
static __always_inline bool is_hidden_outsider(const struct packet *p, const struct origin *o)
{
	return o->hidden && p->saddr != p->daddr;
}

/* Finds p's flow to a port of task t of this node, and sets k as flow_find_first() does. */
static __noinline struct abi_flow *flow_find(struct abi_flow_key *k, const struct packet *p, const struct target *t,
                                             struct origin *o, __be16 port)
{
	(void)hide_client(p, t, o);
	key_of_target(k, p, t, o, port);
	if (is_hidden_outsider(p, o)) {
		/* A connection that began under an earlier release keeps the node's address. */
		k->pport = p->sport;
		struct abi_flow *f = p->proto == IPPROTO_TCP && !is_new(p) ? flows_get(k) : 0;
		if (f && f->state == FLOW_OPEN && same_flow(f, p))
			return f;
		k->peer = bpf_htonl(ABI_HIDDEN_CLIENT);
	}
	return flow_find_first(k, p);
}
