/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: a node keeps a task's log while the store has the task. So a release that has not completed keeps some of its
 *       ended tasks when their service gives them up. Such a task has the release's id in place of its service's,
 *       and is deleted when the release completes or is forgotten.
 * Pure.
 */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/objects/task.h"
#include "control/model/stacks/release.h"

/* A release keeps so many tasks of each service. */
constexpr size_t KEPT_FAILED_MAX = 3;
constexpr size_t KEPT_OTHERS_MAX = 2;

/* Has this step of the release made the task, and has the task started? */
bool release_step_started(const struct md_release *r, const struct md_release_step *step, const struct md_task *t);
bool task_is_kept(const struct store *s, const struct md_task *t);
/* Returns the release that keeps the task from being deleted, or NULL. */
const struct md_release *task_keeper(const struct store_tx *tx, const struct md_task *t);
/* Gives the task to the release. It then refers to no network, volume, secret or config. */
void task_keep(struct md_task *t, const struct md_release *r);
