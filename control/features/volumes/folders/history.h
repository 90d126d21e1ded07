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

/* Both are NULL if the service has had no volume at the target. */
struct last_source {
	const struct md_volume *volume;
	const struct md_volume_user *user;
};
/* The records of a removed service count only for its own stack, which may be NULL. */
struct last_source history_last(const struct store *s, const char *stack, const char *service, const char *target);
/* Keeps the owner's answer for a mount. Returns MESH_E_NOT_FOUND if the service has had no volume there. */
[[nodiscard]] int history_answer(struct store_tx *tx, const char *service, const char *target, enum md_answer answer,
                                 struct mesh_err *err);
/* Returns the spec's mount at the target, or NULL. */
const struct md_mount *history_mount_at(const struct md_service_spec *spec, const char *target);
/* Are these the sources of one volume, or of one path? A mount without a name has NULL or "". */
bool history_same_source(const char *a, const char *b);

/* Returns the folder that the service has had at the target, or NULL. */
const struct md_volume *history_folder(const struct store *s, const char *service, const char *target);
/* Does a service that has had the volume still exist, and need its files? */
bool history_is_needed(const struct store *s, const struct md_volume *v);
/* Has a task written the folder's copy in use? v may be NULL. */
bool history_is_written(const struct md_volume *v);
/* Have all services that write the folder been told to follow their file? */
bool history_is_followed(const struct store *s, const struct md_volume *v);
