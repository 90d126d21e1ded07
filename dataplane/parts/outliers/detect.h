/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  decides whether one TCP port of a task takes connections (docs/internals/load-balancing.md, "Ejection"). A fault
 *        needs two proofs: clients that were turned away or kept waiting, and a program that does nothing about it.
 *        All effects go through struct detect_ops.
 * Units: times are ns of the monotonic clock.
 */
#pragma once

#include "base/clock.h"
#include "dataplane/state/state.h"

#define DETECT_EVERY_NS (200 * NS_PER_MS)

enum detect_marked { MARKED_WAITS, MARKED_ACCEPTED, MARKED_FAILED };

struct detect_ops {
	/* The number of connections that wait to be accepted; -1: nothing listens. */
	int64_t (*queued)(void *arg);
	/* The resets that the task has sent so far. */
	uint64_t (*resets)(void *arg);
	/* Marks the connection that has waited longest. False: that is not possible now. */
	bool (*mark_oldest)(void *arg);
	/* Opens a connection of our own, and marks it. */
	void (*dial)(void *arg);
	enum detect_marked (*marked)(void *arg);
};

/* Only state and listened are set at first. */
struct detect {
	struct dp_port_state state;
	bool listened;
	bool closed;     /* at the last look */
	uint64_t resets; /* when it was first found closed */
	int64_t queued;  /* at the last look */
	enum { MARK_NONE, MARK_OLDEST, MARK_OWN } mark;
	int64_t marked_at, mark_after;
	unsigned strikes; /* faults that have followed each other closely */
	int64_t failed_at, answers_since;
};
/* Call it every DETECT_EVERY_NS. */
void detect_look(struct detect *d, const struct detect_ops *ops, void *arg, int64_t now);
