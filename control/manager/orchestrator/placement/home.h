/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the node that a slot had before its machine shut down. The slot's next tasks go there if they can.
 *
 *   MD_HOME_PREFERRED  another node has taken the task, and keeps it
 *   MD_HOME_RETURNS    the task moves back, one slot at a time, when the node takes tasks again
 *   MD_HOME_AWAITED    the same; no node could take it, so it first waits for its own while machines come back
 */
#pragma once

#include "control/manager/orchestrator/step/view.h"

#define HOME_PATIENCE (60 * NS_PER_SEC) /* after the last node that has come back */

/* Gives the slot's new task the home that follows from its predecessor. */
void home_inherit(struct reconcile *rec, const struct slot *s, struct md_task *t);
/* True: the task waits for its home, or has been assigned to it. */
bool home_place(struct orch *orch, const struct md_task *t);
/* No node can take the task, which the step edits. */
void home_await(const struct orch *orch, struct md_task *t);
/* Can a task move to its home now, without a lost request? */
bool home_calls(struct orch *orch, const struct md_service *svc, const struct md_task *t);
