/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the rules and routes by which tasks reach the outside from an address of the cluster
 *        (docs/internals/addresses.md). The nftables rules do not depend on the holder. Pure.
 * Owner: a view owns its vectors.
 */
#pragma once

#include "base/core/buf.h"
#include "dataplane/netlink/policy_routes.h"
#include "dataplane/netlink/reserve.h"
#include "dataplane/plan/own.h"
#include "dataplane/state/egress.h"

struct egress_address {
	struct ip_addr ip;
	bool held;                                  /* by this node */
	struct ip_addr holder;                      /* else the tunnel's end at the holder; none: it is not known */
	struct ip_addr senders[EGRESS_SENDERS_MAX]; /* the same for other nodes; none: this node, or none */
	struct egress_ports ports, udp_ports;       /* of this node; n 0: it has none */
};
struct egress_source {
	struct ip_addr ip; /* of a task here */
	struct ip_addr as; /* none: it has no way out by this protocol */
};
/* Published UDP ports of a task here, from which its datagrams leave as they are published. */
struct egress_kept {
	struct ip_addr ip; /* of a source */
	unsigned target, published, n;
};
struct egress_view {
	const char *mark, *tunnel; /* borrowed */
	struct VEC(struct egress_address) addresses;
	struct VEC(struct egress_source) sources;
	struct VEC(struct egress_kept) kept;
	const struct port_set *published; /* borrowed */
	struct own_ranges inside;         /* the networks of those tasks */
	struct ip_addrs nodes;            /* they drop packets that come from an address of the cluster */
};
void egress_view_fini(struct egress_view *v);

/* The longest run of these ports of which none is published. An answer to such a port would count as a new client. */
struct egress_ports egress_free_ports(struct egress_ports all, const struct port_set *published);
/* Appends the table "<mark>_out" of one protocol; nothing if it is not needed. */
void egress_text(const struct egress_view *v, bool six, struct buf *out);
void egress_routes(const struct egress_view *v, struct policy_routes *out);
