/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the last task of a service that is up, when a drain or a move takes it off its node. It serves until its successor
 *       is up. If the two must not run together, it runs until that is prepared. Members, tasks with data of their own,
 *       and pods that cannot run twice stop first.
 */
#pragma once

#include "control/manager/orchestrator/step/view.h"

/* Is the slot's stranded task such a task? */
bool last_replica_stays(const struct reconcile *rec, const struct slot *s);
/* Is it, and may its successor run beside it? */
bool last_replica_overlaps(const struct reconcile *rec, const struct slot *s);
/* Returns the new task of another slot for which it waits, although its own successor is prepared; or NULL. */
const struct md_task *last_replica_awaited(const struct reconcile *rec, const struct slot *s);
/* Does a forced drain stop the slot's stranded task, because no successor comes? */
bool last_replica_is_given_up(const struct reconcile *rec, const struct slot *s);
/* Shows in the task what its drain waits for; after the slot is decided. */
void last_replica_explain_wait(struct reconcile *rec, struct slot *s);

/* Adds the names of the services whose last replica would stay on the node, because no other node meets their constraints. */
void last_replica_forecast(const struct store *s, const struct md_node *drained, struct str_list *out);
