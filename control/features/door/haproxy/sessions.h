/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  decides about the requests that run in one HAProxy process, which may be older than the wanted backends. Pure.
 * Trust: the answers of the process are foreign bytes.
 */
#pragma once

#include "control/features/door/haproxy/plan.h"

/* Does the answer to DOOR_ASK_INFO say that the process stops, and has no client left? */
#define DOOR_ASK_INFO "show info"
bool door_sessions_finished(const char *answer, size_t n);

/*
 * Plans to end the requests and streams of clients that a policy no longer accepts, from the answer to
 * DOOR_ASK_SESSIONS. h needs only its marks. Returns true if some are too young to be ended safely, so that the
 * question must be asked again. details gets a question about each call of a task that the process has passed on.
 */
#define DOOR_ASK_SESSIONS "show sess"
bool door_plan_forbidden(const struct door_want *w, const struct door_have *h, const char *answer, size_t n,
                         struct door_plan *out, struct door_plan *details);
/* Plans to end such a call if a policy forbids it, from the answer to that question. */
void door_plan_passed_on(const struct door_want *w, const char *answer, size_t n, struct door_plan *out);
