/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the former addresses of tasks, in the store. A proxy dials the addresses that it has read for some time after
 *       their tasks have gone, so those of a task that was stopped on purpose are kept for a minute
 *       (docs/internals/tasks.md). Pure.
 */
#pragma once

#include "base/os/clock.h"
#include "control/manager/store/store.h"
#include "control/model/objects/task.h"

#define FORMER_NS (60 * NS_PER_SEC)

/* Was t told to stop after it had served? */
static inline bool former_is_due(const struct md_task *t)
{
	return t->desired_state > MD_TASK_RUNNING && t->known && !ID_EMPTY(t->service) && !t->job_iteration;
}
/* The service to which the addresses of t lead. It is empty if no other task may answer for t. */
service_id former_service(const struct store *s, const struct md_task *t);
/* To be called in the transaction that ends t. */
void former_keep(struct store_tx *tx, const struct md_task *t);
/* Deletes those whose minute is over, max at most. Returns when to call it again; INT64_MAX: there are none. */
int64_t former_expire(struct store_tx *tx, size_t max);
