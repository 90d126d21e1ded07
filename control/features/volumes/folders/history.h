/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  remembers which volume each service has had at each target, and for which stack. The records outlive the services.
 * Pure:  changes in a transaction. What is returned is borrowed from the store.
 */
#pragma once

#include "control/features/volumes/copies/copies.h"
#include "control/manager/orchestrator/step/view.h"

/* A task that has never come up has served nobody, and may do better on another node. */
bool history_has_come_up(const struct md_task *t);
/* Records the volumes and folders with which the service's tasks run. */
void history_note(struct reconcile *rec);
/* Returns the folder that the service has had at the target, or NULL. */
const struct md_volume *history_folder(const struct store *s, const char *service, const char *target);
/* Does a service that has had the volume still exist, and need its files? */
bool history_is_needed(const struct store *s, const struct md_volume *v);
/* Has a task written the folder's copy in use? v may be NULL. */
bool history_is_written(const struct md_volume *v);
/* Warns of each target at which the new spec has another path than the folder that tasks have written. */
void history_warn(const struct store *s, const struct md_service_spec *spec, struct str_list *warnings);
