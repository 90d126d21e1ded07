/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the data on a machine that is being removed. */
#pragma once

#include "cli/machine/fleet.h"

/* Asks the machine, and sets its info and data. It knows of no second copy. */
void data_look(struct machine *m);
/* Asks the managers about these n machines, which go together. Their answer replaces the data of those that are nodes. */
void data_ask_managers(struct cluster *cl, struct machine *machines, size_t n);
/* Refuses to delete a disk with data. drains: the volumes of services are still going to move. */
[[nodiscard]] int data_guard(const struct machine *m, bool drains, struct mesh_err *err);
/* Names it on standard error. */
void data_name(struct cluster *cl, struct machine *m, bool purge, bool drains);
/* Waits while the drain of the machine moves volumes away. Fails if a move does not go on, unless force is set. */
[[nodiscard]] int data_await_moves(struct cluster *cl, struct machine *m, bool force, struct mesh_err *err);
/* Appends a warning for each volume on the machine that a service is still bound to. */
void data_unmoved(struct cluster *cl, const struct machine *m, bool purge, struct buf *out);
