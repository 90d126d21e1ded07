/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  decides whether one TCP port of a task takes connections (docs/internals/load-balancing.md, "Ejection"). A fault
 *        needs clients that are turned away or kept waiting, and lasts only while the program does nothing about it.
 *        All effects go through struct detect_ops.
 * Units: times are ns of the monotonic clock.
 */
#pragma once

#include "base/os/clock.h"
#include "dataplane/state/state.h"

#define DETECT_EVERY_NS (200 * NS_PER_MS)

/* The connections that wait to be accepted. */
struct detect_queue {
	int64_t all;
	int64_t fresh;  /* those that have come since the last count */
	int64_t waited; /* the age of the oldest */
};

struct detect_ops {
	/* The length of the queue; -1: nothing listens. */
	int64_t (*queued)(void *arg);
	/* The resets that the task has sent so far. */
	uint64_t (*resets)(void *arg);
	/* Counts the queue by a walk over all sockets of the machine. False: that is not possible now. */
	bool (*count)(void *arg, struct detect_queue *out);
	/* Opens a connection of our own, unless one is open. True: the program has not accepted it yet. */
	bool (*probe)(void *arg);
};

/* Only state and listened are set at first. */
struct detect {
	struct dp_port_state state;
	bool listened;
	bool closed;                 /* at the last look */
	uint64_t resets;             /* when it was first found closed */
	int64_t queued;              /* at the last look */
	struct detect_queue counted; /* at the last count */
	int64_t counted_at, count_at;
	int64_t still_since; /* the first count after which nothing was accepted; 0: none */
};
/* Call it every DETECT_EVERY_NS. */
void detect_look(struct detect *d, const struct detect_ops *ops, void *arg, int64_t now);
