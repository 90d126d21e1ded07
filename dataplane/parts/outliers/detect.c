/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/outliers/detect.h"

#include <sys/param.h>

#define STALL_NS (2 * DETECT_EVERY_NS - 10 * NS_PER_MS) /* two looks, which may come a little early */
#define BUSY_NS NS_PER_SEC
#define HUNG_NS (10 * NS_PER_SEC)

/* A program may close a port that nobody calls. */
static void look_at_closed(struct detect *d, const struct detect_ops *ops, void *arg)
{
	d->still_since = 0;
	if (!d->closed && !d->state.fault)
		d->resets = ops->resets(arg);
	else if (d->state.fault || ops->resets(arg) > d->resets)
		d->state.fault = d->listened ? DP_PORT_CLOSED : DP_PORT_NEVER_OPENED;
}

/* The next count is due when the oldest connection may have waited too long. */
static void accepts(struct detect *d)
{
	d->state.fault = d->counted.waited >= BUSY_NS ? DP_PORT_BUSY : DP_PORT_ANSWERS;
	d->count_at = d->counted_at + MAX(STALL_NS, BUSY_NS - d->counted.waited);
	d->still_since = 0;
}

/* The queue of an overloaded program grows too, but by fewer connections than have come. */
static void count_queue(struct detect *d, const struct detect_ops *ops, void *arg, int64_t now)
{
	struct detect_queue was = d->counted, is;
	if (now < d->count_at || !ops->count(arg, &is))
		return;

	d->counted = is;
	d->counted_at = now;
	d->count_at = now + STALL_NS;
	if (!d->still_since) {
		d->still_since = now;
		if (dp_port_accepts(d->state.fault))
			d->state.fault = is.waited >= BUSY_NS ? DP_PORT_BUSY : DP_PORT_ANSWERS;
	} else if (is.all < was.all + is.fresh) {
		accepts(d);
		d->still_since = now;
	} else if (now - d->still_since >= HUNG_NS) {
		d->state.fault = DP_PORT_HUNG;
	} else if (dp_port_accepts(d->state.fault)) {
		d->state.fault = DP_PORT_STALLED;
	}
}

void detect_look(struct detect *d, const struct detect_ops *ops, void *arg, int64_t now)
{
	int64_t queued = ops->queued(arg);
	/* No client comes to a port that has refused, so a probe shows whether the new listener accepts. */
	if (!queued && dp_port_refuses(d->state.fault))
		queued = ops->probe(arg);
	if (!queued)
		d->counted.waited = 0;

	if (queued < 0)
		look_at_closed(d, ops, arg);
	else if (queued < d->queued || !queued)
		accepts(d);
	else if (d->queued)
		count_queue(d, ops, arg, now);

	d->closed = queued < 0;
	d->listened |= !d->closed;
	d->queued = MAX(queued, 0);
}
