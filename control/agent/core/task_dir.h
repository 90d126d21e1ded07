/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a task's directory: its small files, its lock, and the sockets of its shim. */
#pragma once

#include "control/agent/core/agent_state.h"

/* The first KB of dir/file; NULL: missing or empty. Caller frees. */
char *text_read(const char *dir, const char *file);
/* Is TASK/lock held, which means that the task's shim runs? */
bool lock_held(const char *task_dir);
/* Connects to a socket of the task's shim, "sock" or "attach"; -1: the shim does not listen. */
int shim_dial(const char *task_dir, const char *name);
