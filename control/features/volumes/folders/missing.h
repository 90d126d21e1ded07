/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  keeps a task from starting on an empty directory where its service has had data, unless that data is meant to be gone.
 * Pure:  changes in a transaction.
 */
#pragma once

#include "control/features/volumes/copies/copies.h"
#include "control/features/volumes/copies/wait.h"
#include "control/model/objects/service.h"

/* Does a service start afresh on this missing copy? So it does if the folder was deleted after its services were removed. */
bool missing_starts_afresh(const struct store *s, const struct md_volume *v, bool deleted);
/* Has the nodes go on without the task's folders that are meant to be gone. Returns true until they have done so. */
bool missing_accept(struct store_tx *tx, const struct md_service *svc, const struct md_task *t);
/*
 * Says why the task waits if it has a folder's former path, or has its node already and that lacks a folder. Otherwise the text
 * is empty. The caller frees it.
 */
struct volume_wait missing_why(const struct store_tx *tx, const struct md_service *svc, const struct md_task *t);
/* Returns the folder that the service has at the target, if that has moved away from this path. */
const struct md_volume *missing_moved_folder(const struct store *s, const char *service, const char *target,
                                             const char *path);
