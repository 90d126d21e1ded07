/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: keeps the members of stateful services (control/model/objects/member.h), and hands each one from task to task.
 *       All tasks of a slot are given its addresses, but only the member's holder is told to run.
 */
#pragma once

#include "control/manager/orchestrator/step/view.h"

/* Creates, changes and deletes the service's members. Its slots must be sorted out, unless the service is deleted. */
void members_decide(struct reconcile *rec);
/* The task is new, has got addresses, or is told to run. Its member, if it has one, follows it. */
void member_follow(struct orch *orch, const struct md_task *t);
/* May another task of the slot still use the member's addresses? next is NULL for a task that is yet to be created. */
bool member_in_use(const struct reconcile *rec, const struct slot *s, const struct md_task *next);
/* If the holder of t's member is on an absent node, returns a text that says so, which the caller frees. */
char *member_wait_reason(const struct orch *orch, const struct md_task *t);
/* Keeps that text in the status of a task that is prepared on its node. */
void member_explain_wait(struct reconcile *rec, struct view *v);
/* Is t the first task of its member, while the same member of a removed service still has the addresses that it is to get? */
bool member_awaits_namesake(const struct orch *orch, const struct md_task *t);
