/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the addresses of tasks on macvlan and ipvlan networks. A task gets them with its node, whose range they are of.
 * Unique: among all such networks, the nodes' own addresses and those of the cluster. A task holds its address until it
 *         has ended, also on a node that is down.
 * Shared: in a full range, a task that is not to run yet gets the address of an earlier task of its slot. It must not
 *         start while alloc_lan_shared() is true. A stateful task shares only the address of its member, whose holder
 *         decides when it starts.
 */
#pragma once

#include "control/manager/allocator/allocator.h"

/* Is the task on such a network? */
bool alloc_lan_wanted(const struct alloc *a, const struct md_task *t);
/* Would the task get its addresses on this node? why is nullable. */
bool alloc_lan_room(const struct alloc *a, const struct md_task *t, const struct md_node *node, struct mesh_err *why);
/* Adds its attachments and records them. alloc_lan_room() must be true. */
void alloc_lan(struct alloc *a, struct md_task *t, const struct md_node *node);
bool alloc_lan_shared(const struct alloc *a, const struct md_task *t);
