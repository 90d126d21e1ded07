/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   asks the managers what the nodes have made of a change.
 * Errors: a request that fails gives the answer with which a caller goes on waiting.
 */
#pragma once

#include <jansson.h>

#include "cli/core/command.h"

/* Sets *delivered if all nodes have every change. */
int delivery_fetch(struct cli *c, bool *delivered);
/* Adds the ids of the service's running tasks to the keys of `running`. It is called before a change. */
void delivery_note_running(struct cli *c, const char *service, json_t *running);

/* In the following functions, nodes is the answer of /nodes. Tasks on nodes that are down do not count. */

bool node_is_active(const json_t *nodes, const char *id);
/* Does a task that is to stop still run, or is one yet to be removed? */
bool delivery_task_stops(struct cli *c, const char *service, const json_t *nodes);
/* Do all nodes send clients to all tasks? */
bool delivery_all_serve(struct cli *c, const char *service, const json_t *nodes);
