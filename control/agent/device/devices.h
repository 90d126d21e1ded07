/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds the devices of the host that a container gets, when it starts. Blocks. */
#pragma once

#include "control/agent/oci/spec.h"

/* May devices_find have anything to look for? Does not block. */
bool devices_wanted(const struct md_task *t);
/* Adds the host's paths that t names as devices. Does not block. */
void devices_paths(const struct md_task *t, struct str_list *out);
/* Fills devices, device_rules and edits of out. */
[[nodiscard]] int devices_find(const struct md_task *t, const struct str_list *cdi_dirs, struct oci_joined *out,
                               struct mesh_err *err);
