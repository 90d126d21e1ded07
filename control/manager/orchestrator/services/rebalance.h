/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: rebalancing a replicated service, on request or after a reboot (home.h): marks one task at a time as moving. Its slot starts another task on a
 * better node, and stops the old one once the new one is up.
 */
#pragma once

#include "control/manager/orchestrator/orchestrator.h"

struct reconcile;

void rebalance_decide(struct reconcile *rec);
/* Starts moving tasks until nodes have equally many. MESH_E_INVALID: not a replicated service with strategy spread. */
[[nodiscard]] int orch_rebalance(struct md_service *service, struct mesh_err *err);
