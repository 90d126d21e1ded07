/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: asks a temporary meshd on the named manager whether it takes the plan's objects. It leaves nothing behind. Blocks. */
#pragma once

#include "cli/adopt/hosts.h"

/* What meshd would refuse becomes an error of the plan. The manager must have meshd's programs. */
[[nodiscard]] int trial_run(struct adoption *a, struct mesh_err *err);
