/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: which commands of meshctl the page may run: those that talk to the daemon and read nothing of this machine.
 *       Commands and flags are closed unless they are listed.
 * Pure: no state.
 */
#pragma once

#include "cli/core/command.h"

/* argv[0] is the program. logins: the command may use this machine's logins to registries. MESH_E_INVALID. */
[[nodiscard]] int allowed_command(const struct command *root, int argc, char **argv, bool logins, struct mesh_err *err);
