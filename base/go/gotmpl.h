/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   Go's text/template over JSON values, for --format, host names and configs: {{.A.B}}, {{if}} {{else}} {{end}},
 *         {{with}}, {{range}}, variables, pipes, comments, trimming, and Go's print, printf, println, len, index, eq ne
 *         lt le gt ge, and or not. The caller may add functions. An unknown function is an error. Pure.
 * Limits: depth, size of the tree and size of the output.
 * Errors: MESH_E_INVALID, in Go's words: "template parsing error: " or "template: : executing".
 */
#pragma once

#include <stddef.h>

#include "base/core/buf.h"
#include "base/core/err.h"
#include "base/go/gojson.h"

struct gotmpl_function {
	const char *name;
	size_t min, max; /* number of arguments */
	bool soft;       /* an absent field as argument counts as empty instead of being an error */
};
struct gotmpl_functions {
	const struct gotmpl_function *list;
	size_t n;
	/*
	 * Gets a number of arguments between min and max; absent ones are NULL. Returns a new reference, or NULL with
	 * *err set.
	 */
	json_t *(*call)(void *arg, const char *name, json_t **v, size_t n, struct mesh_err *err);
	void *arg;
};
/*
 * Appends the result to out. strict: an absent field is an error, else it gives "<no value>". more may be NULL; its
 * functions are looked up before Go's own.
 */
[[nodiscard]] int gotmpl_run(const char *text, const json_t *value, bool strict, const struct gotmpl_functions *more,
                             struct buf *out, struct mesh_err *err);
/* Checks the syntax only, not the fields that it names. */
[[nodiscard]] int gotmpl_check(const char *text, struct mesh_err *err);

/* ---- for the caller's functions ---- */
bool gotmpl_truth(const json_t *v);
/* Writes a value as {{.}} does. */
void gotmpl_print(struct buf *out, const json_t *v, int depth);
char *gotmpl_text(const json_t *v);
/* Makes a string of b's bytes, whatever they are; b is empty afterwards. */
json_t *gotmpl_take(struct buf *b);
