/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: says which tasks may go to a node whose disk is nearly full, when no other node fits. They add nothing to what
 *       the cluster has run before, and to refuse them would turn a warning into an outage. Pure.
 */
#pragma once

#include "control/manager/store/store.h"

/* Notes the slots of the service that have had a task on some node. */
void last_resort_slots(const struct store *s, const char *service, struct map *slots);
/* Does t follow an earlier task of its slot, or is it bound to a volume that exists? */
bool last_resort_takes(const struct store *s, const struct md_task *t, const struct map *slots);
