/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: disk usage of directories, counted on a thread: they may have millions of files. */
#pragma once

#include "control/agent/core/callback.h"

/* Disk usage of directories; -1 for the name "". Calls cb once, later; bytes is borrowed. */
typedef void (*agent_bytes_fn)(void *arg, const int64_t *bytes);
void agent_measure(struct agent *a, const struct str_list *dirs, agent_bytes_fn cb, void *arg);
