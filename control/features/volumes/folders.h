/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  binds tasks to the folders that their nodes have made for bind mounts (docs/guides/volumes.md#folders). A node's
 *        object lists them by the names of their services, so a binding outlives its service and ends with its node.
 * Pure:  only folders_note changes anything. A tx may be NULL outside a step.
 */
#pragma once

#include "control/features/volumes/copies/plan.h"
#include "control/manager/orchestrator/step/view.h"
#include "control/model/objects/node.h"
#include "control/model/wire/wire.h"

/* Stores each folder of the service in the node on which a task runs with it. disks comes from volumes_disks. */
void folders_note(struct reconcile *rec, const struct map *disks);
/* Has the services checked whose folders are new in a node's report. was may be NULL. */
void folders_report(struct orch *orch, const struct wire_volumes *was, const struct wire_volumes *is);

/*
 * Returns the node with a folder that binds the task or its pod, or NULL. A task on another node has none.
 * It reads the nodes and the task's service as tx has changed them. If tx is NULL, it reads them as they are stored.
 */
const struct md_node *folders_home(const struct store *s, const struct store_tx *tx, const struct md_task *t);
/* Does the folder, which is in the node's list, bind its service? */
bool folder_binds(const struct store *s, const struct md_folder *f);
/* Is the task's home drained, and may the task run there all the same? */
bool folders_keep(const struct store_tx *tx, const struct md_task *t);
/* Returns a task of the same slot that has yet to stop at the task's home, or NULL. */
const struct md_task *folders_writer(const struct store_tx *tx, const struct md_task *t);
/* Adds what the task's folders ask for, unless volumes have decided. */
void folders_plan(struct volume_plan *p, const struct store_tx *tx, const struct md_task *t);
