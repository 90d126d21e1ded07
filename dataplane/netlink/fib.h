/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   finds the route to another machine's address, for programs that send packets themselves.
 * Owner:  libmnl. A struct fib is two netlink sockets; it stays in the namespace it was opened in.
 * Thread: one thread at a time. Every call blocks for a few kernel round trips.
 */
#pragma once

#include "base/core/err.h"
#include "dataplane/state/state.h"

struct fib;

[[nodiscard]] int fib_open(struct fib **out, struct mesh_err *err);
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
/*
 * The MTU of the route to dst from src, IPv4 or IPv6: that of its narrowest link, or its own if that is less. What the kernel
 * has learnt from ICMP errors does not count, because it expires. 0: no route leads to another machine.
 */
uint32_t fib_mtu_to(struct fib *f, const struct ip_addr *dst, const struct ip_addr *src);
/* The link of that route, or the first of several; 0: there is none. */
int fib_link_to(struct fib *f, const struct ip_addr *dst, const struct ip_addr *src);
/* Are there IPsec policies? Then the stack may have to encrypt what goes out, and to refuse what comes in clear. */
bool fib_has_ipsec(struct fib *f);
/* Has IPv4 other routing rules than the three that the kernel begins with? */
bool fib_has_rules(struct fib *f);

/* Callbacks of libmnl for one message, whole but foreign; arg: struct fib_route, struct fib_links, bool. Pure. */
struct nlmsghdr;
struct fib_links {
	int ifindex[16];
	size_t n;
	uint32_t mtu; /* the route's own; 0: none */
};
int fib_on_route(const struct nlmsghdr *h, void *arg);
int fib_on_links(const struct nlmsghdr *h, void *arg);
int fib_on_policies(const struct nlmsghdr *h, void *arg);
