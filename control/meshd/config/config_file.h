/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the syntax of meshd.conf: lines NAME = VALUE, quotes and comments. Pure.
 * Errors: MESH_E_USAGE or MESH_E_INVALID, with the file and the line.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/err.h"

struct config_line {
	const char *name, *value; /* point into the file's text */
	const char *verbatim;     /* the value with its quotes and comment; valid during the call */
};
typedef int (*config_line_fn)(void *arg, const struct config_line *line, struct mesh_err *err);

/* Calls take for each option. Changes text, which must stay as long as names and values are used. */
[[nodiscard]] int config_file_parse(struct buf *text, const char *path, config_line_fn take, void *arg,
                                    struct mesh_err *err);
