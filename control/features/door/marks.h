/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds the objects of the front door (objects.h) that a change of the store touches. Pure. */
#pragma once

#include "control/manager/dispatcher/dispatcher.h"

/* ev NULL: marks all. */
void door_mark_objects(struct disp *d, const struct store_event *ev);
/* Have all live nodes acknowledged the present routes and settings? */
bool door_routes_acknowledged(const struct disp *d);
