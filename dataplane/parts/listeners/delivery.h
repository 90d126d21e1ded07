/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: waits until the peers of a task whose program has ended have what it wrote. Its closed sockets go on sending as
 *       long as it has interfaces.
 */
#pragma once

#include "dataplane/parts/listeners/part.h"

/* When the task needs the next delivery_step; 0: never. */
int64_t delivery_at(const struct node *node, const struct dp_task *t);
void delivery_step(struct node *node);
