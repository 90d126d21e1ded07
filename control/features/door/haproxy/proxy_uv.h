/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   keeps a node's HAProxy equal to the door's state. It writes the files from which a process starts, asks the
 *         running process what it has, and sends it the difference or asks for a new process. The owner runs the
 *         processes, as control/features/door/haproxy/layout.h says.
 * Loop:   libuv. Callbacks come from the loop, never from inside a call, and never after door_proxy_close.
 * Errors: go to the callback problem. It tries again by itself, with growing pauses.
 */
#pragma once

#include <uv.h>

#include "control/features/door/haproxy/layout.h"
#include "control/features/door/haproxy/want.h"

struct door_proxy_opts {
	uv_loop_t *loop;
	const char *dir; /* HAProxy's working directory must exist. The path is copied. */
	/*
	 * Asks for a new process from the files, also for the first one. The owner stops the old one softly (SIGUSR1), and
	 * then calls door_proxy_reloaded. The files do not change until then.
	 */
	void (*reload)(void *arg);
	/* The proxy acts on the state of this version. It comes after each update, but may skip versions. */
	void (*applied)(void *arg, uint64_t version);
	/* What keeps the proxy from having all of the state has changed. text is NULL if nothing does. */
	void (*problem)(void *arg, const char *text);
	void *arg;
	/* A handshake of a struct door_check has succeeded. It is repeated while the state has that check. */
	void (*checked)(void *arg, const char *task, uint32_t port);
};

/* Does nothing before the first update, so a process that an earlier daemon left keeps what it has. */
struct door_proxy *door_proxy_new(const struct door_proxy_opts *o);
/*
 * Reports that the state or the node has changed. changed has bits of enum door_changed, or is 0 if only the node has
 * changed. The state and the maps in node are borrowed until door_proxy_close, and read from the loop.
 */
void door_proxy_update(struct door_proxy *p, const struct door_state *state, unsigned changed,
                       const struct door_node *node);
/* Has the process replaced, so that it closes each of its clients' connections after the next response. */
void door_proxy_renew(struct door_proxy *p);
/* Has a process replaced that may hang. Nothing more is asked of it. */
void door_proxy_replace(struct door_proxy *p);
/* Answers reload. failure is NULL, or says why no new process runs, with all that HAProxy has printed. */
void door_proxy_reloaded(struct door_proxy *p, const char *failure);
/* A process has started without being asked for, as after a crash. */
void door_proxy_started(struct door_proxy *p);
/* Lends what the process is to have. From the callback applied until the loop goes on, the process has all of it. */
const struct door_want *door_proxy_want(const struct door_proxy *p);
/* Returns the first number of HAProxy's version, or 0 if no process has said it yet. p may be NULL. */
unsigned door_proxy_major(const struct door_proxy *p);
/* Leaves process and files as they are. The memory is freed from the loop. p may be NULL. */
void door_proxy_close(struct door_proxy *p);
