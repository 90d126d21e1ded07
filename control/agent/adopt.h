/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: after a restart of meshd: takes over the tasks that still run, and reports exits that were missed. */
#pragma once

#include "control/agent/core/callback.h"

/* After a restart of the data plane: attaches all running tasks again, then calls ops.adopted. */
void agent_network_reattach(struct agent *a);

/* Loads the tasks of an earlier meshd. Their states are reported once the loop runs. */
void agent_adopt(struct agent *a);
void agent_adopt_stop(struct agent *a);
