/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the monitor (monitor.h) runs "mesh-layer tar" for the layers of a push, one at a time. */
#pragma once

#include <stddef.h>

#include "base/core/err.h"

/* The arguments of a push after REF, and those of each layer (registry.h). */
enum { ARG_FILE, ARG_SHIM, ARG_CONFIG, ARG_LAYERS };
enum { LAYER_DIR, LAYER_RECIPE, LAYER_HASH, LAYER_BLOB, LAYER_SIZE, LAYER_ARGS };

/* args stay. Returns the number of layers, which is 0 without this call. */
size_t archive_init(char *const *args);
/* *fd: a pipe with the archive, which the caller closes. */
[[nodiscard]] int archive_start(size_t layer, int *fd, struct mesh_err *err);
[[nodiscard]] int archive_wait(struct mesh_err *err);
