/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   reads env files. Pure.
 * Errors: MESH_E_INVALID with the file's name and the line.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/schema.h"
#include "base/text/text.h"

#define ENV_FILE_MAX (1u << 20) /* bytes */

/*
 * Calls put for each line of an env file; value is NULL for a name alone. Lines that docker compose would read
 * differently are named in warnings.
 */
typedef int (*env_put_fn)(void *arg, const char *name, const char *value, struct mesh_err *err);
[[nodiscard]] int env_text_read(struct buf *text, const char *name, env_put_fn put, void *arg,
                                struct str_list *warnings, struct mesh_err *err);
