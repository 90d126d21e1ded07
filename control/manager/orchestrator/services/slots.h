/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: decisions about one service: its tasks are sorted into slots (a number for replicated services, a node for
 *       global ones), and each slot is decided on its own.
 *
 * A decision depends only on the slot's tasks, not on what created them:
 *   dead task (ended, still wanted)       -> gets the desired state SHUTDOWN; the restart policy decides what follows
 *   good task (current spec, usable node) -> the others are stopped once it is prepared, with start-first once it is up
 *   only outdated tasks                   -> get a successor when the update's limit allows it
 *   only tasks on unusable nodes          -> replaced now; a lost one, or a job's, if the restart policy allows it
 *   the last replica, on a drained node   -> stays until its successor is up or prepared (last_replica.h)
 *   a task on a machine that shuts down   -> stays until its successor is up, or stops last (leaving.h)
 * A task that must wait (restart delay, old task still there) is created with the desired state READY. Its node pulls
 * the image and checks the mounts; then it is prepared. It gets RUNNING when its time has come.
 */
#pragma once

#include "control/manager/orchestrator/step/view.h"

void reconcile_init(struct reconcile *rec, struct orch *orch, struct service_state *m, const struct md_service *svc,
                    const char *id);
void reconcile_fini(struct reconcile *rec);
/* Stops dead tasks, deletes those without a use, and fills in the fields of each slot. False: the budget has ended first. */
[[nodiscard]] bool slots_sort_out(struct reconcile *rec);
/* Creates, starts and stops tasks of one slot. */
void slot_decide(struct reconcile *rec, struct slot *s);
/* Does an earlier task of the slot, which must stop, still run? */
bool still_stopping(const struct slot *s);
/* Creates a task in the slot. replaced: the task that it restarts, which counts as an attempt, or NULL. */
void slot_create(struct reconcile *rec, struct slot *s, int desired, const struct md_task *replaced);
void reap_history(struct reconcile *rec);
