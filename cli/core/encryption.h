/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: changes a cluster's encryption for commands that make the cluster themselves. */
#pragma once

#include "cli/core/api.h"

/* mode is a value of --encrypt. */
[[nodiscard]] int swarm_set_encryption(struct cli *c, const char *mode, struct mesh_err *err);
