/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   adds, removes and ends bans in a transaction. Pure.
 * Layout: a hash of its address assigns a ban to one of BAN_LISTS objects, sorted by text. So a change copies a small
 *         part of the bans, and the leader's record of what each node has does not grow with their number.
 */
#pragma once

#include "control/manager/store/store.h"

#define BAN_LISTS 256

/*
 * Bans the addresses until then; 0: for ever. One that is banned already gets the new end. MESH_E_INVALID,
 * MESH_E_EXHAUSTED: the transaction is to be dropped.
 */
[[nodiscard]] int bans_add(struct store_tx *tx, const struct str_list *addresses, int64_t until, struct mesh_err *err);
/* missing gets the addresses that are not banned. MESH_E_INVALID: the transaction is to be dropped. */
[[nodiscard]] int bans_remove(struct store_tx *tx, const struct str_list *addresses, struct str_list *missing,
                              struct mesh_err *err);
/* Removes the bans whose time is over. Returns when the next one ends, INT64_MAX for never. */
int64_t bans_expire(struct store_tx *tx);
