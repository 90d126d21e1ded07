/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: keeps the services of a restored cluster from starting without files that they had, and that no backup has. */
#pragma once

#include "cli/backup/catalog.h"
#include "cli/core/api.h"

/* Gives those services FOLDER_LACKS_LABEL, prints what their owner can do, and counts them in *held. */
[[nodiscard]] int unsaved_hold(struct cli *c, const struct saved *state, size_t *held, struct mesh_err *err);
