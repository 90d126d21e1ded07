/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds the origin of a one-off (control/model/labels/one_off.h). Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/labels/one_off.h"
#include "control/model/objects/task.h"

bool one_off_is_of(const struct md_service *svc, const struct md_service *origin);
/* Returns NULL if svc is NULL or no one-off, or if its origin was removed. */
const struct md_service *one_off_origin(const struct store *s, const struct md_service *svc);
/* Returns the task of a one-off as if it were in its origin's slot. The result borrows from both. */
struct md_task one_off_in_slot(const struct md_task *t, const struct md_service *origin);
