/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   remembers the routes, neighbours and addresses that were set through a struct kern, and sets those again that
 *         the kernel has lost. The kernel drops them with a link that goes down, and network managers remove them.
 * Owner:  the map's values are struct kept (map_free_values).
 * Thread, errors: kern.h.
 */
#pragma once

#include "dataplane/netlink/kern.h"

enum kept_kind { KEPT_ADDR, KEPT_LAST_ADDR, KEPT_HOST_ADDR, KEPT_NEIGH, KEPT_ROUTE, KEPT_TUNNEL, KEPT_MAX };
struct kept {
	enum kept_kind kind;
	struct kern_route at; /* of an address or a neighbour: ifindex, dst and prefix */
	uint8_t mac[6];
	uint32_t vni;
	struct ip_addr from, to;
};

/* From now on, k notes its changes in all. */
void kern_keep_in(struct kern *k, struct map *all);
/* all may be NULL. */
void kept_note(struct map *all, const struct kept *what, bool set);
/* Restores what is missing on the links whose names begin with mark, and forgets all else. Returns how much, or an error. */
[[nodiscard]] int kept_restore(struct map *all, struct kern *k, const struct kern_links *links, const char *mark);
