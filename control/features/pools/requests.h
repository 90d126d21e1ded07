/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what users' requests change about pools. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/nodes/pool.h"

[[nodiscard]] int pool_create(struct store_tx *tx, const char *id, const struct md_pool_spec *spec,
                              struct mesh_err *err);
/* It also ends the backoff, and takes back a removal of the pool. */
[[nodiscard]] int pool_update(struct store_tx *tx, const struct md_pool *old, const struct md_pool_spec *spec,
                              struct mesh_err *err);
/* Has the leader remove the machine of this name or, with NULL, all machines and then the pool. */
[[nodiscard]] int pool_remove(struct store_tx *tx, const struct md_pool *old, const char *machine, bool force,
                              struct mesh_err *err);
/* MESH_E_IN_USE: a pool has its credentials in this secret. */
[[nodiscard]] int pool_check_unused(const struct store *s, const struct md_secret *o, struct mesh_err *err);
