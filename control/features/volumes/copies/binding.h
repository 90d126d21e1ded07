/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what follows when a task has its node: the bindings of its service, its stamps, and a note for the user.
 * Pure:   changes in a transaction.
 */
#pragma once

#include "control/features/volumes/copies/claim.h"

/* Returns what the user should know if the task starts on its node, or NULL. The caller frees it. */
char *volume_plan_note(const struct store_tx *tx, const struct volume_claim *c);

enum volume_take {
	VOLUME_TAKE_PLANNED, /* The task has just got its node by a plan. */
	VOLUME_TAKE_RUNNING, /* The task has started already, so its service leaves no copy that binds it. */
};
/* Binds the service to the copies on the task's node, for the volumes that no other slot has on another node. */
void volume_plan_take(struct store_tx *tx, const struct md_service *s, const struct md_task *t, enum volume_take mode);
/* Names in the task the copies that its node must have, and notes a takeover as tried. */
void volume_plan_expect(struct store_tx *tx, struct md_task *t);
