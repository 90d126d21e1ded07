/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: says who has access to a cluster that was just restored. A backup does not know who was removed after it. */
#pragma once

#include "cli/core/command.h"

/* Prints every user, key of a stack and peer of the VPN, each with the command that removes it. */
[[nodiscard]] int restored_access_print(struct cli *c, struct mesh_err *err);
