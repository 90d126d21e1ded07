/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/balance/eject.h"

#include <sys/param.h>

#include "base/core/mem.h"
#include "control/model/objects/task.h"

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

/* The tasks that answer at a port: at once, or after their clients have waited. */
struct answers {
	size_t prompt, late;
};

/* A task that accepts nothing may be healthy, so the others take its clients only while they keep up. */
static bool may_eject(const struct eject_tasks *all, const struct eject_task *e, uint32_t port, struct answers n,
                      bool affinity)
{
	enum dp_port_fault fault = fault_at(e->task, port);
	bool stalled = fault == DP_PORT_STALLED;
	if (dp_port_refuses(fault))
		return has_substitute(all, e->task, port);
	if (dp_port_accepts(fault) || (affinity && (stalled || e->loads)))
		return false;
	return n.prompt >= MAX(1, n.late - stalled);
}

/* Failed tasks come first, and of equals those that are ejected already, so the choice holds while more than half are at fault. */
static int turn_of(const struct md_task *t, uint32_t port)
{
	return 2 * !dp_port_fails(fault_at(t, port)) + !dp_port_fault_of(&t->ejected, port);
}

static void decide_port(struct eject_tasks *all, uint32_t port, bool affinity)
{
	struct answers n = { 0 };
	size_t room = all->len / 2;
	VEC_EACH(all, const struct eject_task, e)
		if (md_status_answers(&e->task->status, port))
			*(fault_at(e->task, port) ? &n.late : &n.prompt) += 1;

	for (int turn = 0; turn < 4; turn++)
		VEC_EACH(all, struct eject_task, e) {
			if (!room || e->n == ARRAY_SIZE(e->ejected) || turn_of(e->task, port) != turn ||
			    !may_eject(all, e, port, n, affinity))
				continue;
			e->ejected[e->n++] = (struct dp_port_state){ port, fault_at(e->task, port) };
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

void eject_decide(struct eject_tasks *all, bool affinity)
{
	for (uint32_t port = next_port(all, 0); port; port = next_port(all, port))
		decide_port(all, port, affinity);
}
