/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the commands below `meshctl machine`, each in the file with its name. */
#pragma once

#include "cli/core/command.h"

extern const struct command cmd_machine_add, cmd_machine_create, cmd_machine_ls, cmd_machine_rm, cmd_machine_upgrade;
