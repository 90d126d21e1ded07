/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the mounts of a standalone container, from the four members of the request that name them. Pure. */
#pragma once

#include <jansson.h>

#include "control/model/objects/common.h"

/* Sets "Mounts" in the JSON of a ContainerSpec. cfg: the request; host: its HostConfig. */
[[nodiscard]] int run_mounts_put(json_t *spec, const json_t *cfg, const json_t *host, struct mesh_err *err);
