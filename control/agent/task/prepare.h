/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: blocking steps of a task on a thread: its directories, files and volumes, and cleaning up after a killed
 *       shim.
 */
#pragma once

#include "control/agent/core/agent_state.h"
#include "control/agent/volume/volume.h"

#define TOOL_TIMEOUT_MS 60000 /* for a short command of the runtime or of AppArmor */

struct prep {
	char *dir, *rootfs, *cg, *volumes_dir, *state_dir; /* rootfs: the image's files */
	struct cgroup_host host;
	struct volume_needs volumes;
	struct oci_out out;
	bool check_kinds, check_subpaths; /* see mount_check.h */
	bool awaits_move;
	bool needs_folders;            /* The task does not start if one of its folders is missing. */
	struct str_list data_sources;  /* What the task writes to these sources of bind mounts is data. */
	struct str_list shipped_files; /* These sources are single files that a release writes. */
	struct str_list folders;       /* These of data_sources are empty. */
	struct str_list files;         /* These sources of bind mounts are no directories. */
	int rc;
	struct mesh_err err;
};
/* w: the request that runs it. */
void prep_run(struct prep *p, const struct work *w);
/* Waits until the file system of path answers, if only with an error. MESH_E_TIMEOUT after a minute. */
int prep_await_path(const char *path);
/* The shim was killed: kills and deletes what is left of its container. */
void orphan_clean(const struct agent *a, const char *cg, const char *id);
