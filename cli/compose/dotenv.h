/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   reads a file of variables as docker compose reads .env: with export, quotes, comments and variables. Pure.
 * Errors: MESH_E_INVALID with file and line of the first fault. The lines after it are read too.
 */
#pragma once

#include "base/core/buf.h"
#include "cli/compose/interpolate.h"

/*
 * Adds the variables to the mapping. A variable in a value comes from env, or else from the mapping. If neither has it,
 * the line gets a warning. warnings may be NULL.
 */
[[nodiscard]] int dotenv_parse(struct arena *a, struct buf *text, const char *file, const struct compose_env *env,
                               struct cv *map, struct str_list *warnings, struct mesh_err *err);
/* Writes the line from which dotenv_parse reads this value. */
void dotenv_format(struct buf *out, const char *name, const char *value);
