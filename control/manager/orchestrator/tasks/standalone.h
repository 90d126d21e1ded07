/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: tasks without a service, which only their node may change: the address leases of standalone containers, and the
 * whole containers that earlier releases have stored, until their nodes remove them.
 */
#pragma once

#include "control/manager/orchestrator/orchestrator.h"
#include "control/model/wire/tasks.h"
#include "control/model/wire/wire.h"

void orch_standalone(struct orch *orch);
/*
 * A node's request about one of its tasks without a service (enum wire_run_op).
 * want: for CREATE the whole task (desired state READY or RUNNING, networks by name), for RENAME id and name, else the
 * id. MESH_E_FORBIDDEN: the network is not attachable, or the task is not the node's.
 */
[[nodiscard]] int orch_run(struct store_tx *tx, enum wire_run_op op, const char *node, const struct md_task *want,
                           struct mesh_err *err);
