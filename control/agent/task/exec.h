/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: commands run in a container (docker exec): the runtime's exec command as a child process, with its streams or
 *       terminal.
 */
#pragma once

#include "control/agent/core/agent_state.h"

/* For agent_close: kills the process. Calls on_drop, and no other callback. */
void agent_exec_drop(struct agent_exec *e);
