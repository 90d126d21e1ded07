/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: asks the managers whether the nodes have a change. */
#pragma once

#include "cli/core/command.h"

/* Sets *delivered if all nodes have every change. A request that fails clears it. */
int delivery_fetch(struct cli *c, bool *delivered);
