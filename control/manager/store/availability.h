/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: how available a task is. Whatever routes to tasks, counts them or stops them goes by this. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/objects/node.h"
#include "control/model/objects/task.h"

/* Does a member refuse clients at this port and answer at another? Such a port may belong to its leader. */
bool member_lacks_port(const struct md_task *t, const struct dp_port_state *p);
/* Returns a port on which a member that has started must listen before it is up, or 0. */
uint32_t member_awaited_port(const struct store *s, const struct md_task *t);
/* The port at which the task has failed and is ejected, or NULL. A short stall, and a standby without its port, have not failed. */
const struct dp_port_state *task_ejected(const struct md_task *t);

/* How well a task serves by its own reports, worst first. */
enum serving {
	SERVING_NOT,     /* it does not run, or the nodes do not know yet that it does */
	SERVING_SICK,    /* it keeps failing its health check, but has retries left */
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

struct availability {
	bool runs;     /* It is to run, and its node says that it takes traffic. */
	bool present;  /* Its node answers. */
	bool pod_runs; /* The other tasks of its pod run, and none is about to be replaced. */
	/* The readiness check of this task keeps clients away. It is the task itself or one of its pod, or NULL. */
	const struct md_task *unready;
	bool serves;  /* All of the above lets it get new clients. */
	bool up;      /* It is present, and task_up holds. */
	bool healthy; /* It is up, and has passed its latest health check. */
};
struct availability task_availability(const struct store *s, const struct md_task *t);
