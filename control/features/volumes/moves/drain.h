/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: a drained node's data goes to other nodes: each group of volumes to which a service is bound. If no node can take
 *       a group, it moves when one can. A node that only shuts down keeps its data.
 * Pure: changes in a transaction.
 */
#pragma once

#include "control/features/volumes/moves/group.h"
#include "control/features/volumes/moves/mover.h"

/* Begins and ends the moves of all drains. */
void drain_decide(struct mover *mv);

/* The group goes to the node `to`. If that is NULL, why says what blocks it. */
typedef void (*drain_plan_fn)(void *arg, const struct move_group *g, int64_t bytes, const struct md_node *to,
                              const char *why);
/* Calls fn for each group as a drain of the node would decide now, on any manager. It changes nothing. */
void drain_plan(const struct store *s, const struct md_node *n, int64_t now, drain_plan_fn fn, void *arg);
