/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: runs the health checks and readiness checks of tasks as execs, and keeps their last results. */
#pragma once

#include "control/agent/core/agent_state.h"

void health_start(struct atask *t, const struct md_health *h);
void health_stop(struct atask *t);
/* Starts or stops the check of mesh.ready, which runs as long as the task's program does. */
void ready_check_follow(struct atask *t);
void ready_check_stop(struct atask *t);
