/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds the task behind a name that another task has asked for. Pure. */
#pragma once

#include "control/why/inquiry.h"

/*
 * Returns the task of a service that has this name of its own: its container's, its host name, or an alias with a
 * placeholder. One that runs on a node that is there comes first, then one whose node is absent, then the newest. NULL: none.
 */
const struct md_task *why_task_with_name(const struct inquiry *q, const char *name);
/* Does the task run on a node that is there, so that its names resolve? */
bool why_task_resolves(const struct inquiry *q, const struct md_task *t);
/* Adds the finding that the inquiry's service calls a task whose names do not resolve. */
struct finding *why_tell_task_name(struct inquiry *q, int severity, const char *name, const struct md_task *t);
