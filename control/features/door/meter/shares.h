/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  lowers the share of a task whose requests fail while those of the others do not (mesh.eject.errors).
 *        Each node judges by the requests of its own proxy.
 * Owner: a struct door_shares owns everything in it; a zeroed one is empty.
 * Pure:  the time is a parameter.
 */
#pragma once

#include "base/core/map.h"
#include "control/features/door/meter/line.h"

#define SHARES_TASKS_MAX 1000 /* Further tasks of one service keep their share. */

struct door_shares {
	struct map services; /* This maps a service id to the statistics of its tasks. */
	bool changed;        /* A share has changed. The owner clears this flag. */
};

void shares_fini(struct door_shares *s);
/* Judges the tasks of these services, a set of ids, and forgets all others. */
void shares_follow(struct door_shares *s, const struct map *services);
void shares_count(struct door_shares *s, const struct door_line *l, int64_t now);
/* Recomputes the shares. The owner calls it about once a second. */
void shares_update(struct door_shares *s, int64_t now);
/* Calls fn for each task that gets less than DOOR_SHARE_FULL percent of its share. */
void shares_each(const struct door_shares *s,
                 void (*fn)(void *arg, const char *service, const char *task, uint32_t percent), void *arg);
