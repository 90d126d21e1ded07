/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: reads the ports that a task listens on or awaits. The kernel may have chosen a high port, and
 *       then it is another one in each task. Only members report more than one. Pure.
 */
#pragma once

#include "control/model/objects/task.h"
#include "dataplane/state/listener.h"

/*
 * A high port that is known to be the same in each task has its number in `published` too. In a status, that means that the
 * image exposes it.
 */
static inline bool md_listen_may_vary(const struct md_port *p)
{
	return p->target >= READY_CHOSEN_PORTS && !p->published;
}

/* Is it a high port beside a lower TCP port? A task that is no member leaves those out of its status. */
static inline bool md_listen_is_extra(const struct md_task_status *s, const struct md_port *p)
{
	LIST_EACH(&s->listens, const struct md_port, other)
		if (other->protocol == MD_PROTO_TCP && other->target < p->target)
			return p->target >= READY_CHOSEN_PORTS;
	return false;
}

/* Is one listener enough, whichever ports it awaits besides? */
static inline bool md_task_awaits_any_port(const struct md_task *t)
{
	LIST_EACH(&t->awaited, const struct md_port, p)
		if (!p->target)
			return true;
	return false;
}
