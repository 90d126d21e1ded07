/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: whether a task serves, and whether a node takes or keeps tasks. */
#pragma once

#include "control/model/objects/common.h"

/* How well a task serves, worst first. Whatever counts or orders tasks goes by this. */
enum serving {
	SERVING_NOT,     /* it does not run, or the nodes do not know yet that it does */
	SERVING_EJECTED, /* it has failed at a port, and other tasks have its clients */
	SERVING_UNREADY, /* it is healthy, but gets no clients because of its readiness check */
	SERVING_FAILS,   /* it refuses or hangs, but is a standby, or no other task can take its clients */
	SERVING_STALLED,
	SERVING_WELL,
};
enum serving task_serving(const struct md_task *t);
static inline bool task_up(const struct md_task *t)
{
	return task_serving(t) > SERVING_EJECTED;
}
/* Is it up, and has it passed its readiness check if it has one? */
static inline bool task_ready(const struct md_task *t)
{
	return task_serving(t) > SERVING_UNREADY;
}
/* Should it run, and has its node begun to start it? */
bool task_started(const struct md_task *t);
/* Does the node take new tasks? Does it keep those that it has? */
bool node_usable(const struct md_node *n);
bool node_keeps_tasks(const struct md_node *n);
