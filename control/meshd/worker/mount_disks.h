/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   measures the disks behind the bind mounts, folders and volumes of a task.
 * Blocks: on those disks, but never on a file server. Any thread may call.
 */
#pragma once

#include "control/why/facts.h"

/* mounts maps targets to sources. Adds those with little room to out, unless they are on the disk of the node's state. */
void mount_disks_measure(const struct str_map *mounts, const char *state, struct why_task *out);
