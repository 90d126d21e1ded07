/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: writes the managers' stamps to the copies of volumes, and checks a task's copies against them (model/stamp.h). */
#pragma once

#include "control/agent/core/callback.h"
#include "control/model/volumes/stamp.h"

/* Writes them on a thread, and then calls done. */
void volumes_stamp(struct agent *a, const struct md_stamps *stamps, void (*done)(struct agent *a, void *arg),
                   void *arg);
/*
 * At start, when the tasks are adopted. A volume may have lost its files while no daemon ran, so one that is empty loses its
 * passes, unless a container has run with it all the time.
 */
void volumes_doubt_empty(struct agent *a);
/* Has the task a stamp that is not on the disk yet? */
bool volumes_need_stamps(const struct atask *t);
/* Would one of those make a standby the copy in use? They are then written last, when nothing else can stop the task. */
bool volumes_take_over(const struct atask *t);
/* May the task have this volume, which is made if the node has none? */
[[nodiscard]] int volume_check(const struct atask *t, const char *name, bool writes, struct mesh_err *err);
/* The same for all its volumes at the moment of its start, when they must have their stamps, unless they take over. */
[[nodiscard]] int volumes_check_start(const struct atask *t, struct mesh_err *err);
