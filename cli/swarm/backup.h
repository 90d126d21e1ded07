/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: two verbs of "meshctl swarm", for the file that lists them. */
#ifndef MESH_CLI_SWARM_BACKUP_H
#define MESH_CLI_SWARM_BACKUP_H

#include "cli/core/command.h"

extern const struct command sub_swarm_backup, sub_swarm_restore;

#endif
