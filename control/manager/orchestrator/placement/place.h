/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: gives new tasks addresses, then nodes; all tasks of one spec together. */
#pragma once

#include "control/manager/orchestrator/step/state.h"

void orch_place(struct orch *orch);
/* Has the task wait in this state at least, and records why if that is new. why may be NULL. */
void place_wait(struct orch *orch, const struct md_task *t, int state, const char *message, enum cause cause,
                const char *why);
/* Notes the parts of the texts that place_wait has just given the task. */
void place_note_parts(struct md_task *t, struct wait_parts parts);
/* The scheduler has given the task its node. */
void place_assigned(struct orch *orch, struct md_task *t, const char *message);
