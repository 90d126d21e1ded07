/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  pauses a task that is much slower than the others of its service (mesh.balance=least-connections).
 *        A pause is a share of 0, as in shares.h. Each node judges by the requests of its own proxy.
 * Owner: a struct door_pauses owns everything in it; a zeroed one is empty.
 * Pure:  the time is a parameter.
 */
#pragma once

#include "base/core/map.h"
#include "control/features/door/meter/line.h"

#define PAUSES_TASKS_MAX 1000 /* Further tasks of one service are never paused. */

struct door_pauses {
	struct map services; /* This maps a service id to the times of its tasks. */
	bool changed;        /* A pause has begun or ended. The owner clears this flag. */
};

void pauses_fini(struct door_pauses *p);
/* Judges the tasks of these services, a set of ids, and forgets all others. */
void pauses_follow(struct door_pauses *p, const struct map *services);
/* A line can end a trial, or all pauses of its service. */
void pauses_count(struct door_pauses *p, const struct door_line *l, int64_t now);
/* Begins pauses and trials. The owner calls it about once a second. */
void pauses_update(struct door_pauses *p, int64_t now);
/* Calls fn for each task that is paused. */
void pauses_each(const struct door_pauses *p, void (*fn)(void *arg, const char *service, const char *task), void *arg);
