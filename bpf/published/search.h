/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: finds the task of a connection that another node has taken in, before its address moved. Each node looks among
 *       its own tasks, and passes the packet to the next node with tasks (dataplane/plan/search.h). The TTL counts the
 *       steps, as with the nft driver.
 * Cost: only a packet that its task does not know is searched for.
 */
#pragma once

#include "bpf/published/overlap.h"

#define SEARCH_TASKS_MAX 256 /* of one service on one node */

/* Has backend i the flow of p? That of a client whom the task sees with another address or port is not found. */
GLOBAL_SUBPROG int has_flow(__u32 i, const struct packet *p, __be16 port)
{
	const struct abi_backend *b = backend_of(i);

	if (!b || !p)
		return false;
	struct abi_flow_key k = {
		.task = b->ip.w[3],
		.peer = p->saddr,
		.tport = port,
		.pport = p->sport,
		.proto = p->proto,
		.v6 = IS_IPV6,
	};
	const struct abi_flow *f = flow_at(&k);

	return f && same_flow(f, p);
}

/* The backend after i in its service's list; 0: i is the last. */
GLOBAL_SUBPROG __u32 next_to_search(__u32 i)
{
	const struct abi_backend *b = backend_of(i);

	return b ? b->next : 0;
}

GLOBAL_SUBPROG int is_backend_here(__u32 i)
{
	const struct abi_backend *b = backend_of(i);

	return b && is_local(&b->node);
}

/* The highest TTL with which a packet takes no more steps than the circle has. */
static __always_inline __u32 first_ttl(const struct abi_service *s)
{
	return ABI_SEARCH_TTL - 1 + (s->search & 0xff);
}

/*
 * May a packet to a port in host mode be for the task of a former holder? Then it is left to the stack, which passes it
 * there (dataplane/parts/addresses/passing.h).
 */
GLOBAL_SUBPROG int is_for_former_holder(const struct packet *p, __be16 port)
{
	if (!p)
		return false;
	struct origin o = {};
	struct target t = {};
	struct abi_flow_key k;

	if (is_new(p) || !is_to_cluster_addr(p))
		return false;
	const struct abi_endpoint *ep = host_task(p->proto, p->dport, &t.ip);

	t.ifindex = ep ? ep->ifindex : 0;
	key_of_target(&k, p, &t, &o, port);
	return !flow_find_first(&k, p) && !flow_find(&k, p, &t, &o, port) && !may_be_older_connection(p);
}

enum searched { SEARCHED_NEVER, SEARCHED_NOT_YET, SEARCHED_ALREADY };

GLOBAL_SUBPROG int is_searched(const struct abi_service *s, const struct packet *p)
{
	if (!s || !p || is_new(p) || !s->search || !is_to_cluster_addr(p))
		return SEARCHED_NEVER;
	return p->ttl < first_ttl(s) ? SEARCHED_ALREADY : SEARCHED_NOT_YET;
}

/*
 * Returns the task here that has p's connection, or the task of the next node; 0: the search has ended. Sets o->spent
 * for the next node.
 */
GLOBAL_SUBPROG __u32 search(const struct abi_service *s, const struct packet *p, struct origin *o, __be16 port)
{
	if (!s || !p || !o)
		return 0;
	__u32 i = *(volatile const __u32 *)&s->search >> 8;

	for (int n = 0; n < SEARCH_TASKS_MAX && is_backend_here(i); n++) {
		if (has_flow(i, p, port))
			return i;
		i = next_to_search(i);
	}
	__u32 most = first_ttl(s);

	if (!i || is_backend_here(i) || p->ttl < ABI_SEARCH_TTL)
		return 0;
	o->spent = (p->ttl > most ? p->ttl - most : 0) + 1 - o->hops;
	return i;
}

/*
 * The task here that the tables have for p; 0: it is elsewhere. A search ends at the node where it began, and this task
 * may still have a connection whose entry has left "syns".
 */
GLOBAL_SUBPROG __u32 chosen_here(const struct abi_service *s, const struct packet *p)
{
	if (!s || !p || p->ttl != ABI_SEARCH_TTL - 1)
		return 0;
	__u32 i = slot_of(s->cur, flow_hash(p, s->flags));

	return is_backend_here(i) ? i : 0;
}

/*
 * Returns another backend for a packet whose flow t does not have, or 0: the second chance (lb.h), once, and else the
 * search.
 */
static __always_inline __u32 other_than(const struct target *t, struct abi_service *s, const struct packet *p,
                                        struct origin *o, __be16 port, enum takes takes)
{
	int searched = o->mac_flags & MAC_MASQ ? SEARCHED_NEVER : is_searched(s, p);
	/* The nft driver does not keep MAC_HOP, and a second chance in the middle of a search would leave out nodes. */
	__u32 other = (o->mac_flags & MAC_HOP) || searched == SEARCHED_ALREADY ? 0 : choose_other(s, p, t->ip, takes);

	if (searched == SEARCHED_NEVER || (other && !is_backend_here(other)))
		return other;
	__u32 found = search(s, p, o, port);

	return found ? found : other ? other : chosen_here(s, p);
}
