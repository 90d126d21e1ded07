/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: decides which tasks of a service get no new connections at a port (docs/internals/load-balancing.md). Pure. */
#pragma once

#include "base/core/map.h"
#include "control/model/objects/common.h"
#include "dataplane/state/port_fault.h"

/* A task that serves. */
struct eject_task {
	const struct md_task *task;
	bool loads;                                       /* an update gives it time to accept its first connections */
	struct dp_port_state ejected[DP_PORT_STATES_MAX]; /* the result */
	size_t n;
};
struct eject_tasks VEC(struct eject_task);

/* affinity: clients keep their task, so a short stall or a slow start ejects nobody. */
void eject_decide(struct eject_tasks *all, bool affinity);
