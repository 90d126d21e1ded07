/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the commands of meshctl volume that have files of their own. */
#pragma once

#include "cli/core/command.h"

extern const struct command sub_volume_ls;
extern const struct command sub_volume_forget, sub_volume_use, sub_volume_thaw;
extern const struct command sub_volume_backup, sub_volume_restore;
extern const struct command sub_volume_move, sub_volume_moves;

/* volume prune --old */
[[nodiscard]] int volume_prune_old(struct cli *c, struct mesh_err *err);
/* Names the volumes whose tasks this node has frozen, on standard error. */
void volume_warn_of_frozen(struct cli *c);
