/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: decodes what "stack edit" reads: the output of "stack file --format json", edited. */
#pragma once

#include <jansson.h>
#include <stdio.h>

#include "base/core/err.h"

/* from: NULL if there is no input. The caller owns *out, also after an error. */
[[nodiscard]] int edit_input_read(FILE *from, json_t **out, struct mesh_err *err);
/* Returns a new record (source.h): the opened one with the files and variables of the edit. */
json_t *edit_input_source(const json_t *edit, json_t *opened);
