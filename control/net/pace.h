/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: runs the costly steps of handshakes in their order, and only for 20 ms of each turn of the loop. So a burst of
 *       clients delays no heartbeat of Raft. Internal to control/net.
 * Loop: a process has one. No function calls back before it returns.
 */
#pragma once

#include <uv.h>

/* Each arg has at most one step in the queue; a second one is ignored. */
void pace_add(uv_loop_t *loop, void (*step)(void *arg), void *arg);
/* Removes the step of arg, if it has one. */
void pace_cancel(const void *arg);
/* So many steps wait that a listener should leave new clients with the kernel. */
bool pace_is_behind(void);
