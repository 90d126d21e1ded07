/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  limits the messages and bytes that a manager takes from one node. A burst is allowed, because a node with thousands of tasks
 *        reports them all when it starts. Pure.
 * Units: times in ns, of a monotonic clock.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define RATE_LIMIT_MESSAGES 10000 /* at once */
#define RATE_LIMIT_MESSAGES_S 1000
#define RATE_LIMIT_BYTES (64u << 20)
#define RATE_LIMIT_BYTES_S (4u << 20)

/* Starts zeroed. */
struct rate_limit {
	int64_t messages, bytes; /* when the allowance is full again, ns */
};
/* weight: how many messages this one counts as. False: the limit is reached. */
bool rate_limit_take(struct rate_limit *r, unsigned weight, size_t bytes, int64_t now);
/* Time until half of the allowance is available; 0: it is now. */
int64_t rate_limit_wait(const struct rate_limit *r, int64_t now);
