/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: makes the endpoints of this node's tasks unready as soon as their readiness check fails. So a node that is cut
 *       off from the leader sends no clients to a former primary. Only the leader makes an endpoint ready. Pure.
 */
#pragma once

#include "base/core/map.h"
#include "control/model/wire/tasks.h"

struct own_verdicts {
	struct map tasks; /* This maps the id of each task with a check to its struct checked. */
};

/* Keeps these tasks' endpoints, and changes them in the assignment. statuses maps task ids to the agent's statuses. */
void own_verdicts_follow(struct own_verdicts *v, const struct map *statuses, struct wire_assign *a);
/* Adds the task's endpoints to out if its verdict has changed. */
void own_verdicts_take(struct own_verdicts *v, const char *task, const struct md_task_status *status,
                       struct dp_delta *out);
void own_verdicts_fini(struct own_verdicts *v);
