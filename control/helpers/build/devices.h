/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   lets a process open only the harmless devices that containers have. It may still make the file of any device.
 *         All builds of a daemon share one cgroup of version 2 below the daemon's own, so its limits go on holding.
 */
#pragma once

#include <limits.h>

struct devices_cgroup {
	char path[PATH_MAX];
};

/* False, with errno: this process is in no such cgroup. */
bool devices_find(struct devices_cgroup *c);
/* Makes the cgroup, and moves this process there. False, with errno. */
bool devices_enter(const struct devices_cgroup *c);
/* Removes the cgroup, unless another build is in it. */
void devices_remove(const struct devices_cgroup *c);
