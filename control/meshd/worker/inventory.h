/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:     tells the leader which named volumes this node has (WIRE_VOLUMES): after each welcome and after each change.
 *           Measuring their sizes takes a two-hundredth of the time at most.
 * Lifetime: that of the session. The memory is freed when the work on the thread pool has ended.
 */
#pragma once

#include "control/meshd/node/meshd.h"

struct inventory *inventory_open(struct meshd *m);
void inventory_close(struct inventory *v);
/* A leader that wants the reports has welcomed this node. */
void inventory_welcomed(struct inventory *v);
/* A volume may have been created, removed or written. v may be NULL. */
void inventory_changed(struct inventory *v);

/* Answers once with sizes that are as fresh as half a second of measuring makes them; never before it returns. */
typedef void (*inventory_fn)(void *arg, const struct wire_volumes *volumes);
void inventory_ask(struct inventory *v, inventory_fn cb, void *arg);
/* The questions with this arg get no answer. */
void inventory_cancel(struct inventory *v, void *arg);
