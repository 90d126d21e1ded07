/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: runs the jobs of pools, as child programs and as calls to nodes, while this manager leads. */
#pragma once

#include "control/manager/orchestrator/orchestrator.h"
#include "control/rpc/ask.h"

/* All is borrowed. */
struct pool_runner_config {
	uv_loop_t *loop;
	struct store *store;
	struct orch *orch;
	struct mux *mux;
	const char *shim, *socket;
	void (*wake_at)(void *arg, int64_t at); /* asks for a step */
	void *arg;
};
struct pool_runner *pool_runner_open(const struct pool_runner_config *config);
/* r may be NULL. */
void pool_runner_close(struct pool_runner *r);
/* After each step: starts the jobs that it wants, and cancels the others. */
void pool_runner_sync(struct pool_runner *r);
