/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the filter for volume plugins: what a task needs of them, and what a node lacks. Pure. */
#pragma once

#include "base/core/map.h"
#include "control/manager/scheduler/scheduler.h"

/* It borrows from the task and the store. */
struct driver_need {
	const char *driver;
	const struct md_volume *volume; /* NULL: no node has reported it */
	bool creates;                   /* the mount names the driver, so the node need not know the volume */
};
struct driver_needs VEC(struct driver_need);

/* find may be NULL. */
void driver_needs_of(const struct md_task *t, sched_volume_fn find, void *arg, struct driver_needs *out);
/* SCHED_OK, SCHED_PLUGIN or SCHED_PLUGIN_VOLUME. why (nullable) gets the reason. */
enum sched_filter driver_needs_check(const struct driver_needs *needs, const struct md_node *n, struct mesh_err *why);
