/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: applies a task's log driver: says where the shim writes, and has the log sent. */
#pragma once

#include "control/agent/core/agent_state.h"

/* Before the shim starts. Appends its keys for the log to conf. */
[[nodiscard]] int task_log_begin(struct atask *t, struct buf *conf, struct mesh_err *err);
/* For the tasks of an earlier daemon: sends what that has left. */
void task_logs_resume(struct agent *a);
