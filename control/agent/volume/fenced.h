/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the tasks that mesh-fence freezes (control/helpers/shared/fence.h). All state is in its files. */
#pragma once

#include "control/agent/core/agent_state.h"

/* The path of one of those files; name may be NULL. Caller frees. */
char *fenced_path(const struct agent *a, const char *file, const char *name);
/* Lists a task of a service for mesh-fence if it has a volume of the order. It may run only if that succeeds. */
[[nodiscard]] int fenced_enlist(const struct atask *t, struct mesh_err *err);
/* Has the task one of those volumes? */
bool fenced_has_volume(const struct atask *t);
/* Is the task of this id frozen until the leader's word? Then nothing else may thaw it. */
bool fenced_now(const struct agent *a, const char *task);
/* Notes that a listed task gets its stop signal. True: it is frozen and its machine shuts down, so it may still finish. */
bool fenced_signal(const struct atask *t);
/* Takes the network from a frozen task that has had that signal, and then thaws it. It has to be called repeatedly. */
void fenced_let_finish(struct atask *t);
/* Has the task had its stop signal, and does it still run? */
bool fenced_finishes(const struct atask *t);
/* Adds the volumes of the frozen tasks. */
void fenced_volumes(const struct agent *a, struct str_list *out);
/* The generation under which the tasks are frozen; 0: they are not. */
uint64_t fenced_generation(const struct agent *a);
/* Ends the freeze on the owner's word, within a second. MESH_E_CONFLICT: nothing is frozen. */
[[nodiscard]] int fenced_thaw(const struct agent *a, struct mesh_err *err);
/* Ends a frozen task. With a signal that it can catch, it could answer clients while another node has its data. */
void fenced_kill(const struct atask *t);
