/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: changes of a step: into the transaction, and into what scheduler and allocator record. */
#pragma once

#include "control/manager/orchestrator/step/state.h"

/* Records a task, or that it is gone, in scheduler and allocator, and whether it waits for a node. */
void orch_put_task(struct orch *orch, const struct md_task *t);
void orch_drop_task(struct orch *orch, const char *id);
struct md_task *orch_edit_task(struct orch *orch, const char *id);
void orch_delete_task(struct orch *orch, const char *which);
struct md_service *orch_edit_service(struct orch *orch, const char *id);
/* Records, once, an object that the step changes. service: of a task, else "". */
void orch_touch(struct orch *orch, enum store_kind kind, const char *id, const char *service);
