/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the agent's pending work: counts it, runs blocking steps on the thread pool, and frees the closed agent after the last. */
#pragma once

#include "control/agent/core/agent_state.h"

struct agent_work {
	uv_work_t req;
	struct agent *a;
	void (*run)(struct agent_work *w);  /* on the pool */
	void (*done)(struct agent_work *w); /* on the loop; frees w */
};
void agent_work_start(struct agent *a, struct agent_work *w);
/* One of a->pending has ended. */
void agent_unpend(struct agent *a);
/* Frees a closing agent once nothing is pending and no task is left, then calls close_cb. */
void agent_maybe_closed(struct agent *a);
void agent_free(struct agent *a);
