/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: rolling updates and rollbacks. Their state is the service's update_status; which slots are done is read from the
 * tasks each time.
 */
#pragma once

#include "control/manager/orchestrator/step/view.h"

/* Forgets an update's progress after a refused step; the next step reads it from the tasks, like a new leader. */
void orch_forget_update(struct service_state *m);
/* Does a new task accept no connections yet, within the update's delay and monitor period? It may be loading. */
bool update_lets_load(struct reconcile *rec, const struct md_task *t);
/* Reads the state of the update, and starts one if tasks are outdated. */
void update_before(struct reconcile *rec);
/* Called for a wanted task that has ended: a failure may pause the update or roll it back. */
void update_saw_end(struct reconcile *rec, const struct slot *s, const struct md_task *t);
/* Does an update start the slot's new task before it stops the old one? */
bool update_overlaps(const struct reconcile *rec, const struct slot *s);
/* Gives each slot its phase, and takes the census; after slots_sort_out. */
void update_count(struct reconcile *rec);
/* May one more slot in which no task serves get the new spec? */
bool update_fills_vacant(const struct reconcile *rec);
/* The slot's last task has the new spec and has ended. Does a resumed update try again, whatever the restart policy says? */
bool update_retries(const struct reconcile *rec, const struct slot *s);
/* Completes the update if all slots run the new spec. Pauses it if the rest never will. */
void update_after(struct reconcile *rec);
/* After the slots are sorted: pauses or rolls back if clients do not reach a new task for too long. */
void update_check_reach(struct reconcile *rec);
