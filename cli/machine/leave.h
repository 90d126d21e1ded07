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
int leave_move_data(struct removal *r, struct mesh_err *err) MESH_MUST_CHECK;
/* Moves its tasks and their volumes away. If the cluster is asked through this machine, another manager takes over. */
int leave_drain(struct removal *r, struct mesh_err *err) MESH_MUST_CHECK;
int leave_demote(struct removal *r, struct mesh_err *err) MESH_MUST_CHECK;
/* Tells the machine's daemon. */
int leave_cluster(struct removal *r, struct mesh_err *err) MESH_MUST_CHECK;
/* All steps for a machine that was added, after machine_check. */
int leave_and_uninstall(struct removal *r, struct mesh_err *err) MESH_MUST_CHECK;
