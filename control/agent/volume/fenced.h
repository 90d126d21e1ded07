/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the tasks that mesh-fence freezes (control/helpers/shared/fence.h). All state is in its files. */
#pragma once

#include "control/agent/core/agent_state.h"

/* The path of one of those files; name may be NULL. Caller frees. */
char *fenced_path(const struct agent *a, const char *file, const char *name);
/* Lists a task of a service for mesh-fence if it has a volume of the order. It may run only if that succeeds. */
int fenced_enlist(const struct atask *t, struct mesh_err *err) MESH_MUST_CHECK;
/* Has the task one of those volumes? */
bool fenced_has_volume(const struct atask *t);
/* Is the task of this id frozen until the leader's word? Then nothing else may thaw it. */
bool fenced_now(const struct agent *a, const char *task);
/* Ends such a task. With a signal that it can catch, it could answer clients while another node has its data. */
void fenced_kill(const struct atask *t);
