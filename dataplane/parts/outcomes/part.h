/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: keeps the outcomes of the connections of this node's tasks, with the names of their peers. */
#pragma once

#include "dataplane/parts/part.h"

/* Takes the kernel's counts. That has to precede the detaching of tasks. */
void outcomes_take(struct outcomes_part *self);
void outcomes_end_task(struct outcomes_part *self, const task_id *task);
/* Does the work of dp_outcomes_get(). Any thread. */
void outcomes_copy(struct outcomes_part *self, struct node_outcomes *out);
/* Does the work of dp_recent_calls_get(). Any thread. */
void outcomes_copy_recent(struct outcomes_part *self, struct dp_recent_calls *out);
/* Adds requests of the task that the proxy has refused. */
void outcomes_add_requests(struct outcomes_part *self, const struct dp_task *t, const struct outcome_event *e);
