/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: two verbs of "meshctl swarm", for the file that lists them. */
#pragma once

#include "cli/core/command.h"

extern const struct command sub_swarm_backup, sub_swarm_restore;
