/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: `meshd --purge`: ends this node's containers and removes its data and what it has in the kernel. */
#pragma once

#include "control/meshd/node/meshd.h"

/* Ends the node's containers and removes its data and traces in the kernel. -EBUSY: a daemon runs. Blocks. */
[[nodiscard]] int purge(struct meshd *m, struct mesh_err *err);
