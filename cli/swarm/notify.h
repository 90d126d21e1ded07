/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the cluster's webhooks: the flags of "swarm update" that set them, and "meshctl swarm notify". */
#pragma once

#include "cli/commands.h"

extern const struct command sub_swarm_notify;

/* Sends --notify and --notify-alive, if one of them is given. */
[[nodiscard]] int notify_configure(struct cli *c, struct mesh_err *err);
