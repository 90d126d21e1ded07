/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: pushes an image: its layers one after the other, its configuration, and last its manifest. */
#pragma once

#include "control/helpers/registry/client.h"

/* Opens FILE and reads CONFIG, which needs root. args: those after REF (registry.h); they stay. */
[[nodiscard]] int push_open(char *const *args, size_t layers, struct mesh_err *err);
/* reference: a tag or a digest. */
[[nodiscard]] int push_image(struct client *c, const char *reference, struct mesh_err *err);
