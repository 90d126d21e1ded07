/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the hooks of volumes, and the reports of nodes about them. After a report a step is due. Pure. */
#pragma once

#include "control/manager/feature/feature.h"
#include "control/model/volumes/move.h"
#include "control/model/wire/wire.h"

extern const struct feature volumes_feature;

/* A node has a new session. */
void volumes_connected(struct orch *orch, const char *node);
/* Takes a node's report of all its named volumes. */
void volumes_report(struct orch *orch, const char *node, const struct wire_volumes *report);
/* Returns a borrowed map from node ids to the last struct wire_volumes that this leader has got from each. */
const struct map *volumes_disks(struct orch *orch);
/* Takes a node's report about a pass of a move or standby. now is on the clock of the steps. */
void volumes_moved(struct orch *orch, const char *node, const struct wire_moved *r, int64_t now);
