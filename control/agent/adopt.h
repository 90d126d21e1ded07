/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: after a restart of meshd: takes over the tasks that still run, and reports exits that were missed. */
#pragma once

#include "control/agent/core/agent_state.h"

/* Loads the tasks of an earlier meshd. Their states are reported once the loop runs. */
void agent_adopt(struct agent *a);
void agent_adopt_stop(struct agent *a);
