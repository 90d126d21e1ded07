/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  reads JSON as Go's encoding/json reads it into a struct, for documents that are written for programs in Go. The
 *        result is a tree in which each field has the spelling of its table. Pure.
 * Rules: a key names a field without regard to case; keys of maps and unknown keys stay as they are. Of several values
 *        for a field the last counts, but structs and maps are merged. null empties a list or a map, and leaves other
 *        values as they were.
 */
#pragma once

#include "base/core/err.h"
#include "base/go/gojson.h"

enum go_type {
	GO_ANY,
	GO_STRING,
	GO_INT,
	GO_BOOL,
	GO_WORDS,  /* a list of strings; one string becomes such a list */
	GO_STRUCT, /* sub: its fields, up to one without a name */
	GO_LIST,   /* sub: the type of its items; NULL: any */
	GO_MAP,    /* sub: the type of its values; NULL: any */
};
struct go_field {
	const char *name;
	enum go_type type;
	const struct go_field *sub;
};
#define GO_OF(type, sub) (&(const struct go_field){ NULL, type, sub })
#define GO_FIELDS(...) ((const struct go_field[]){ __VA_ARGS__, { NULL } })
#define GO_STRINGS GO_LIST, GO_OF(GO_STRING, NULL)

/*
 * MESH_E_INVALID with *out NULL: text is no JSON. With *out set: err names the first value of a wrong type, and the tree
 * has that value too, unless it would replace a struct. The caller decrefs *out.
 */
[[nodiscard]] int gojson_read(const char *text, size_t n, const struct go_field *type, json_t **out,
                              struct mesh_err *err);
/* The same for callers that check the type of each value that they use. NULL: text is no JSON. */
json_t *gojson_tree(const char *text, size_t n, const struct go_field *type);
