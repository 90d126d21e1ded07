/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   moves open connections between conntrack and the fast path.
 * Thread: the data plane's.
 */
#pragma once

#include "dataplane/drivers/nft/fast.h"
#include "dataplane/node/node.h"

/* Is it an interface that the fast path serves? */
static inline bool flows_are_fast(const struct dp_tnet *n)
{
	return n->vni && n->vni <= VNI_MAX && !n->ingress && !n->wire.ipv6_only;
}

/*
 * Sorts the connections of conntrack between these interfaces and their networks. commands gets what rules would have
 * noted of them, and plain the untranslated ones that lead to a peer.
 */
[[nodiscard]] int flows_sort(const struct node *node, const struct fast_ifaces *ifaces, const struct map *peers,
                             struct map *commands, struct ct_flows *plain);
/* Enters the tasks' open connections on overlays into conntrack. A firewall would take them for new ones without a SYN. */
[[nodiscard]] int flows_track(const struct node *node);
