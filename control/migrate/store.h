/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: converts what earlier versions have left in the store into today's form, which is the only one that other code knows.
 *       A manager runs this when it begins to lead, before any other decision, and on the store of a restore.
 * Rule: a conversion recognizes its work by the form of an object, because a store of any level may hold objects that were
 *       last written at an earlier one. So it finds nothing to do in a second run.
 */
#pragma once

#include "control/manager/store/store.h"

/*
 * Puts the changes of the first conversion that has work into the empty transaction, and returns whether there was one.
 * The caller commits them and calls again. The changes of one call fit into one entry of the Raft log.
 */
bool migrate_store(struct store_tx *tx);

/*
 * Converts a store that no log feeds, such as that of a backup, until nothing is left to do. Each command gets the index after
 * *index, which then is that of the last one.
 */
[[nodiscard]] int migrate_loaded_store(struct store *s, uint64_t *index, int64_t now_ns, struct mesh_err *err);
