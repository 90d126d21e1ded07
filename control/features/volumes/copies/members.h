/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: which copy of a volume belongs to which member of a stateful service, and the addresses that the member had with it.
 * Pure: changes in a transaction.
 */
#pragma once

#include "control/features/volumes/copies/claim.h"

/* Returns the copy with the files of the claim's member, or NULL. */
const struct md_volume_copy *member_own_copy(const struct claimed_volume *cv);

/* A removed service had its member of some slot on this copy. */
struct former_copy {
	const struct md_volume_copy *copy;
	const char *service;
};
struct former_copies VEC(struct former_copy);
/* Adds the copies that may be those of the claim's member, from before its service was renamed. */
void member_former_copies(const struct claimed_volume *cv, struct former_copies *out);

/* Has a member of another slot its files in the copy? It is of the claim's service, or of a former one. */
bool member_other_owns(const struct claimed_volume *cv, const struct md_volume_copy *c);
/* Has another service's member of the same slot its files in the copy? */
bool member_slot_has(const struct claimed_volume *cv, const struct md_volume_copy *c);
/* The members of the service have no files in the copy any more. */
void member_leave_copy(struct md_volume_copy *c, const char *service);
/* Gives the task's member the copy on its node, and notes its addresses there. */
void member_take_copy(struct store_tx *tx, const char *volume, const struct md_task *t);
