/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: gives a task's status the codes that earlier versions did not store with its texts. Such tasks are in the store and
 *       in the records on a node's disk. Pure.
 */
#pragma once

#include "control/model/objects/task.h"

/* Would migrate_task_status change the task? A text that no rule knows stays without a cause. */
bool migrate_task_status_is_due(const struct md_task *t);
/* Adds the cause, the subject and the parts that the texts have and the status lacks. */
void migrate_task_status(struct md_task *t);
