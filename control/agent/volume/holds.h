/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: which tasks have a volume, and holds: while a volume is copied it cannot be removed, and tasks may have to wait. */
#pragma once

#include "control/agent/core/agent_state.h"

/* why: "is being moved", a constant; NULL: it may still be removed. starts: no container starts with the volume. */
void volume_hold(struct agent *a, const void *owner, const char *name, const char *why, bool starts);
/* Afterwards call shim_spawn_waiting, if starts were held. */
void volume_holds_drop(struct agent *a, const void *owner);
/* Why it is held; NULL: it is not. */
const char *volume_held(const struct agent *a, const char *name);
/* The same if its files must keep still. A move does not mind changes before its last pass. */
const char *volume_held_still(const struct agent *a, const char *name);
bool volumes_hold_start(const struct atask *t);

/* A task whose container has the volume mounted, or is about to; NULL: none. services: their tasks count too. */
const struct atask *volume_mounted_by(struct agent *a, const char *name, bool services);
/* Has the task the volume, and not only for reading? */
bool volume_written_by(const struct atask *t, const char *name);
/* Returns a running container that mounts the path, or something in it, or NULL. */
const struct atask *folder_mounted_below(struct agent *a, const char *path);
