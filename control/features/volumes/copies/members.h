/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: which copy of a volume belongs to which member of a stateful service, and the addresses that the member had with it.
 * Pure: changes in a transaction.
 */
#pragma once

#include "control/features/volumes/copies/claim.h"

/* Returns the copy with the files of the claim's member, or NULL. */
const struct md_volume_copy *member_own_copy(const struct claimed_volume *cv);
/* Has another member of the claim's service its files in the copy? */
bool member_other_owns(const struct claimed_volume *cv, const struct md_volume_copy *c);
/* The members of the service have no files in the copy any more. */
void member_leave_copy(struct md_volume_copy *c, const char *service);
/* Gives the task's member the copy on its node, and notes its addresses there. */
void member_take_copy(struct store_tx *tx, const char *volume, const struct md_task *t);
