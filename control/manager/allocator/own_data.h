/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: decides whether the tasks of a service can stand in for each other
 *       (docs/reference/tasks.md#tasks-with-data-of-their-own). Pure.
 */
#pragma once

#include "control/manager/store/store.h"

/* Has t, or its pod, data or an alias that another task behind its service's virtual IP may lack? */
bool task_has_own_data(const struct store *s, const struct md_task *t);
