/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the label mesh.egress: the addresses of the cluster from which a service's tasks reach the outside. Pure. */
#pragma once

#include "dataplane/state/state.h"

/* MESH_E_INVALID unless it is one address, or one of each protocol. */
[[nodiscard]] int md_egress_parse(const char *value, struct dp_egress *out, struct mesh_err *err);
/* All zero without a valid label. */
struct dp_egress md_egress_of(const struct str_map *labels);
/* Do both name the same addresses, in any spelling? */
bool md_egress_same(const struct str_map *a, const struct str_map *b);
bool md_egress_names(const struct str_map *labels, const char *address);
