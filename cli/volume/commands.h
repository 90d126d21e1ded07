/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the commands of meshctl volume that have files of their own. */
#pragma once

#include "cli/core/command.h"

extern const struct command sub_volume_ls;
extern const struct command sub_volume_forget, sub_volume_use;
extern const struct command sub_volume_backup, sub_volume_restore;
