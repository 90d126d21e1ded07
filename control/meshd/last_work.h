/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: what the node still does when its machine shuts down and its containers have ended. The whole daemon runs
 *       meanwhile, and the machine has its network and its mounts. A feature adds a row to the table in last_work.c.
 */
#pragma once

#include "control/meshd/node/meshd.h"

void last_work_begin(struct meshd *m);
/* Does any work go on that has time left? ms: since last_work_begin. */
bool last_work_goes_on(const struct meshd *m, int64_t ms);
/* Logs the work that is left undone. */
void last_work_end(const struct meshd *m);
