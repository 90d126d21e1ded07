/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a network whose addresses run out says so before the last one is taken. */
#pragma once

#include "control/manager/orchestrator/orchestrator.h"

/* Notes in each network whose addresses run out that they do, and that they do not any more. */
void orch_networks_fill(struct orch *orch);
/* Addresses of a network in use and in total; false: it has none, or orch_learn has not ended. */
bool orch_network_usage(const struct orch *orch, const char *id, size_t *used, size_t *total);
