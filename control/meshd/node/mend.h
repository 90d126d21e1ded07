/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   damaged files of the state directory (state.h): what the daemon mends by itself, and the way out of the rest.
 *         Nothing here touches volumes, images or containers.
 * Blocks: every function. The caller holds the directory's lock (state_open).
 */
#pragma once

#include "base/core/err.h"

/*
 * Before the files are read: restores swarm and identity/node.key from their copies, or the copies from them. Fails, with
 * the way out, if a manager's log is there and nothing says of which cluster.
 */
[[nodiscard]] int mend_files(const char *dir, struct mesh_err *err);
/* Appends to err what the operator can do about a damaged file of the cluster. Returns code. */
int mend_way_out(const char *dir, int code, struct mesh_err *err);
bool mend_has_log_or_key(const char *dir);
/* Moves raft/ and identity/data.key into raft.damaged/, which state_forget_manager removes. */
[[nodiscard]] int mend_put_log_aside(const char *dir, struct mesh_err *err);
/* "meshd --forget-cluster": takes the lock, and moves all files of the cluster into a new directory in forgotten/. */
[[nodiscard]] int mend_forget_cluster(const char *dir, struct mesh_err *err);
