/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: blocking steps of a task on the thread pool: its directories, files and volumes, and cleaning up after a killed
 *       shim.
 */
#pragma once

#include "control/agent/core/agent_state.h"
#include "control/agent/volume/volume.h"

#define TOOL_TIMEOUT_MS 60000 /* for a short command of the runtime or of AppArmor */

struct prep {
	char *dir, *rootfs, *cg, *volumes_dir; /* rootfs: the image's files */
	const struct cgroup_host *host;
	struct volume_needs volumes;
	struct oci_out out;
	bool check_kinds, check_subpaths; /* see mount_check.h */
	bool awaits_move;
	int rc;
	struct mesh_err err;
};
void prep_run(struct prep *p);
/* The shim was killed: kills and deletes what is left of its container. */
void orphan_clean(const struct agent *a, const char *cg, const char *id);
