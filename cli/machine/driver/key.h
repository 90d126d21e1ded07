/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   ssh's keys for machines that a driver creates, by ssh-keygen. Blocks.
 * Errors: -ENOENT: that is not installed.
 */
#pragma once

#include "base/core/buf.h"

#define KEY_MAX_BYTES (16u << 10)

[[nodiscard]] int key_make(struct buf *private, struct mesh_err *err);
/* One line, without its end. */
[[nodiscard]] int key_public(const struct buf *private, struct buf *out, struct mesh_err *err);
/* Returns the descriptor of a file in memory, or a negative code. Until that is closed, ssh can open it at path. */
[[nodiscard]] int key_file_open(const struct buf *text, char path[64], struct mesh_err *err);
