/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: service restart of a single task: it gets a successor in the order of the service's updates, and the spec stays. */
#pragma once

#include "control/manager/store/store.h"

/* MESH_E_INVALID or MESH_E_CONFLICT: no task like this one could follow it. */
[[nodiscard]] int orch_replace_task(struct store_tx *tx, const struct md_task *t, struct mesh_err *err);
