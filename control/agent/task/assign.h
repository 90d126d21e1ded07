/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: assignments: takes tasks with the secrets and configs they need, and the data plane's reports about them. */
#pragma once

#include "control/agent/core/agent_state.h"

/* As agent_assign, also for a standalone container. */
void atask_assign(struct agent *a, const struct md_task *task, const struct agent_deps *deps);
/* Sets the container's name and the state machine's parameters from rec.task. */
void atask_configure(struct atask *t);
