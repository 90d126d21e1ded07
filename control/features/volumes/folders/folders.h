/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  finds out which bind mounts are folders (docs/guides/volumes.md#folders), and stores each as a volume with a path.
 *        All else treats it as any volume. It also remembers which bind mounts are files.
 * Pure:  changes in a transaction.
 */
#pragma once

#include "control/features/volumes/copies/plan.h"
#include "control/manager/orchestrator/step/view.h"
#include "control/model/wire/wire.h"

/* Checks the labels by which a service asks for backups of its bind mounts. */
[[nodiscard]] int folders_admit(const struct md_service_spec *spec, struct mesh_err *err);
/* Adds a warning for each such label that names no bind mount. */
void folders_warn(const struct md_service_spec *spec, struct str_list *warnings);
/* Stores the folders and the mounted files with which the service's tasks run. disks comes from volumes_disks. */
void folders_note(struct reconcile *rec, const struct map *disks);
/* Has the services checked whose folders are new in a node's report. was may be NULL. */
void folders_report(struct orch *orch, const struct wire_volumes *was, const struct wire_volumes *is);
