/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: pausing containers, and changing their limits while they run. */
#pragma once

#include "control/agent/core/agent_state.h"

/* Unpauses the task: frozen processes do not react to signals. */
void atask_thaw(struct atask *t);
/* Notes that a backup is about to freeze the task. The last atask_freeze_end thaws it, unless a user has paused it. */
void atask_freeze_begin(struct atask *t);
void atask_freeze_end(struct atask *t);
/* After a restart of meshd: thaws a task that a backup had frozen, and finds out whether a user has paused it. */
void atask_adopt_pause(struct atask *t);
