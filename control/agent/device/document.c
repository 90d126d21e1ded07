/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/device/document.h"

#include <yaml.h>

#include "base/core/mem.h"

#define DEPTH_MAX 16

struct tree {
	json_t *root;
	json_t *open[DEPTH_MAX]; /* the lists and mappings that have begun, borrowed from root */
	size_t depth;
	json_t *key; /* of the next value of the innermost mapping */
};

static json_t *scalar_of(const yaml_event_t *e)
{
	const char *text = (const char *)e->data.scalar.value;
	bool null =
		e->data.scalar.style == YAML_PLAIN_SCALAR_STYLE && (!*text || streq(text, "~") || streq(text, "null"));
	return null ? json_null() : json_string(text);
}

/* Takes v. Returns what is wrong, or NULL. */
static const char *put(struct tree *t, json_t *v)
{
	json_t *in = t->depth ? t->open[t->depth - 1] : NULL;
	if (!v)
		return "a text is not UTF-8";
	if (!in) {
		t->root = v;
	} else if (json_is_array(in)) {
		json_array_append_new(in, v);
	} else if (t->key) {
		json_object_set_new(in, json_string_value(t->key), v);
		json_decref(TAKE(t->key));
	} else {
		t->key = v;
		return json_is_string(v) ? NULL : "a key is no text";
	}
	return NULL;
}

static const char *begin(struct tree *t, json_t *v)
{
	const char *fault = put(t, v);
	if (fault || t->depth == DEPTH_MAX)
		return fault ? fault : "it is nested too deeply";
	t->open[t->depth++] = v;
	return NULL;
}

static const char *take(struct tree *t, const yaml_event_t *e)
{
	switch (e->type) {
	case YAML_SCALAR_EVENT:
		return put(t, scalar_of(e));
	case YAML_SEQUENCE_START_EVENT:
		return begin(t, json_array());
	case YAML_MAPPING_START_EVENT:
		return begin(t, json_object());
	case YAML_SEQUENCE_END_EVENT:
	case YAML_MAPPING_END_EVENT:
		t->depth--;
		return NULL;
	case YAML_ALIAS_EVENT:
		return "aliases are not supported";
	case YAML_STREAM_END_EVENT:
		return "it is empty";
	default:
		return NULL;
	}
}

int document_parse(const void *p, size_t n, json_t **out, struct mesh_err *err)
{
	struct tree t = { 0 };
	const char *fault = NULL;
	size_t line = 0;
	yaml_parser_t parser;
	if (!yaml_parser_initialize(&parser))
		return mesh_fail(err, MESH_E_EXHAUSTED, "no memory");
	yaml_parser_set_input_string(&parser, p ? p : "", n);
	while (!fault && (!t.root || t.depth)) {
		yaml_event_t e;
		if (!yaml_parser_parse(&parser, &e)) {
			fault = parser.problem ? parser.problem : "it is no YAML";
			line = parser.problem_mark.line;
			break;
		}
		line = e.start_mark.line;
		fault = take(&t, &e);
		yaml_event_delete(&e);
	}
	int rc = fault ? mesh_fail(err, MESH_E_INVALID, "line %zu: %s", line + 1, fault) : 0;
	yaml_parser_delete(&parser);
	json_decref(t.key);
	if (rc)
		json_decref(t.root);
	*out = rc ? NULL : t.root;
	return rc;
}
