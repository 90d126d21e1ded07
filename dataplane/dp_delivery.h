/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   waits until the peers of a task whose program has ended have what it wrote (dp_deliver). Its closed sockets go
 *         on sending as long as it has interfaces.
 * Thread: the data plane's.
 */
#pragma once

#include "dataplane/state/state.h"

struct dp;
struct dp_task;

struct delivery {
	int64_t began, look_at; /* look_at is 0 while nothing is awaited */
	bool reset;
};

void delivery_begin(struct dp *d, const task_id *task, bool reset);
/* When the task needs the next delivery_step; 0: never. */
int64_t delivery_at(const struct dp *d, const struct dp_task *t);
void delivery_step(struct dp *d);
