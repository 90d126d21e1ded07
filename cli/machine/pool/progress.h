/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: shows a pool's machines while the leader carries out a request. It outlasts a change of leader. */
#pragma once

#include "cli/machine/pool/commands.h"

/* pool: NULL if there is none of the name. Returns 1 to go on waiting, 0, or an error. */
typedef int (*pool_done_fn)(const json_t *pool, const char *machine, struct mesh_err *err);
/* machine: the only one to show; NULL: all. */
[[nodiscard]] int pool_progress(struct cli *c, const char *name, const char *machine, pool_done_fn done,
                                struct mesh_err *err);
/* Borrowed; NULL: the pool has none of this name. */
const json_t *pool_machine(const json_t *pool, const char *name);
