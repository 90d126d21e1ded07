/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the part of an adoption during which the swarm's services run. Blocks. */
#pragma once

#include "cli/adopt/hosts.h"

/* Makes the plan, with the findings of `machine add`. It changes nothing. */
[[nodiscard]] int prepare_plan(struct adoption *a, struct mesh_err *err);
/* Installs meshd, and makes the checks that need it. Nothing is refused after this. */
[[nodiscard]] int prepare_install(struct adoption *a, struct mesh_err *err);
/* Copies all that it can. Then the nodes are paused, and the records say where each task is and which ports are open. */
[[nodiscard]] int prepare_all(struct adoption *a, struct mesh_err *err);
