/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: checks one service and decides about its tasks. */
#pragma once

#include "control/manager/orchestrator/step/state.h"

void orch_reconcile(struct orch *orch, const char *service);
