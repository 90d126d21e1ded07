/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   keeps a connection to the runtime API of each HAProxy process, because one that has been replaced accepts
 *         no new one. Through these it ends the requests that a policy forbids, in the newest process and in old ones.
 * Life:   such a connection keeps an old process from ending, so it is closed when the last client has left.
 * Loop:   libuv.
 * Errors: a connection that fails is given up.
 */
#pragma once

#include <uv.h>

#include "control/features/door/haproxy/want.h"

/* The owner sets the first three fields, which are borrowed, and zeroes the others. */
struct door_processes {
	uv_loop_t *loop;
	const char *dir;
	const struct door_want *want;
	struct door_process *newest; /* It is NULL if there is no connection to that process. */
	struct door_process *all;    /* This list also has the newest one. */
};

/* Connects to the newest process, unless that has been done. */
void door_processes_connect(struct door_processes *all);
/* Reports that another process has become the newest. */
void door_processes_replaced(struct door_processes *all);
/* Has every process end the requests that the policies of want forbid. */
void door_processes_enforce(struct door_processes *all);
/* Closes the connections. Their memory is freed from the loop. */
void door_processes_close(struct door_processes *all);
