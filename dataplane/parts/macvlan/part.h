/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: gives tasks their interfaces on macvlan and ipvlan networks (dataplane/wire/wire_lan.h). No driver sees their packets. */
#pragma once

#include "dataplane/parts/part.h"

bool macvlan_same(const struct dp_task_lans *l, const struct dp_attach *a);
/* Gives the task the interfaces that a names, and no others. On an error it has those of before. */
[[nodiscard]] int macvlan_attach(struct node *node, struct dp_task *t, int ns, const struct dp_attach *a,
                                 struct mesh_err *err);
void macvlan_detach(struct node *node, struct dp_task *t);
/* Deletes what tasks have left that ended while no daemon ran. */
void macvlan_sweep(struct node *node);
