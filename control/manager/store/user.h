/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a command names the user who has asked for it, so that the events of every manager do. */
#pragma once

#include "control/manager/store/store.h"

/* user may be NULL. Below STORE_LEVEL_PRIVATE, commands name nobody. */
void store_tx_set_user(struct store_tx *tx, const char *user);
/* Returns the user of the command whose watchers are being called, or NULL. */
const char *store_emitting_user(const struct store *s);
