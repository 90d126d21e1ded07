/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: all that `meshctl machine create` decides and checks before a machine is paid for. It changes nothing. */
#pragma once

#include "cli/machine/fleet.h"

struct creation {
	struct cluster cl;
	struct fleet fleet; /* each machine has its record; the one that begins a cluster is first */
	char *tag;
	json_t *options;     /* of the command line */
	json_t *description; /* by the driver */
};

[[nodiscard]] int creation_check_arguments(struct cli *c, struct creation *cr, struct mesh_err *err);
/* Needs records_lock. */
[[nodiscard]] int creation_prepare(struct cli *c, struct creation *cr, struct mesh_err *err);
