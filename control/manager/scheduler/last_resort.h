/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: says which tasks may go to a node whose disk is nearly full, when no other node fits. They add nothing to what
 *       the cluster has run before, and to refuse them would turn a warning into an outage. Pure.
 */
#pragma once

#include "control/manager/store/store.h"

/* Notes the slots of the service that have had a task on some node. */
void last_resort_slots(const struct store *s, const char *service, struct map *slots);
/* Does t follow an earlier task of its slot? */
bool last_resort_follows(const struct md_service *svc, const struct md_task *t, const struct map *slots);
