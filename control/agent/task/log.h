/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reads the logs of containers for clients, and follows them with inotify. */
#ifndef CONTROL_AGENT_TASK_LOG_H
#define CONTROL_AGENT_TASK_LOG_H

#include "control/agent/core/agent_state.h"

/* t has ended: readers that follow its log read the rest. */
void agent_logs_kick(struct agent *a, const struct atask *t);

#endif
