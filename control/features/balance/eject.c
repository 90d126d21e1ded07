/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/balance/eject.h"

#include <sys/param.h>

#include "base/mem.h"

#define STALLED_ONE_IN 10 /* when more tasks than this stall at once, the service is overloaded */

static enum dp_port_fault fault_at(const struct md_task *t, uint32_t port)
{
	return dp_port_fault_of(&t->status.faults, port);
}

/* Another version of the program may be meant to lack a port that this one has never opened. */
static bool has_substitute(const struct eject_tasks *all, const struct md_task *t, uint32_t port)
{
	bool same_spec = fault_at(t, port) == DP_PORT_NEVER_OPENED;
	VEC_EACH(all, const struct eject_task, other)
		if (md_status_answers(&other->task->status, port) &&
		    (!same_spec || other->task->spec_version.index == t->spec_version.index))
			return true;
	return false;
}

/* The tasks that are ejected already come first, so that the choice holds while more than half are at fault. */
static void decide_port(struct eject_tasks *all, uint32_t port)
{
	size_t stalled = 0, room = all->len / 2;
	VEC_EACH(all, const struct eject_task, e)
		stalled += fault_at(e->task, port) == DP_PORT_STALLED;
	bool overloaded = stalled > MAX(1, all->len / STALLED_ONE_IN);

	for (int anew = 0; anew < 2; anew++)
		VEC_EACH(all, struct eject_task, e) {
			enum dp_port_fault fault = fault_at(e->task, port);
			bool is_new = !dp_port_fault_of(&e->task->ejected, port);
			if (!fault || is_new != anew || (overloaded && fault == DP_PORT_STALLED))
				continue;
			if (!room || e->n == ARRAY_SIZE(e->ejected) || !has_substitute(all, e->task, port))
				continue;
			e->ejected[e->n++] = (struct dp_port_state){ port, fault };
			room--;
		}
}

/* The lowest port above this one at which a task has a fault; 0: none. */
static uint32_t next_port(const struct eject_tasks *all, uint32_t after)
{
	uint32_t next = 0;
	VEC_EACH(all, const struct eject_task, e)
		LIST_EACH(&e->task->status.faults, const struct dp_port_state, p)
			if (p->port > after && p->port <= UINT16_MAX && (!next || p->port < next))
				next = p->port;
	return next;
}

void eject_decide(struct eject_tasks *all)
{
	for (uint32_t port = next_port(all, 0); port; port = next_port(all, port))
		decide_port(all, port);
}
