/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: writes and reads TASK/task, the record of a task that outlives meshd. */
#pragma once

#include "control/agent/core/agent_state.h"

void atask_save(struct atask *t);
/* Reads TASK/task. False: missing or damaged. */
bool atask_load(struct atask *t);
