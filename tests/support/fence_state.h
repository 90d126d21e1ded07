/* SPDX-License-Identifier: GPL-2.0-or-later */
/* For simulated nodes: what mesh-fence and its files hold. The decision to freeze is the real one. */
#pragma once

#include "control/helpers/shared/fence.h"
#include "control/model/volumes/move.h"

struct fence_state {
	struct wire_fence order;
	struct fence_watch watch; /* The test notes here when each witness has answered. */
	uint64_t frozen;          /* The tasks are frozen under this generation. It is 0 if they are not. */
};

/* Returns whether the order ends a freeze. */
static inline bool fence_state_follow(struct fence_state *f, const struct wire_fence *order, int64_t now)
{
	if (order->generation != f->order.generation)
		f->watch = (struct fence_watch){ order->witnesses.n, .began = now };
	f->watch.armed |= order->armed;
	sch_replace(&wire_fence_schema, &f->order, order);

	if (!f->frozen || f->frozen != order->released)
		return false;
	f->frozen = 0;
	return true;
}

/* Returns whether a freeze begins. */
static inline bool fence_state_step(struct fence_state *f, int64_t now)
{
	if (f->frozen || !fence_watch_step(&f->watch, now))
		return false;
	f->frozen = f->order.generation;
	return true;
}

/* Returns the generation that the node reports as armed, or 0. */
static inline uint64_t fence_state_armed(const struct fence_state *f)
{
	return f->watch.armed ? f->order.generation : 0;
}
