/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the commands below `meshctl machine pool`. */
#pragma once

#include "cli/core/api.h"

#define POOLS "/_mesh/pools"

extern const struct command cmd_machine_pool, cmd_pool_ls, cmd_pool_ps, cmd_pool_inspect;
/* The leader runs this one, for each call of a driver and each join (control/features/pools/job.h). */
extern const struct command cmd_pool_job;

/* All pools, as an array. */
[[nodiscard]] int pools_get(struct cli *c, json_t **out, struct mesh_err *err);
/* The number of its machines in a state. */
int64_t pool_machines_in(const json_t *pool, const char *state);
