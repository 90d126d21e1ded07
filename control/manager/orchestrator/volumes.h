/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the brain's decisions about tasks with named volumes: where they run, and when they may start. The rules are in
 *       control/manager/volumes. Private to control/manager/orchestrator.
 */
#pragma once

#include "control/manager/orchestrator/slots.h"

void volumes_open(struct brain *b);
void volumes_close(struct brain *b);
/* A task was created, changed or deleted in the store. */
void volumes_on_task(struct brain *b, const struct md_task *old, const struct md_task *t);
bool volumes_pending(const struct brain *b);
/* Stores what nodes have reported; first in a step. Returns when to call it again. */
int64_t volumes_step(struct brain *b);
/* After the tasks of a step are placed: when one that waits for a report is to be tried again, or NEVER. */
int64_t volumes_retry_at(const struct brain *b);
/* The last step was refused. */
void volumes_retry(struct brain *b);

/* A task that must end before t may start, because both would write one volume; or NULL. */
const struct md_task *volumes_writer(struct brain *b, const struct md_task *t);
/* Does a volume of the task, or of its pod, have a say in where it runs? */
bool volumes_matter(struct brain *b, const struct md_task *t);
/* Gives such a task its node and records it. False: *why says what it waits for; the caller frees it. */
bool volumes_place(struct brain *b, struct md_task *t, char **why);
/* Binds the service to the copies that its running tasks have: after an upgrade, or after it was scaled down to one. */
void volumes_adopt(struct look *l);
/* Is the slot's task on a copy that its service is bound to? Scaling down keeps such a slot. */
bool volumes_at_home(const struct look *l, const struct md_task *t);
