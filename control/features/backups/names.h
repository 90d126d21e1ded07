/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: decides whether a restore may give an image the name that only workers had for it. Pure. */
#pragma once

#include "control/manager/store/store.h"

/*
 * Returns true if these nodes have a task with the image, and a task of every service that names it. Such nodes have
 * already decided what those services run.
 */
bool name_is_decided_by(const struct store *s, const char *image, const struct str_list *nodes);
