/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the two directions. Each begins with what observe_hosts has found, and does what is left. Blocks. */
#pragma once

#include "cli/adopt/hosts.h"

/* They return 1 after a dry run. */
[[nodiscard]] int adopt_forward(struct adoption *a, struct mesh_err *err);
[[nodiscard]] int adopt_undo(struct adoption *a, struct mesh_err *err);
