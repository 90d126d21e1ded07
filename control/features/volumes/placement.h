/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: where tasks with data run, and when they may start. The rules are in copies/plan.h and folders/. Pure. */
#pragma once

#include "control/manager/orchestrator/step/view.h"
#include "control/features/volumes/copies/wait.h"

struct placement {
	struct orch *orch;
	struct mover *mover;
	const struct map *disks; /* This comes from volumes_disks. */
	/* Volume -> map of task id -> slot + 1: the tasks that have a node and have not ended. */
	struct map users;
	struct map left; /* A task has left these volumes since the last step. Other tasks may have waited for that. */
	/* During a step, slots has the stored tasks of this service by their slots. */
	service_id sorted;
	struct map slots;
};

void placement_fini(struct placement *pl);
/* A task was created, changed or deleted in the store. */
void placement_on_task(struct placement *pl, const struct md_task *old, const struct md_task *t);
/* Has the services of the volume's tasks checked again. */
void placement_review(struct placement *pl, const char *volume);
void placement_review_all(struct placement *pl);
/* A step begins. */
void placement_begin(struct placement *pl);

/* Returns a task that must end before t may start, because both would write one volume or folder; or NULL. */
const struct md_task *placement_writer(struct placement *pl, const struct md_task *t);
/* Does the task write data to a folder of its node? A folder with only code that no task has written does not count. */
bool placement_writes_folder(const struct store_tx *tx, const struct md_service *svc, const struct md_task *t);
/* Does a volume or folder of the task, or of its pod, have a say in where it runs? */
bool placement_matters(struct orch *orch, const struct md_task *t);
/* Gives a task for which placement matters its node. Otherwise returns why it waits, with a text that the caller frees. */
enum cause placement_assign(struct placement *pl, struct md_task *t, struct volume_wait *why);
/* Binds the service to the copies that its running tasks have: after an upgrade, or after it was scaled down to one. */
void placement_adopt(struct placement *pl, struct reconcile *rec);
/* Is the task on a copy that its service is bound to or, if there is none, on one with data? */
bool placement_at_home(const struct store_tx *tx, const struct md_service *svc, const struct md_task *t);
/* Is the task on an old copy, or away from the one that binds it? */
bool placement_misplaced(const struct store_tx *tx, const struct md_service *svc, const struct md_task *t);
/* Is the task bound to a volume that exists? */
bool placement_bound(const struct store *s, const struct md_service *svc, const struct md_task *t);
