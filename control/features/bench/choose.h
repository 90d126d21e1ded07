/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: chooses the two nodes of a measurement, and the subnet of their overlay. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/objects/node.h"

/* The nodes are borrowed from the store. */
struct bench_pair {
	const struct md_node *from, *to;
};

/* from and to are names or ids. Without them, the node self sends to the first other one by name that is ready. */
[[nodiscard]] int bench_choose_nodes(const struct store *s, const char *self, const char *from, const char *to,
                                     struct bench_pair *out, struct mesh_err *err);
/* The first address of a subnet that no network and no route of the two has; NULL: there is none. It is static. */
const char *bench_choose_subnet(const struct store *s, const struct bench_pair *pair);
