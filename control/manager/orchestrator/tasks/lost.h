/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: tasks on absent nodes: when they count as lost, and what the restart policy allows then. */
#pragma once

#include "control/manager/orchestrator/orchestrator.h"
#include "control/model/nodes/replace.h"

struct reconcile;
struct slot;
struct view;

/* Sets view.lost and view.held. */
void lost_mark(struct reconcile *rec);
/* Is the task's node absent, and does the service still wait for it? v may be NULL. */
bool lost_awaited(const struct view *v);
/* Does the slot stay as it is, because its task would lose its traffic and yet not stop? The update's status says so. */
bool lost_holds(struct reconcile *rec, const struct slot *s);
/* Returns a task of a removed service of the same name that the first tasks of svc wait for, or NULL. svc may be NULL. */
const struct md_task *lost_namesake(struct orch *orch, const struct md_service *svc);
/* A lost task is replaced: the other services of its pod are checked too. */
void lost_tell_pod(struct reconcile *rec);
/* What the restart policy makes of the slot's stranded task. */
enum lost_task { LOST_REPLACE, LOST_KEEP /* it stays wanted, and may finish */, LOST_STOP /* without a successor */ };
enum lost_task lost_decide(struct reconcile *rec, const struct slot *s);
/* v's node is removed. If no other task may follow it, ends it as ORPHANED, so that the slot remembers, and returns true. */
bool lost_keep_history(struct reconcile *rec, struct slot *s, struct view *v);
/* Did lost_keep_history end it? */
bool lost_with_node(const struct md_task *t);
/* The slot has no wanted task. Was the last one given up, and may no other follow? */
bool lost_ends_slot(struct reconcile *rec, const struct slot *s);
/* What the dispatcher knows of an absent node; before each step. now: on the clock of orch_step. */
void orch_absent(struct orch *orch, const char *node, const struct md_absence *is, int64_t now);
/* What it has said last; all zero if nothing. */
const struct md_absence *orch_absence(const struct orch *orch, const char *node);
