/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the next hops of IPv4 clients, as the main routing table gives them. Pure. */
#pragma once

#include "dataplane/netlink/kern.h"

/* With more routes and networks than this, all is left to the stack. */
#define HOPS_MAX 256

struct hop {
	uint32_t first, last; /* addresses, in host order */
	uint32_t via;         /* 0: they are on the link */
	int ifindex;          /* 0: only the stack can send to them */
	uint32_t mtu;
	bool reserved; /* they are no clients, whatever routes say */
	char link[IFNAMSIZ];
};
struct hops VEC(struct hop);

/* Adds a route of the machine. link: its link, or NULL. */
void hops_add_route(struct hops *routes, const struct kern_route *r, const struct kern_link *link);
void hops_reserve(struct hops *routes, const struct ip_addr *net, unsigned prefix);
/* Returns the ranges whose next hop is certain. They are sorted, and do not overlap. */
void hops_resolve(const struct hops *routes, struct hops *out);
bool hops_equal(const struct hops *a, const struct hops *b);
