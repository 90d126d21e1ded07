/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a task's shim: starts it, reads its messages, sends it orders, handles its exit. */
#pragma once

#include "control/agent/core/agent_state.h"

void shim_spawn(struct atask *t); /* or queues t: AGENT_CREATES_MAX at a time */
/* Lets the container that was created begin, after it has made its standbys the copies in use. */
void shim_go(struct atask *t);
void shim_connect(struct atask *t, int fd); /* takes fd */
void shim_order(struct atask *t, const char *fmt, ...) MESH_PRINTF(2, 3);
void shim_kill(struct atask *t);
/* Starts the queued tasks that may start now. */
void shim_spawn_waiting(struct agent *a);
/*
 * The shim has ended: takes the exit code from TASK/exit. Without that file the shim was killed; cleans up its
 * container.
 */
void shim_gone(struct atask *t);
/* If t's container is being created, that no longer holds up tasks with other paths. */
void shim_make_room(struct atask *t);
