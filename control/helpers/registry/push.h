/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: pushes an image: its layers one after the other, its configuration, and last its manifest. */
#pragma once

#include "control/helpers/registry/client.h"

/* reference: a tag or a digest. args: those of the command push after REF (registry.h); ends with NULL. */
int push_image(struct client *c, const char *reference, char *const *args, struct mesh_err *err) MESH_MUST_CHECK;
