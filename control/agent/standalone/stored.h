/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: folders of the state directory that have one encoded object in each file. The file's name is the object's id. */
#pragma once

#include "control/agent/agent.h"

char *stored_path(const struct agent *a, const char *folder, const char *id);
[[nodiscard]] int stored_write(const struct agent *a, const char *folder, const char *id, const struct schema *s,
                               const void *object, struct mesh_err *err);
/* Makes the folder if it is missing. take owns each object for which it returns true; the others are logged as damaged. */
[[nodiscard]] int stored_load(struct agent *a, const char *folder, const struct schema *s,
                              bool (*take)(struct agent *a, const char *id, void *object), struct mesh_err *err);
