/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: whether a task has started, and whether a node takes or keeps tasks. */
#pragma once

#include "control/manager/store/availability.h"

/* Should it run, and has its node begun to start it? */
bool task_started(const struct md_task *t);
/* Does the node take new tasks? Does it keep those that it has? */
bool node_usable(const struct md_node *n);
bool node_keeps_tasks(const struct md_node *n);
