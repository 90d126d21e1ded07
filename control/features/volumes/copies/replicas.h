/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: decides whether the replicas that write one volume are bound to one copy of it. The spec says which may be
 *       (md_volume_use.together), and the store says which are.
 * Pure: reads the store.
 */
#pragma once

#include "control/features/volumes/copies/users.h"
#include "control/model/objects/service.h"

/*
 * Each of these two changes the uses of the service that have `together`:
 * - If the service or its pod is spread over nodes already, or the folder has files that no task has written, `together` is cleared.
 * - If the replicas have lost a copy without data, the use stays as it is. The next task binds them to its node.
 * - Otherwise the affinity becomes MD_AFFINITY_REQUIRED.
 */
void replicas_settle(const struct store_tx *tx, const struct md_service *svc, struct md_volume_uses *uses);
void replicas_settle_stored(const struct store *s, const struct md_service *svc, struct md_volume_uses *uses);

/* Returns the only copy of the replicas that has data, or NULL. v may be NULL. */
const struct md_volume_copy *replicas_written_copy(const struct store *s, const struct md_service *svc,
                                                   const struct md_volume *v);
/* Do the replicas of the service run only where this named volume is? */
bool replicas_are_bound(const struct store *s, const struct md_service *svc, const char *volume);
