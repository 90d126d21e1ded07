/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: creates tasks from services, and compares tasks with their service's spec. */
#pragma once

#include "control/manager/orchestrator/step/state.h"

#define TASK_AWAITED_S 60 /* for so long a new task is starting unless it listens */

bool task_is(struct orch *orch, const struct md_service *svc, const struct md_task *t, enum task_trait trait);
/* Creates a task from the service's spec. node: "" if the scheduler chooses. */
struct md_task *orch_new_task(struct orch *orch, const struct md_service *svc, uint64_t slot, const char *node,
                              int desired);
/* What the scheduler reads of a new task. It borrows from the service. */
struct md_task task_like(const struct md_service *svc);
/* Notes on which ports t listens: later tasks of its service are starting until they do so too. */
void orch_note_listeners(struct orch *orch, const struct md_task *t);
/* Does the task match the service's spec? If not, an update replaces it. */
bool orch_task_current(const struct orch *orch, const struct md_service *svc, const struct md_task *t);
/* Does the spec reserve CPU, memory or a generic resource? */
bool spec_reserves(const struct md_task_spec *spec);
/* Can a node be too full for the task? */
bool task_needs_room(const struct md_task *t);
