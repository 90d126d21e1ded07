/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the agent's pending work: counts it, and frees the closed agent after the last. */
#pragma once

#include "control/agent/core/agent_state.h"

/* The agent whose group has w. */
static inline struct agent *agent_of(const struct work *w)
{
	return CONTAINER_OF(w->group, struct agent, work);
}
/* One of a->pending has ended. */
void agent_unpend(struct agent *a);
/* Frees a closing agent once nothing is pending and no task is left, then calls close_cb. */
void agent_maybe_closed(struct agent *a);
void agent_free(struct agent *a);
