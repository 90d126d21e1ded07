/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the table of tasks: a task's creation, lookup, open handles, events, and its end. */
#pragma once

#include "control/agent/core/agent_state.h"

struct atask *atask_new(struct agent *a, const char *id);
void atask_free(struct atask *t);
/* Is t a container that the Engine API lists? all: also if it has ended. */
bool atask_listed(const struct atask *t, bool all);
/* ref: as for agent_find_container. NULL: err says why. */
struct atask *agent_task_of(struct agent *a, const char *ref, struct mesh_err *err);
const struct image *atask_image(struct atask *t); /* NULL: the image was removed */
void atask_close_handle(struct atask *t, void *h, bool *on);
/* Calls and forgets those who wait. err: NULL for success. */
void waiters_run(struct waiters *all, const struct mesh_err *err);
/* Is its container being made or started? */
bool atask_starting(const struct atask *t);
/*
 * Frees t once it has no open handle and no work, if it was removed or the agent closes. Deletes a removed task's
 * files.
 */
void atask_maybe_gone(struct atask *t);
/* Ends agent_purge once only standalone containers are left. */
void agent_check_purged(struct agent *a);
