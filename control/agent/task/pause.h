/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: pausing containers, and changing their limits while they run. */
#pragma once

#include "control/agent/core/callback.h"
#include "control/model/objects/task_spec.h"

/* Freezes all processes of a container, or lets them run again, then calls cb. */
void agent_pause_container(struct agent *a, const char *id, bool on, agent_done_fn cb, void *arg);
struct agent_update {
	struct md_limit limits;
	/* Of more, only the limits of memory and CPUs apply; borrowed. */
	const struct md_privilege_spec *more;
	int again; /* enum md_again; < 0: the policy stays */
	uint32_t again_max;
	int64_t cpu_quota, cpu_period; /* of md_host_config */
};
/* Changes a container's limits, at once and for later starts, and its restart policy. */
void agent_update_container(struct agent *a, const char *id, const struct agent_update *want, agent_done_fn cb,
                            void *arg);

/* Unpauses the task: frozen processes do not react to signals. One that the node's fence has frozen is killed. */
void atask_thaw(struct atask *t);
/* Notes that a backup is about to freeze the task. The last atask_freeze_end thaws it, unless a user has paused it. */
void atask_freeze_begin(struct atask *t);
void atask_freeze_end(struct atask *t);
/* After a restart of meshd: thaws a task that a backup had frozen, and finds out whether a user has paused it. */
void atask_adopt_pause(struct atask *t);
