/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: include and extends, within limits that count for all files together. Private to this folder. */
#pragma once

#include "cli/compose/load.h"

#define IMPORT_MAX_DEPTH 32u
#define IMPORT_MAX_FILES 1000u      /* a file counts each time it is named */
#define IMPORT_MAX_BYTES (4u << 20) /* that are read */
#define IMPORT_MAX_NODES (4 * COMPOSE_MAX_NODES)

/* Takes include out of a checked file. *out gets the merged sections of its files, or stays NULL. */
[[nodiscard]] int import_included(struct loader *l, struct cv *root, struct cv **out, struct mesh_err *err);
/* Merges each service of a checked file over the one that it extends, which may be an included one. */
[[nodiscard]] int import_extended(struct loader *l, struct cv *root, const struct cv *included, struct mesh_err *err);
