/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   --format: "json", "table TEMPLATE", and Go templates over JSON values (base/go/gotmpl.h), with the functions of
 *         docker's client: json, join, split, upper, lower, title, truncate, pad.
 * Errors: MESH_E_INVALID, in docker's words: "template parsing error: " or "template: : executing".
 */
#pragma once

#include <jansson.h>
#include <stddef.h>

#include "base/core/buf.h"
#include "base/core/err.h"
#include "base/go/template.h"

/* The same for printing with terminal_raw: if stdout is a terminal, the value's texts are escaped. */
[[nodiscard]] int template_show(const char *text, const json_t *value, bool strict, struct buf *out,
                                struct mesh_err *err);
/*
 * A copy whose keys and texts went through terminal_escape. Without layout, no value can begin a line or a column of a
 * view.
 */
json_t *json_escaped(const json_t *v, bool layout);

struct column {
	const char *field, *header;
};
struct list_view {
	const struct column *columns;
	size_t n;
	const char *table; /* "table {{.ID}}\t..." */
	const char *quiet; /* the field -q prints */
};
/* Prints rows, an array of objects of strings, in the way of --format and -q. format "": the view's table. */
[[nodiscard]] int list_print(const struct list_view *view, const json_t *rows, const char *format, bool quiet,
                             struct mesh_err *err);
/* Prints what inspect commands do: an indented array, or the template for each item. */
[[nodiscard]] int inspect_print(const json_t *items, const char *format, struct mesh_err *err);
