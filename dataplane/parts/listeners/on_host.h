/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   reports the ports of tasks on the host's network. A socket belongs to the task in whose cgroup it was made.
 * Owner:  the list starts zeroed. A task leaves it when its cgroup is gone, or when no more ports are expected.
 * Thread: the data plane's.
 */
#pragma once

#include "dataplane/node/node.h"

struct host_task {
	task_id id;
	struct VEC(struct dp_port) ports; /* as given to dp_watch_listen() */
	int64_t watched_at;
	struct dp_listeners listens; /* as last reported */
};
struct host_tasks VEC(struct host_task);

void on_host_watch(struct host_tasks *tasks, const task_id *task, const struct dp_port *ports, size_t n, int64_t now);
/* Sends DP_LISTENING for each task whose ports have changed. */
void on_host_poll(struct host_tasks *tasks, struct node *node, int64_t now);
void on_host_fini(struct host_tasks *tasks);
