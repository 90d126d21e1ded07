/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the nft driver's fixed neighbour entries inside tasks, one for each router of their networks. The entry of a
 *         router that has ended stays while its address is in gone.h's list, so that what was meant for it is dropped.
 * Thread: the data plane's; enters the namespace of each task whose entries change.
 */
#pragma once

#include "dataplane/parts/segments/want.h"

/* all: also looks into tasks that should have no entries, because an earlier daemon may have left some. */
[[nodiscard]] int next_hops_apply(struct map *next_hops, const struct node *node, const struct segment_list *segments,
                                  bool all, struct mesh_err *err);
void next_hops_fini(struct map *next_hops);
