/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the patterns of a .dockerignore file. Pure.
 * Errors: MESH_E_INVALID with the file's name and the line.
 */
#pragma once

#include "base/core/err.h"
#include "base/core/schema.h"

/* Appends the patterns in text, which has \n line ends. An exception keeps its "!". name: the file's, for errors. */
[[nodiscard]] int ignore_parse(const char *text, const char *name, struct str_list *patterns, struct mesh_err *err);
/* Is the path left out? The last pattern that matches it, or a directory above it, decides. path: "a/b". */
bool ignore_matches(const struct str_list *patterns, const char *path);
/* May an exception bring back something below this directory? */
bool ignore_excepts_below(const struct str_list *patterns, const char *dir);
