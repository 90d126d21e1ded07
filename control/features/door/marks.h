/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds the objects of the front door (objects.h) that a change of the store touches. Pure. */
#pragma once

#include "control/manager/dispatcher/dispatcher.h"

/* This is the feature's hook "mark", which marks all objects if ev is NULL. */
void door_mark_objects(struct disp *d, const struct store_event *ev);
/* Have all live nodes acknowledged the present routes and settings? */
bool door_routes_acknowledged(const struct disp *d);
