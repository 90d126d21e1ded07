/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the restart policy: condition, delay, attempts within a window. */
#pragma once

#include "control/manager/orchestrator/step/view.h"

/* When an ended task ended, by the leader's clock. Its node's word counts only if it lies within the task's life. */
int64_t orch_task_ended_at(const struct md_task *t);
/* May the slot's last task, which ended by itself, be restarted? */
bool restart_allowed(struct reconcile *rec, const struct slot *s);
/* How many restarts the task's slot gets; 0: any number. */
uint64_t restart_attempts(const struct md_task *t);
/* May another task follow t, which has ended or is lost? */
bool restart_follows(struct reconcile *rec, const struct slot *s, const struct md_task *t);
void restart_note(struct reconcile *rec, const struct slot *s, const struct md_task *replaced);
/* When the restart delay of a task with the desired state READY is over. */
int64_t restart_time(const struct reconcile *rec, const struct slot *s, const struct view *v);
/* When a task with the desired state READY may run; NEVER: not before an event. */
int64_t release_time(const struct reconcile *rec, const struct slot *s, const struct view *v);
