/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what others see of the queues that limit a task's bandwidth (docs/internals/packet-path.md).
 * Thread: any.
 */
#pragma once

#include <sys/types.h>

#include "base/core/mem.h"
#include "dataplane/state/state.h"

/* The device in the task's network namespace that has the queue. */
static inline const char *dp_queue_device(enum dp_direction direction)
{
	return direction == DP_IN ? "meshin" : "meshout";
}

/* The counters of these devices repeat those of the task's interfaces. */
static inline bool dp_is_queue_device(const char *name)
{
	return streq(name, dp_queue_device(DP_IN)) || streq(name, dp_queue_device(DP_OUT));
}

struct dp_queue {
	uint64_t bits_per_s; /* 0: there is no queue */
	uint64_t bytes;      /* that have passed */
	uint64_t drops;      /* packets that have found it full */
};
/* Reads the queues in the network namespace of pid. Blocks for some round trips to the kernel. */
[[nodiscard]] int dp_queues(pid_t pid, struct dp_queue out[DP_DIRECTION_MAX]);
