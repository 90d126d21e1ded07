/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: pausing containers, and changing their limits while they run. */
#ifndef CONTROL_AGENT_TASK_PAUSE_H
#define CONTROL_AGENT_TASK_PAUSE_H

#include "control/agent/core/agent_state.h"

/* Unpauses the task: frozen processes do not react to signals. */
void atask_thaw(struct atask *t);

#endif
