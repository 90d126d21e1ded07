/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   measures the turns of the daemon's loop by kind of work, and provides a clock that stops while the loop does
 *         not run. Timeouts of other nodes must use that clock: a process that was stopped, or busy for seconds, has
 *         not read yet what the others sent.
 * Thread: the loop's. One loop a process.
 * Units:  monotonic ns.
 */
#pragma once

#include "base/core/buf.h"

/* The loop turns at least every TURN_TICK_MS. Of a longer turn, the clock counts TURN_MAX_NS at most. */
#define TURN_TICK_MS 100
#define TURN_MAX_NS 200000000LL

/* ---- the clock ---- */

struct turn_clock {
	int64_t mono, ns; /* at the last turn: the machine's clock and this one */
};
int64_t turn_clock_now(const struct turn_clock *c, int64_t mono);
/* Call at the beginning of each turn. Returns for how long the clock stopped. */
int64_t turn_clock_turn(struct turn_clock *c, int64_t mono);

/* ---- the daemon's loop ---- */

/* The clock above; the machine's monotonic clock before the first turns_next. */
int64_t turns_now(void);
/*
 * Call at the beginning of each turn. idle: the total time that the loop has waited for events. Returns for how long
 * the clock stopped.
 */
int64_t turns_next(int64_t mono, int64_t idle);

/*
 * A piece of work within a turn. Pieces may be nested; the time of an inner piece is not counted to the outer one. kind
 * and what are constant texts.
 */
struct turn_piece {
	struct turn_piece *outer;
	const char *kind, *what;
	int64_t began, inner, cpu_began, cpu_inner;
};
/* For example "GET", "/configs". what may be NULL. */
void turn_begin(struct turn_piece *p, const char *kind, const char *what);
void turn_end(struct turn_piece *p);

/*
 * How long the present turn has worked so far, summed over its pieces. Work that can be continued in the next turn
 * checks it. 0 before the first turns_next.
 */
int64_t turns_busy(void);

/* Writes the metrics mesh_loop_*: length of the turns, longest piece of each kind, time for which the clock stopped. */
void turns_prom(struct buf *out);
