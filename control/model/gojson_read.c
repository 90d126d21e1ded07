/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * jansson keeps one value of a key that an object has twice. So it checks the whole text first; then this file walks
 * the structs, maps and lists of the tables, and lets jansson read the keys and values in them.
 */
#include "control/model/gojson_read.h"

#include <ctype.h>
#include <limits.h>
#include <string.h>

#include "base/core/mem.h"

struct reader {
	const char *at, *end; /* the rest of the text, which is valid JSON */
	int rc;
	struct mesh_err *err;
};

static char peek(struct reader *r)
{
	while (r->at < r->end && isspace((unsigned char)*r->at))
		r->at++;
	return r->at < r->end ? *r->at : '\0';
}

static bool skip(struct reader *r, char c)
{
	bool is = peek(r) == c;
	r->at += is;
	return is;
}

static json_t *read_any(struct reader *r)
{
	json_error_t e;
	json_t *v = json_loadb(r->at, (size_t)(r->end - r->at), JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK, &e);
	if (!v)
		abort(); /* out of memory */
	r->at += e.position;
	return v;
}

/* Unicode folds two other letters to ASCII: the Kelvin sign and the long s. */
static bool names(const char *key, const char *name)
{
	for (; *name; name++) {
		int c = tolower((unsigned char)*name);
		if (c == 'k' && !strncmp(key, "\xe2\x84\xaa", 3))
			key += 3;
		else if (c == 's' && !strncmp(key, "\xc5\xbf", 2))
			key += 2;
		else if (tolower((unsigned char)*key++) != c)
			return false;
	}
	return !*key;
}

static const struct go_field *find_field(const struct go_field *fields, const char *key)
{
	for (; fields->name; fields++)
		if (names(key, fields->name))
			return fields;
	return NULL;
}

static json_t *read_value(struct reader *r, const struct go_field *f, const char *name, json_t *before);

static json_t *read_object(struct reader *r, const struct go_field *f, const char *name, json_t *before)
{
	json_t *o = json_is_object(before) ? json_incref(before) : json_object();
	while (!skip(r, '}')) {
		(void)skip(r, ',');
		JSON_CLEAN key = read_any(r);
		(void)skip(r, ':');
		const struct go_field *field = f->type == GO_STRUCT ? find_field(f->sub, json_string_value(key)) : NULL;
		const char *as = field ? field->name : json_string_value(key);
		json_object_set_new(o, as,
		                    field ? read_value(r, field, as, json_object_get(o, as))
		                          : read_value(r, f->type == GO_MAP ? f->sub : NULL, name, NULL));
	}
	return o;
}

static json_t *read_list(struct reader *r, const struct go_field *item, const char *name)
{
	json_t *list = json_array();
	while (!skip(r, ']')) {
		(void)skip(r, ',');
		json_array_append_new(list, read_value(r, item, name, NULL));
	}
	return list;
}

/* Languages with one type for lists and maps write an empty one as either. */
static bool fits(enum go_type type, const json_t *v)
{
	bool empty = (json_is_array(v) && !json_array_size(v)) || (json_is_object(v) && !json_object_size(v));
	return type == GO_ANY || (type == GO_STRING && json_is_string(v)) || (type == GO_INT && json_is_integer(v)) ||
	       (type == GO_BOOL && json_is_boolean(v)) || (type >= GO_WORDS && empty);
}

/* f NULL: any type. before: the field's value so far, borrowed; may be NULL. */
static json_t *read_value(struct reader *r, const struct go_field *f, const char *name, json_t *before)
{
	static const struct go_field string = { .type = GO_STRING };
	static const char *const expected[] = {
		[GO_STRING] = "a string",  [GO_INT] = "a whole number", [GO_BOOL] = "a boolean", [GO_WORDS] = "a list",
		[GO_STRUCT] = "an object", [GO_LIST] = "a list",        [GO_MAP] = "an object",
	};
	enum go_type type = f ? f->type : GO_ANY;
	if ((type == GO_STRUCT || type == GO_MAP) && skip(r, '{'))
		return read_object(r, f, name, before);
	if ((type == GO_LIST || type == GO_WORDS) && skip(r, '['))
		return read_list(r, type == GO_LIST ? f->sub : &string, name);
	JSON_CLEAN v = read_any(r);
	if (type == GO_WORDS && json_is_string(v))
		return json_string_length(v) ? json_pack("[O]", v) : json_array();
	if (!json_is_null(v) && !fits(type, v) && !r->rc)
		r->rc = mesh_fail(r->err, MESH_E_INVALID, "%s: expected %s", name, expected[type]);
	bool stays = type == GO_STRUCT || (json_is_null(v) && type < GO_WORDS && !json_is_array(before));
	return json_incref(before && stays ? before : v);
}

int gojson_read(const char *text, size_t n, const struct go_field *type, json_t **out, struct mesh_err *err)
{
	json_error_t e;
	*out = NULL;
	if (!text || n > INT_MAX) /* jansson counts positions in an int */
		return mesh_fail(err, MESH_E_INVALID, "no JSON");
	json_t *whole = json_loadb(text, n, JSON_DECODE_ANY, &e);
	if (!whole)
		return mesh_fail(err, MESH_E_INVALID, "line %d: %s", e.line, e.text);
	json_decref(whole);
	/* jansson passes over a NUL after a number or a word, and its positions are wrong then. */
	if (memchr(text, 0, n))
		return mesh_fail(err, MESH_E_INVALID, "it has a NUL byte");
	struct reader r = { text, text + n, 0, err };
	*out = read_value(&r, type, "the document", NULL);
	return r.rc;
}

json_t *gojson_tree(const char *text, size_t n, const struct go_field *type)
{
	json_t *tree;
	(void)gojson_read(text, n, type, &tree, NULL); /* the caller checks the types */
	return tree;
}
