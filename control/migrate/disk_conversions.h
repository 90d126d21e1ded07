/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the rows of the disk's table (disk.c). */
#pragma once

#include "control/manager/raft/wal.h"

[[nodiscard]] int migrate_swarm_file(const char *state_dir, struct mesh_err *err);
[[nodiscard]] int migrate_clear_log(const char *state_dir, struct mesh_err *err);
[[nodiscard]] int migrate_cached_folders(const char *state_dir, struct mesh_err *err);

/*
 * Appends the sealed form of a segment or snapshot of layout 1 to out. last: it is the newest segment, whose end may be
 * incomplete. It reads the cluster from the file. Pure.
 */
[[nodiscard]] int clear_file_seal(const struct wal_file *f, bool last, struct buf *out, struct mesh_err *err);
