/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: adds to a new container what its image and other containers define: the ports of -P, volumes. */
#pragma once

#include <jansson.h>

#include "control/agent/agent.h"
#include "control/image/images.h"

/* MESH_E_NOT_FOUND: --volumes-from names no container. It creates no volume. */
[[nodiscard]] int run_more(struct agent *a, const json_t *body, const struct image *im, struct md_task *t,
                           struct mesh_err *err);
