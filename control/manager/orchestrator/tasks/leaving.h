/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: tasks on a machine that shuts down. A task that can go elsewhere serves until its successor is up. The others
 *       stay, and stop when those have ended, because those may need them. The machine waits for all of them.
 */
#pragma once

#include "control/manager/orchestrator/step/view.h"

/* The slot's stranded task, if its machine shuts down; else NULL. */
const struct md_task *leaving_task(const struct slot *s);
/* May a task of the service run beside its successor on another node? */
bool leaving_may_overlap(const struct md_service *svc);
/* Is it a single replica that takes no clients? Nothing shows that its program may run twice, and no client misses it. */
bool leaving_runs_alone(const struct reconcile *rec, const struct md_task *t);
/* May the slot's stranded task serve until its successor is up, whatever the order of the service's updates? */
bool leaving_overlaps(const struct reconcile *rec, const struct slot *s);
/* Has a successor of the slot's stranded task found no node, or failed? */
bool leaving_in_vain(const struct reconcile *rec, const struct slot *s);
/* True: the slot's task stays for now, and nothing else is to be decided. Stops a task whose turn has come. */
bool leaving_holds(struct reconcile *rec, struct slot *s);
/* A task has changed. If it has kept others on its machine from stopping, their services are checked again. */
void leaving_on_task(struct orch *orch, const struct md_task *old, const struct md_task *t);
