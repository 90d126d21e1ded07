/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:     the daemon's side of mesh-tls-fork, the confined process of which each mesh-tls is a copy. That process has no
 *           key and reads nothing of any client. Its copies are children of the daemon. Internal to control/net.
 * Messages: the daemon sends one byte with the descriptors of enum fork_fd. The answer is an int32_t: a pid or -errno.
 * Life:     it starts on demand, and ends after a minute without a request. Its copies outlive it.
 * Loop:     a process has one. No function calls back before it returns, or waits for a copy.
 */
#pragma once

#include <uv.h>

#include "base/os/confined.h"

#define TLS_PROCESS_NAME "mesh-tls"
#define FORK_SERVER_NAME "mesh-tls-fork"

enum fork_fd { FORK_FD_CHANNEL, FORK_FD_OUTSIDE, FORK_FD_INSIDE, FORK_FDS };

/* code: 0 or -errno. With 0, the receiver owns the process and inside, a socket for the plain bytes. */
typedef void (*fork_done_fn)(void *arg, int code, const struct confined *process, int inside);
/* Asks for a process that has the TCP socket outside, which is borrowed until done is called or arg is cancelled. */
void fork_server_request(uv_loop_t *loop, int outside, fork_done_fn done, void *arg);
void fork_server_cancel(const void *arg);

/* Kills the process if it runs, and reaps it later. */
void fork_server_kill(uv_loop_t *loop, struct confined *process);
/* The same for one that should have gone on. fault: see confined_lost. */
void fork_server_lost(uv_loop_t *loop, struct confined *process, const char *fault);

/* Ends an idle server now, so that the loop can be closed. */
void fork_server_stop(void);
