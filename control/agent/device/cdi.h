/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  finds devices by their names in the files of the Container Device Interface, which drivers write. The files are
 *        read at each start of a container, so a new one needs no restart. Blocks.
 * Order: a later directory wins over an earlier one. Two files of one directory must not describe the same device.
 */
#pragma once

#include <jansson.h>

#include "base/core/schema.h"

/* edits: a new reference, for oci_joined, also after an error. */
[[nodiscard]] int cdi_resolve(const struct str_list *dirs, const struct str_list *names, json_t **edits,
                              struct mesh_err *err);
