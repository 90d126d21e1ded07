/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   finds the route to another machine's address, for programs that send packets themselves.
 * Owner:  libmnl. A struct fib is two netlink sockets; it stays in the namespace it was opened in.
 * Thread: one thread at a time. Every call blocks for a few kernel round trips.
 */
#pragma once

#include "base/err.h"
#include "dataplane/state/state.h"

struct fib;

int fib_open(struct fib **out, struct mesh_err *err) MESH_MUST_CHECK;
void fib_close(struct fib *f); /* NULL is fine */

struct fib_route {
	int ifindex; /* 0: programs cannot send there; the stack may */
	struct ip_addr next_hop;
	uint32_t mtu;
};
/*
 * The route to dst from src, both IPv4. None when it is this machine's own address, leaves by something that is no
 * Ethernet, has an encapsulation of its own, or is one of several among which the stack balances.
 */
struct fib_route fib_route_to(struct fib *f, const struct ip_addr *dst, const struct ip_addr *src);
/* Are there IPsec policies? Then the stack may have to encrypt what goes out, and to refuse what comes in clear. */
bool fib_has_ipsec(struct fib *f);

/* Callbacks of libmnl for one message, whole but foreign; arg: struct fib_route, bool. Pure. */
struct nlmsghdr;
int fib_on_route(const struct nlmsghdr *h, void *arg);
int fib_on_policies(const struct nlmsghdr *h, void *arg);
