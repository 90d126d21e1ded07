/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   gives former holders the packets of their connections. These end in a socket of that machine, as those of the
 *         proxy do, or at its port in host mode. A packet that begins no connection and is unknown to conntrack is
 *         copied to all other nodes that may have its connection. Its TTL tells them not to pass it on, so nothing
 *         circles while nodes disagree.
 * Owner:  the nftables tables "ip <mark>_addr" and "ip6 <mark>_addr". They exist as long as there is an address,
 *         because conntrack must have seen this machine's own connections begin.
 * Thread: one at a time; passing_apply() blocks for a few round trips to the kernel.
 */
#pragma once

#include <net/if.h>

#include "base/core/buf.h"
#include "base/net/ip_addr.h"

struct passing_rule {
	struct ip_addr address;
	struct ip_addrs to; /* on the link; may be empty */
	char link[IFNAMSIZ];
	bool doubts; /* a silent node may have the connection, so nobody refuses the packet */
};
struct passing_rules VEC(struct passing_rule);

struct passing;
[[nodiscard]] int passing_open(const char *mark, struct passing **out, struct mesh_err *err);
/* The tables stay. NULL is fine. */
void passing_close(struct passing *p);
/* Does nothing if the rules are those of the last call. Without rules it removes the tables. */
[[nodiscard]] int passing_apply(struct passing *p, const struct passing_rules *rules, struct mesh_err *err);
/* If somebody has removed a table, the next passing_apply() makes it again. */
void passing_check(struct passing *p);
