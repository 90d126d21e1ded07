/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: creates, starts and removes standalone containers (docker run). Each run of a container is a task of its own,
 *       which takes over the files of the last one.
 * Loop: each function calls its cb once, possibly before it returns.
 */
#pragma once

#include "control/agent/agent.h"

struct atask;

/*
 * Creates the container of t, with an address on each network of the cluster that t names. Copies t. MESH_E_INVALID: an
 * unknown network or container; MESH_E_CONFLICT: the name is in use.
 */
void standalone_create(struct agent *a, const struct md_task *t, agent_done_fn cb, void *arg);
/* Succeeds when its process has been started, even if that has ended at once. */
void standalone_start(struct agent *a, const char *container, agent_done_fn cb, void *arg);
/* Kills t if it runs, and deletes it with its leases. cb may be NULL. */
void standalone_remove(struct atask *t, agent_done_fn cb, void *arg);
[[nodiscard]] int standalone_rename(struct agent *a, const char *container, const char *name, struct mesh_err *err);
/* MESH_E_CONFLICT: a container has this name. */
[[nodiscard]] int standalone_check_name(struct agent *a, const char *name, struct mesh_err *err);
/* Does any standalone container run? */
bool standalone_any_runs(const struct agent *a);

/* Runs an ended container again because its restart policy says so. */
[[nodiscard]] int standalone_restart(struct atask *t, struct mesh_err *err);
/* t has ended, and does not run again by itself: returns its leased addresses, or removes it (docker run --rm). */
void standalone_finish(struct atask *t);
/* Takes up t after a restart of meshd, if it has not run yet. */
void standalone_resume(struct atask *t);
