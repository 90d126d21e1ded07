/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the daemon's side of the node's fence (control/helpers/shared/fence.h): it writes the leader's order, keeps
 *       mesh-fence running, reports what that has done, and ends a freeze when the leader or the owner says so.
 * Loop: the agent's.
 */
#pragma once

#include "control/features/volumes/node/inventory.h"
#include "control/model/volumes/move.h"
#include "dataplane/dp.h"

struct fence_env {
	uv_loop_t *loop;
	struct agent *agent;
	struct inventory *const *inventory;                      /* The inventory changes with the session. */
	bool (*tunnel)(void *arg, char out[DP_TUNNEL_TEXT_MAX]); /* Returns false if the tunnel is not known yet. */
	void *arg;
};
/* Goes on with the order that an earlier daemon has left. */
struct fence *fence_open(const struct fence_env *env);
void fence_follow(struct fence *f, const struct wire_fence *order);
/* Kills the frozen tasks and ends mesh-fence. Call it when the node has left its cluster. */
void fence_end(struct fence *f);
/* mesh-fence goes on. The memory is freed by the loop. */
void fence_close(struct fence *f);
