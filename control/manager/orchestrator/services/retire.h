/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: asks the gate for the old tasks of a slot. It knows the cause of each stop, and which task goes first. */
#pragma once

#include "control/manager/orchestrator/gate/stop.h"

/* Finds the tasks that go first; after update_count. */
void retire_find_first(struct reconcile *rec);
/* Returns the question for a wanted task that the slot does not keep. */
struct stop retire_question(struct reconcile *rec, const struct slot *s, const struct view *v);
/* Stops all wanted tasks of the slot except these two, which may be NULL. Returns false if one has to wait. */
bool retire_others(struct reconcile *rec, struct slot *s, const struct view *keep, const struct view *keep2);
/* Does the verdict wait for an outdated task of this service that the update has yet to begin with? */
bool retire_awaits_own_task(const struct reconcile *rec, const struct verdict *verdict);
