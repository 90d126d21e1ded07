/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the labels of a one-off, which is the job that "meshctl stack run" makes from a service, its origin.
 *       Only a manager sets them: admission refuses a spec that has one.
 */
#pragma once

#include "control/model/objects/task.h"

#define MD_ONE_OFF_PREFIX "meshd.run."
#define MD_ONE_OFF_ORIGIN MD_ONE_OFF_PREFIX "of" /* This is the name of the origin. */
#define MD_ONE_OFF_SLOT MD_ONE_OFF_PREFIX "slot" /* The one-off has the data of this slot of its origin. */
#define MD_ONE_OFF_TASK MD_ONE_OFF_PREFIX "task" /* The client is attached to this task, and no other may start. */

static inline bool md_is_one_off(const struct str_map *labels)
{
	return smap_get(labels, MD_ONE_OFF_ORIGIN);
}

/* May a client attach to the task's container before that starts? */
static inline bool md_task_awaits_client(const struct md_task *t)
{
	return md_task_standalone(t) || md_is_one_off(&t->service_labels);
}
