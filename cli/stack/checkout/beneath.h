/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   opens paths that a repository has chosen. The kernel refuses those that leave the directory, by ".." or by a
 *         symbolic link (openat2 with RESOLVE_BENEATH).
 * Errors: MESH_E_FORBIDDEN for such a path, otherwise -errno.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/err.h"

/* Returns a descriptor for reading. */
[[nodiscard]] int beneath_open(int dir, const char *path, struct mesh_err *err);
/* Appends a regular file of at most max bytes. */
[[nodiscard]] int beneath_read(int dir, const char *path, size_t max, struct buf *out, struct mesh_err *err);
