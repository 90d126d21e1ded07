/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what a container uses of other containers (namespaces, links), looked up when it starts. */
#pragma once

#include "control/agent/core/agent_state.h"

/* Adds what t uses of other containers to out. Call oci_joined_fini also after an error. */
[[nodiscard]] int joined_find(const struct atask *t, struct oci_joined *out, struct mesh_err *err);
/* The same for its links alone. */
int joined_links(const struct atask *t, struct oci_joined *out, struct mesh_err *err);
