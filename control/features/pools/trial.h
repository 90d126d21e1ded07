/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: copies of tasks that a scheduler places only to see whether they would fit. Pure. */
#pragma once

#include "control/manager/orchestrator/step/state.h"

/* It starts zeroed but for orch and sched. */
struct trial {
	struct orch *orch;
	struct sched *sched;
	struct VEC(struct md_task *) tasks;
	struct map pods; /* the slots of pods that have a copy */
	uint64_t last;
};

/* Adds a copy without a node. That of a pod's task needs room for the whole slot; for its other tasks it returns NULL. */
struct md_task *trial_add(struct trial *tr, const struct md_task *t);
/* The same for a new task of a service, alone. */
struct md_task *trial_add_new(struct trial *tr, const struct md_service *svc);
/* The same for a copy that is to move once more. */
struct md_task *trial_add_again(struct trial *tr, const struct md_task *t);
bool trial_place(struct trial *tr, struct md_task *t);
/* Removes all but the first n copies, also from the scheduler. */
void trial_undo(struct trial *tr, size_t n);
void trial_fini(struct trial *tr);
