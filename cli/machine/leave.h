/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the steps by which a machine leaves its cluster. Each has no effect when an earlier run has done it.
 * Thread: one. Blocks.
 */
#pragma once

#include "cli/machine/fleet.h"

struct removal {
	struct cluster *cl;
	struct machine *m;
	bool last; /* the cluster ends with it */
	bool force, purge;
	struct buf unmoved; /* warnings, for when the machine is removed */
};

/* Begins a drain, and waits for the volumes that can move. Tasks whose data cannot leave go on. */
[[nodiscard]] int leave_move_data(struct removal *r, struct mesh_err *err);
/* Moves its tasks and their volumes away. If the cluster is asked through this machine, another manager takes over. */
[[nodiscard]] int leave_drain(struct removal *r, struct mesh_err *err);
[[nodiscard]] int leave_demote(struct removal *r, struct mesh_err *err);
/* Tells the machine's daemon. */
[[nodiscard]] int leave_cluster(struct removal *r, struct mesh_err *err);
/* All steps for a machine that was added, after machine_check. */
[[nodiscard]] int leave_and_uninstall(struct removal *r, struct mesh_err *err);
