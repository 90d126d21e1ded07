/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: lets the daemon build an image. */
#pragma once

#include "cli/core/api.h"
#include "cli/image/build_context.h"

/*
 * Sends the context, prints the output, and closes the context. build has the keys of a stack file's "build", and
 * "image", "rm", "force_rm", "squash" and "ulimits_list". id, unless NULL, gets the image's id, which the caller frees.
 */
[[nodiscard]] int build_send(struct cli *c, const json_t *build, struct build_context *x, char **id,
                             struct mesh_err *err);
