/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reads the first document of a YAML or JSON text into a tree whose scalars are all strings, or null. Pure. */
#pragma once

#include <jansson.h>

#include "base/core/err.h"

/* out: a new reference. MESH_E_INVALID: the text is broken, too deep, or has an alias. */
[[nodiscard]] int document_parse(const void *p, size_t n, json_t **out, struct mesh_err *err);
