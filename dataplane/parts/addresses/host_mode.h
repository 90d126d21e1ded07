/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   tells whether tasks with ports in host mode still have connections from before an address has left this node.
 *         A task's socket does not show which address its client has called, so all of that time count.
 * Owner:  a struct host_mode owns its list; a zeroed one is empty.
 * Thread: the data plane's; blocks.
 */
#pragma once

#include "base/core/map.h"

struct node;

struct socket_cookies VEC(uint64_t);
struct host_mode {
	int64_t moved_at, looked_at, look_at;
	bool failing;
	struct socket_cookies open; /* sorted */
};

/* Call it when an address may have left. */
void host_mode_moved(struct host_mode *m, int64_t now);
/* Looks at the sockets once a second at most. */
bool host_mode_has_connections(struct host_mode *m, const struct node *node, int64_t now);
