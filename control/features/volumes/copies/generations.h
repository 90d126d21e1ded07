/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  corrects the store by the stamps that nodes find on their disks (control/model/volumes/stamp.h), and says whose reports
 *        are lacking after the swarm was restored.
 * Pure:  changes in a transaction.
 */
#pragma once

#include "control/features/volumes/copies/copies.h"
#include "control/model/wire/wire.h"

/* Takes what the disk says of a copy that is not missing. c has the fields of the last report. */
void generations_merge(struct store_tx *tx, struct md_volume *v, struct md_volume_copy *c, const struct wire_volume *w);

/* Notes after a restore that the store may be behind the disks. self is the id of the only manager. */
void generations_doubt(struct store_tx *tx, const char *self);
/* Has the node been there since before an upgrade or restore, without reporting its volumes? v may be NULL. */
bool generations_unknown(const struct store *s, const struct md_volume *v, const struct md_node *n);
/*
 * Returns a node that may have a later generation than the restored store knows, or NULL. If spec is not NULL, a node
 * that has not reported at all counts only if it matches spec.
 */
const struct md_node *generations_awaited(const struct store *s, const struct md_volume *v,
                                          const struct md_task_spec *spec);
/*
 * Like generations_awaited, but for nodes that may also run tasks. By restoring the swarm, the user has said that an
 * absent manager runs none.
 */
const struct md_node *generations_rival(const struct store *s, const struct md_volume *v);
