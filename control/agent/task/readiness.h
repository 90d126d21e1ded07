/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: turns the results of a readiness check into a task's status. Each change of the status is a write to Raft.
 * Pure: times are ns of the wall clock.
 */
#pragma once

#include "base/os/clock.h"
#include "control/agent/task/view.h"
#include "control/model/objects/task.h"

#define READINESS_OUTPUT_MAX 256
#define READINESS_PAUSE_MIN_NS (2 * NS_PER_SEC)
#define READINESS_PAUSE_MAX_NS (600 * NS_PER_SEC)

/* A result with the same verdict changes the status only after a pause, which doubles each time. */
struct readiness_pace {
	int64_t changed_at, pause;
};

/* Returns whether it has changed the status. */
bool readiness_take(struct md_task_status *status, struct readiness_pace *pace, const struct agent_probe *result);
