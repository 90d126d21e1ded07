/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the leader has said about this node's volumes. */
#pragma once

#include "control/agent/core/callback.h"
#include "control/model/volumes/move.h"

/*
 * What the leader says; NULL: none. Services need the kept volumes, also while they have no task. Another node's copy has
 * taken the place of the old ones, so tasks that have ended do not hold these.
 */
void agent_volumes_keep(struct agent *a, const struct wire_moves *said);
/* Is it an old copy whose successor is out of reach? */
bool agent_volume_last(const struct agent *a, const char *name);
bool agent_volume_old(const struct agent *a, const char *name);
/* At start: reads which volumes services needed when the daemon last ran. */
void volumes_keep_open(struct agent *a);
