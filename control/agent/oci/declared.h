/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the paths at which a task gets a volume that its spec does not mount. Pure. */
#pragma once

#include "control/model/objects/task.h"

/*
 * Adds the volumes that the image declares, and then those that only the task's slot keeps. That is the order of their
 * mounts. of_image may be NULL.
 */
void declared_targets(const struct md_task *t, const struct str_list *of_image, struct str_list *out);
