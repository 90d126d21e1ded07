/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: turns the containerEdits of a CDI file into the edits that oci_joined has. Blocks: looks at device files. */
#pragma once

#include <jansson.h>

#include "base/core/err.h"

/* given: from document_parse, may be NULL. Appends to the lists of the object edits. */
[[nodiscard]] int cdi_edits_add(const json_t *given, json_t *edits, struct mesh_err *err);
