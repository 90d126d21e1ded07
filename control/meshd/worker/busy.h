/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   which tasks of a service are at work on this node, when the leader asks (control/model/busy.h).
 * Life:   calls done once, on the loop, unless cancelled, and is freed after it.
 * Thread: the kernel is asked on a thread of libuv's pool, for a tenth of a second.
 */
#pragma once

#include "control/model/busy.h"

struct meshd;
struct busy_look;
typedef void (*busy_look_done)(void *arg, const struct wire_busy *answer);
/* NULL: no task of the service runs here, and done is not called. */
struct busy_look *busy_look_start(struct meshd *m, const char *service, busy_look_done done, void *arg);
void busy_look_cancel(struct busy_look *w);
