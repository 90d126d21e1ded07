/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/outliers/detect.h"

#include <sys/param.h>

#define STALL_NS (2 * DETECT_EVERY_NS - 10 * NS_PER_MS) /* two looks, which may come a little early */
#define HUNG_NS (10 * NS_PER_SEC)
#define MARK_PAUSE_NS NS_PER_SEC /* marking takes a walk over all sockets of the machine */
#define OUT_NS NS_PER_SEC        /* at least; doubled for each strike */
#define STRIKES_MAX 5
#define FORGIVEN_NS (60 * NS_PER_SEC)

static void fail(struct detect *d, enum dp_port_fault fault, int64_t now)
{
	bool again = d->answers_since && now - d->answers_since < FORGIVEN_NS;
	d->strikes = again ? MIN(d->strikes + 1, STRIKES_MAX) : 0;
	d->state.fault = fault;
	d->failed_at = now;
}

/* A program may close a port that nobody calls. */
static void look_at_closed(struct detect *d, const struct detect_ops *ops, void *arg, int64_t now)
{
	enum dp_port_fault fault = d->listened ? DP_PORT_CLOSED : DP_PORT_NEVER_OPENED;
	d->mark = MARK_NONE;
	if (d->state.fault)
		d->state.fault = fault;
	else if (!d->closed)
		d->resets = ops->resets(arg);
	else if (ops->resets(arg) > d->resets)
		fail(d, fault, now);
}

/* A queue of an overloaded program grows too, but its oldest connection is taken. */
static void look_at_queue(struct detect *d, int64_t queued, const struct detect_ops *ops, void *arg, int64_t now)
{
	bool moves = !queued || queued < d->queued || (d->mark && ops->marked(arg) != MARKED_WAITS);
	if (moves && d->mark) {
		d->mark = MARK_NONE;
		d->mark_after = now + MARK_PAUSE_NS;
	}
	if (moves || !d->queued)
		return;

	if (!d->mark && now >= d->mark_after && ops->mark_oldest(arg)) {
		d->mark = MARK_OLDEST;
		d->marked_at = now;
	} else if (d->mark && now - d->marked_at >= STALL_NS) {
		fail(d, DP_PORT_STALLED, now);
	}
}

/* A port answers again when the program has accepted a connection of ours. */
static void look_at_failed(struct detect *d, int64_t queued, const struct detect_ops *ops, void *arg, int64_t now)
{
	enum detect_marked is = d->mark ? ops->marked(arg) : MARKED_FAILED;
	if (d->mark == MARK_OWN && is == MARKED_ACCEPTED) {
		d->state.fault = DP_PORT_ANSWERS;
		d->answers_since = now;
		d->mark = MARK_NONE;
		return;
	}

	if (is == MARKED_WAITS && queued && queued >= d->queued) {
		if (now - d->marked_at >= HUNG_NS)
			d->state.fault = DP_PORT_HUNG;
		return;
	}

	d->marked_at = now;
	if ((d->mark == MARK_OWN && is == MARKED_WAITS) || now < d->failed_at + (OUT_NS << d->strikes) ||
	    now < d->mark_after)
		return;
	ops->dial(arg);
	d->mark = MARK_OWN;
	d->mark_after = now + MARK_PAUSE_NS;
}

void detect_look(struct detect *d, const struct detect_ops *ops, void *arg, int64_t now)
{
	int64_t queued = ops->queued(arg);
	if (queued < 0)
		look_at_closed(d, ops, arg, now);
	else if (d->state.fault)
		look_at_failed(d, queued, ops, arg, now);
	else
		look_at_queue(d, queued, ops, arg, now);

	d->closed = queued < 0;
	d->listened |= !d->closed;
	d->queued = MAX(queued, 0);
}
