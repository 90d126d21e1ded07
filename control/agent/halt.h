/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the agent's part when the machine shuts down. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct agent;

/* The number of the cluster's tasks that run and have not begun to stop, without those of jobs. */
size_t agent_tasks_in_service(const struct agent *a);
/* Stops all containers, and starts none from now on. Returns the longest grace period, in ms. */
int64_t agent_halt(struct agent *a);
/* The number of containers that have not ended. */
size_t agent_containers_left(const struct agent *a);
