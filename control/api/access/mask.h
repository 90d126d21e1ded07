/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: hides credentials in the JSON answers that read-only users get: options of volumes, log drivers and networks,
 *       the values of variables, the arguments of commands, and the passwords and arguments that error texts repeat.
 *       It reads finished answers, so it also works on those of other nodes.
 * Pure: no state.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/err.h"

#define MASK "********"

/* Hides the passwords and arguments that a text repeats, as in errors. *text is on the heap, or NULL. */
void mask_text(char **text);
/* Appends the program of a command line, and MASK in place of its arguments. */
void mask_command(struct buf *out, const char *line);
/* Changes the document in place, and only if it has something to hide. MESH_E_INVALID: it is no JSON. */
[[nodiscard]] int mask_json(struct buf *json, struct mesh_err *err);
