/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:     tells the leader which named volumes this node has (WIRE_VOLUMES): after each welcome and after each change.
 *           Measuring their sizes takes a two-hundredth of the time at most.
 * Lifetime: that of the session. The memory is freed when the work on a thread has ended.
 */
#pragma once

#include "control/agent/agent.h"
#include "control/rpc/leader.h"

struct inventory_env {
	uv_loop_t *loop;
	struct agent *agent;
	struct rpc_leader *leader;
};
struct inventory *inventory_open(const struct inventory_env *env);
void inventory_close(struct inventory *v);
/* A leader that wants the reports has welcomed this node. */
void inventory_welcomed(struct inventory *v);
/* A volume may have been created, removed or written. v may be NULL. */
void inventory_changed(struct inventory *v);

/* Reports a change at once, because the leader waits for it. v may be NULL. */
void inventory_hurry(struct inventory *v);
/* Sets the state of the node's fence, which the reports carry. v may be NULL. */
void inventory_fence(struct inventory *v, uint64_t armed, uint64_t frozen);
/* Lists the volumes, and calls done once: when the leader has stored that, or after some seconds. v may be NULL. */
void inventory_sync(struct inventory *v, rpc_ran_fn done, void *arg);

/* Answers WIRE_VOLUMES_CALL, with sizes that are as fresh as half a second of measuring makes them. */
void inventory_serve(struct inventory *v, struct rpc_call *call);
/* Has each report say what is at these paths. v may be NULL. */
void inventory_look(struct inventory *v, const struct str_list *paths);
