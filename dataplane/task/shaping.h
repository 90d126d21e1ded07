/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   gives each task the queues that the limits of its service ask for. The tasks of a pod use each other's
 *         interfaces, so they share the lowest limit among them.
 * Thread: the data plane's; blocks only for tasks that are new or whose limits have changed.
 */
#pragma once

#include "dataplane/dp_int.h"

/* Tries all tasks, and returns the first failure. */
int shaping_apply(struct dp *d, struct mesh_err *err) MESH_MUST_CHECK;
