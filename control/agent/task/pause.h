/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: pausing containers, and changing their limits while they run. */
#pragma once

#include "control/agent/core/agent_state.h"

/* Unpauses the task: frozen processes do not react to signals. */
void atask_thaw(struct atask *t);
