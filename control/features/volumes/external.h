/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: a task waits for a volume that its stack calls external, and that no node has.
 * Pure: reads the store.
 */
#pragma once

#include "control/features/volumes/copies/users.h"
#include "control/features/volumes/copies/wait.h"
#include "control/model/objects/service.h"

/* Adds a warning for each such volume of the spec. */
void external_warn(const struct store *s, const struct md_service_spec *spec, struct str_list *warnings);
/* Says why the task waits. The text, which the caller frees, is empty if the task has no such volume. */
struct volume_wait external_why(const struct store_tx *tx, const struct md_task *t);
