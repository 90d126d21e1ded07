/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: notices a volume that a stack calls external although no node has it. As in Swarm, its task gets an empty one.
 * Pure: changes in a transaction.
 */
#pragma once

#include "control/features/volumes/copies/copies.h"
#include "control/model/objects/service.h"

/* Adds a warning for each such volume of the spec. */
void external_warn(const struct store *s, const struct md_service_spec *spec, struct str_list *warnings);
/* Marks the volumes of a task that has its node, if that is about to make them. */
void external_note(struct store_tx *tx, const struct md_task *t);
/* Lists the volumes with a similar name, and their nodes. It adds nothing if there is none. */
void external_put_similar(struct buf *b, const struct store *s, const char *name);
