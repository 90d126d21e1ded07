/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the part of `meshctl machine rm` for created machines, whose records come from the inventory.
 * Thread: the first one. Blocks.
 */
#pragma once

#include "cli/machine/leave.h"

/* Asks those machines that can be reached from here for their cluster and their data. */
void give_back_look(struct fleet *f);
/* Refuses a removal that needs --force or --purge, or that cannot succeed. Changes nothing. */
[[nodiscard]] int give_back_check(const struct removal *r, struct mesh_err *err);
/* Takes it out of its cluster, unless that ends, and marks its record. */
[[nodiscard]] int give_back_begin(struct removal *r, struct mesh_err *err);
/* Removes all that have not failed at their providers, and then their records. */
void give_back_all(struct fleet *f);
