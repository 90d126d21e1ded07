/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: a manager asks all nodes what they use: every ten seconds, and every two while somebody watches. With more than
 *       500 nodes both take longer. On a worker it does nothing.
 */
#pragma once

#include "control/rpc/ask.h"

/* Both are NULL while the node is a worker. */
struct sampler_manager {
	const struct store *store;
	struct mux *mux;
};
typedef struct sampler_manager (*sampler_manager_fn)(void *arg);
struct sampler *sampler_open(uv_loop_t *loop, sampler_manager_fn manager, void *arg);
/* s may be NULL in this and the following function. */
void sampler_close(struct sampler *s);
/* The figures, borrowed. Somebody watches for the next ten seconds. */
const struct usage *sampler_watch(struct sampler *s);
