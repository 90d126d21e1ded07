/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: clients of a container's stdio, each on a connection to the shim's attach socket. One that comes before the
 *       shim waits for it, also for that of the container's next run.
 */
#pragma once

#include "control/agent/core/agent_state.h"

/* Clients that wait for t's shim: it is ready, connects them; or t has ended without one, ends them. */
void agent_attaches_connect(struct atask *t);
void agent_attaches_end(struct atask *t);
void agent_attaches_drop(struct agent *a);
