/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: decides the names, addresses, MTUs and default routes of tasks' interfaces, and makes them. */
#pragma once

#include "dataplane/parts/part.h"

/* Fills t->nets and t->way_out, for a task whose namespace is ns. */
[[nodiscard]] int interfaces_resolve(struct interfaces_part *self, int ns, const struct dp_attach *a, struct dp_task *t,
                                     struct mesh_err *err);
/* Makes the interfaces as t->nets has them, and attaches the driver. */
[[nodiscard]] int interfaces_wire(struct node *node, int ns, struct dp_task *t, struct mesh_err *err);
/* After a restart, the addresses of running tasks are reserved. This ends that for those of t, or with NULL for all. */
void interfaces_unreserve(struct interfaces_part *self, const struct dp_task *t);
