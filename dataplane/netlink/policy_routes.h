/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the rules and routing tables that send packets of mesh.egress through the tunnel.
 * Owner:  the rules of our protocol with one of the two priorities, and our routes in the tables that they name.
 * Thread: any; blocks for some round trips to the kernel.
 * Errors: -errno.
 */
#pragma once

#include "base/net/ip_addr.h"

#define POLICY_BEFORE_MAIN 1079
#define POLICY_AFTER_MAIN 32800

/* These two have no padding, so they can be compared as bytes. */
struct policy_rule {
	uint32_t six, priority, table;
	uint32_t mark;       /* 0: any */
	struct ip_addr from; /* none: any */
	struct ip_addr to;   /* none: any; else all addresses that differ from it in the last 16 bits only */
};
enum policy_action {
	POLICY_TUNNEL,
	POLICY_THROW, /* the next rules decide */
	POLICY_DROP,
	POLICY_KEEP, /* the route stays as it is, or absent */
};
struct policy_route {
	uint32_t six, table, metric;
	struct ip_addr dst; /* none: the default route */
	enum policy_action action;
	struct ip_addr node; /* the other end of the tunnel */
};
struct policy_routes {
	struct VEC(struct policy_rule) rules;
	struct VEC(struct policy_route) routes;
};
void policy_routes_fini(struct policy_routes *p);

struct policy_tunnel {
	int ifindex;
	uint32_t vni;
	struct ip_addr from;
	struct ip_addr gateway[2]; /* IPv4, IPv6 */
};
[[nodiscard]] int policy_routes_set(const struct policy_routes *want, const struct policy_tunnel *t);
/* Has the kernel each rule, and a route to each destination? */
bool policy_routes_stand(const struct policy_routes *want);

/* For one message of a dump, whole but foreign; arg: struct policy_routes. Pure. */
struct nlmsghdr;
int policy_take_rule(const struct nlmsghdr *h, void *arg);
int policy_take_route(const struct nlmsghdr *h, void *arg);
