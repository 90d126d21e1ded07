/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reads and changes the settings that the front door has for all names. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/routes/setup.h"

/* Returns NULL if all settings have their defaults. */
const struct md_door_setup *door_setup_of(const struct store *s);
/* Replaces all settings. Returns MESH_E_INVALID if one is wrong, or if a node's version would ignore them. */
[[nodiscard]] int door_setup_change(struct store_tx *tx, const struct md_door_setup *given, struct mesh_err *err);
