/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: keeps the way back to a release whose secrets or configs are removed. A removed secret is destroyed, and the release
 *       takes its successor: the one that the service has had at the same path or label since. A removed config is
 *       kept as a copy, whose name is "NAME:" and some letters. Pure.
 */
#pragma once

#include "control/features/releases/history.h"
#include "control/manager/feature/removal.h"

/* Copies the services of the release's plan, with successors and copies for what is removed. notes gets a sentence for each successor. */
void removed_replace(const struct store *s, const struct md_release *r, struct md_release_plan *out,
                     struct str_list *notes);
/* Lists the releases that cannot do without this secret or config. */
void removed_list_lost(const struct store *s, enum store_kind k, const void *object, struct releases *out);
/* Refuses a removal that would lose a release, unless it is forced. Copies a config that a release has. */
[[nodiscard]] int removed_prepare(struct store_tx *tx, const struct secret_removal *removal, struct mesh_err *err);
/* Deletes the copies that no release and no service has any more. */
void removed_sweep(struct store_tx *tx);
