/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the daemon's side of mesh-door (control/features/door/helpers/supervisor/door.h): starts it, finds the one that an earlier daemon
 *       left, speaks with it, and ends it.
 * Loop: libuv. Events come from the loop, and never after supervisor_close.
 */
#pragma once

#include <uv.h>

#include "control/features/door/node/machine.h"

enum supervisor_event {
	SUPERVISOR_UP,      /* HAProxy runs. This event comes first, or follows a start that meshd has not asked for. */
	SUPERVISOR_DOWN,    /* HAProxy does not run. The text says why, and is empty before the first start. */
	SUPERVISOR_LOADED,  /* supervisor_load has succeeded. */
	SUPERVISOR_REFUSED, /* supervisor_load has failed, and text says why. */
	SUPERVISOR_GONE,    /* The connection has ended. This is the last event. */
};
typedef void (*supervisor_fn)(void *arg, enum supervisor_event what, const char *text);

struct supervisor_setup {
	const char *dir, *shim;
	struct door_user user;
	const int *ports; /* These DOOR_PORT_SOCKETS sockets are all -1 if there are none. The caller closes them. */
	int requests;     /* This becomes HAProxy's standard output. It may be -1. */
};
/* Starts a supervisor, which outlives the daemon. Its network namespace exists from the first event on. */
[[nodiscard]] int supervisor_spawn(uv_loop_t *loop, const struct supervisor_setup *s, struct mesh_err *err);
/* Returns the id of the supervisor of dir, or 0 if none runs. */
pid_t supervisor_pid(const char *dir);
/* Ends the supervisor and its HAProxy. Blocks until the ports are free, which takes some milliseconds. */
void supervisor_end(const char *dir);

/* Connects to the supervisor of dir. Returns NULL if none runs. */
struct supervisor *supervisor_open(uv_loop_t *loop, const char *dir, supervisor_fn fn, void *arg);
/* Asks for a new process of program. */
void supervisor_load(struct supervisor *s, const char *program);
/* Gives the next HAProxy these DOOR_PORT_SOCKETS. A supervisor of an earlier release ignores it. */
void supervisor_give_ports(struct supervisor *s, const int *ports);
/* Has the supervisor close its ports, so that the next HAProxy gets none. One of an earlier release ignores it. */
void supervisor_drop_ports(struct supervisor *s);
/* Closes the connection, and leaves the supervisor running. s may be NULL. */
void supervisor_close(struct supervisor *s);
