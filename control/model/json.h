/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   JSON of the objects, driven by their schema tables (base/core/schema.h): a writer into a buffer, and a reader of
 *         jansson's tree.
 * Reads:  keys match exactly, otherwise without regard to case, as in Go; null leaves a field unchanged. Paths of
 *         unknown keys are collected, unless their value is empty. SCH_READONLY is skipped, SCH_INTERNAL does not exist
 *         here, SCH_SECRET is read and never written.
 * Errors: MESH_E_INVALID names the path and what was expected: "TaskTemplate.Resources.Limits.NanoCPUs: expected a
 *         number, got a string".
 * Thread: any; no state.
 */
#pragma once

#include <jansson.h>

#include "base/core/buf.h"
#include "base/core/schema.h"

/* ---- writing ---- */

/* Use: jw_open, jw_key, a value, ... jw_close; commas are added. Invalid UTF-8 is replaced. */
struct jw {
	struct buf b;
	bool comma;
};
void jw_open(struct jw *w, char bracket); /* '{' or '[' */
struct jw jw_begin(char bracket);         /* a new writer, with that open */
void jw_close(struct jw *w, char bracket);
void jw_key(struct jw *w, const char *key);
void jw_str(struct jw *w, const char *s); /* NULL as "" */
void jw_int(struct jw *w, int64_t v);
void jw_uint(struct jw *w, uint64_t v);
void jw_f64(struct jw *w, double v);
void jw_null(struct jw *w);
void jw_base64(struct jw *w, const void *p, size_t n);
void jw_raw(struct jw *w, const char *json);
void jw_strs(struct jw *w, const struct str_list *l);
/* Keys in byte order, as Go prints maps. */
void jw_map(struct jw *w, const struct str_map *m);

/* Key and value. */
void jw_kstr(struct jw *w, const char *key, const char *v);
void jw_kint(struct jw *w, const char *key, int64_t v);
void jw_kbool(struct jw *w, const char *key, bool v);
void jw_ktime(struct jw *w, const char *key, int64_t ns);
void jw_kraw(struct jw *w, const char *key, const char *json);
void jw_kstrs(struct jw *w, const char *key, const struct str_list *l);
void jw_kstrs_or_null(struct jw *w, const char *key, const struct str_list *l); /* null if l is NULL or empty */
void jw_kmap(struct jw *w, const char *key, const struct str_map *m);
void jw_kopen(struct jw *w, const char *key, char bracket);
/* A set as Go writes it, {"a":{},"b":{}}; null if l is NULL or empty. */
void jw_kset(struct jw *w, const char *key, const struct str_list *l);

/* A whole object with its braces; and only its members from field index lo up to (not including) hi. */
void md_json_write(struct jw *w, const struct schema *s, const void *obj);
void md_json_members(struct jw *w, const struct schema *s, const void *obj, size_t lo, size_t hi);
/* Index of a field by its JSON name; s->n when there is none. */
size_t md_json_field(const struct schema *s, const char *name);

/* ---- reading ---- */

/* One document: no duplicate keys, nothing after it. MESH_E_INVALID with line and column. Caller json_decrefs. */
[[nodiscard]] int md_json_parse(const void *p, size_t n, json_t **out, struct mesh_err *err);
/* Borrows the string at key; "" if there is none. */
const char *md_json_text(const json_t *o, const char *key);
/*
 * Fields of obj that j lacks stay. On error obj holds what was read and must still be cleared. at: path to start from, may be "".
 * unknown (may be NULL) collects the paths of non-empty members that s does not know.
 */
[[nodiscard]] int md_json_read(const struct schema *s, void *obj, const json_t *j, const char *at,
                               struct str_list *unknown, struct mesh_err *err);
/* md_json_parse, then md_json_read. */
[[nodiscard]] int md_json_decode(const struct schema *s, void *obj, const void *p, size_t n, struct str_list *unknown,
                                 struct mesh_err *err);
