/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: chooses what the backup of a stack saves, by the mounts of its services and tasks. */
#pragma once

#include "cli/volume/parts.h"

/*
 * Adds the copies that can be saved, and names each other mount with files on standard error. *unreachable counts the copies
 * with data that belong in the backup, and whose node or disk is away.
 */
int parts_of_stack(struct cli *c, const char *stack, struct parts *out, size_t *unreachable,
                   struct mesh_err *err) MESH_MUST_CHECK;
