/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the leader tells nodes about their volumes: the orders of moves, and what a prune may take. Pure. */
#pragma once

#include "control/features/volumes/moves/loss.h"
#include "control/manager/store/store.h"
#include "control/model/volumes/move.h"
#include "control/model/volumes/volumes.h"

/* Fills out with node id -> struct wire_moves, for the nodes whose list is not empty. */
void move_orders_init(struct map *out, const struct store *s);
/* Can this change of the store change any node's list? */
bool move_orders_affected(const struct store_event *ev);

enum prune_scope {
	PRUNE_REDUNDANT,     /* The prune takes only copies that have no writes of their own. */
	PRUNE_ALSO_REPLACED, /* The user has named the volume, and so gives up writes that only a replaced copy has. */
};

/* May a prune take the copy, which may be NULL? */
bool move_copy_spare(const struct evidence *e, const struct md_volume *v, const struct md_volume_copy *c,
                     enum prune_scope scope);
