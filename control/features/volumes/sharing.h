/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: keeps services together that are bound to the same volumes, in whichever order they come. Pure. */
#pragma once

#include "control/features/volumes/moves/mover.h"
#include "control/features/volumes/copies/wait.h"

/* Adds the ids of the nodes to which the other users of the task's volumes could not follow. No copy binds it yet. */
void sharing_unsuited(const struct store_tx *tx, const struct md_service *svc, const struct md_task *t,
                      struct str_list *out);
/*
 * If services that came earlier have put the task's volumes where it cannot use them, moves these to a node that suits
 * all. Returns why the task waits, with a text that the caller frees.
 */
enum cause sharing_gather(struct mover *mv, const struct md_service *svc, const struct md_task *t,
                          struct volume_wait *why);
