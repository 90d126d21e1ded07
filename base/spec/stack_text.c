/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/spec/stack_text.h"

#include <ctype.h>
#include <string.h>
#include <yaml.h>

#include "base/core/map.h"
#include "base/core/mem.h"

#define YAML_SPACE " \t\r\n"

/* meshctl reads no file that reaches these limits (cli/compose/value.h). Keys count here too. */
constexpr size_t DEPTH_MAX = 80;
constexpr size_t NODES_MAX = 250000;

bool stack_text_plain_indent(struct buf *text)
{
	size_t n = 0;
	bool leading = true, any = false;

	for (size_t i = 0; i < text->len; i++) {
		const uint8_t *p = text->data + i;
		bool hard = leading && i + 1 < text->len && p[0] == 0xc2 && p[1] == 0xa0;
		leading = *p == '\n' || (leading && (*p == ' ' || hard));
		text->data[n++] = hard ? ' ' : *p;
		i += hard;
		any = any || hard;
	}
	text->len = n;
	return any;
}

/* ---- reading ---- */

/* Through aliases, a node may be in several of these places. */
enum place { AT_TOP = 1, AT_SECRETS = 2, AT_SECRET = 4, AT_CONTENT = 8, AT_OTHER = 16 };

struct node {
	yaml_event_type_t type;
	char *text; /* Only a scalar has one. */
	bool is_null;
	uint32_t begin, end;           /* These count the characters of the file. */
	struct VEC(struct node *) all; /* The items of a mapping alternate between keys and values. */
	unsigned places;
};

struct document {
	struct VEC(struct node *) nodes; /* They are in the order of the text, so the first is the root. */
	struct map anchors;
	struct node *open[DEPTH_MAX];
	size_t depth;
};

static void document_fini(struct document *d)
{
	for (size_t i = 0; i < d->nodes.len; i++) {
		free(d->nodes.data[i]->text);
		vec_fini(&d->nodes.data[i]->all);
		free(d->nodes.data[i]);
	}
	vec_fini(&d->nodes);
	map_fini(&d->anchors);
}

static struct node *add_node(struct document *d, const yaml_event_t *e, const yaml_char_t *anchor)
{
	struct node *n = XNEW(struct node);
	*n = (struct node){ .type = e->type,
		            .begin = (uint32_t)e->start_mark.index,
		            .end = (uint32_t)e->end_mark.index };
	vec_push(&d->nodes, n);
	if (anchor)
		map_put(&d->anchors, (const char *)anchor, n);
	if (d->depth)
		vec_push(&d->open[d->depth - 1]->all, n);
	return n;
}

static void add_scalar(struct document *d, const yaml_event_t *e)
{
	struct node *n = add_node(d, e, e->data.scalar.anchor);
	n->text = xstrdup((const char *)e->data.scalar.value);
	n->is_null =
		e->data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
		(streq(n->text, "~") || streq(n->text, "null") || streq(n->text, "Null") || streq(n->text, "NULL"));
}

static bool add_alias(struct document *d, const yaml_event_t *e)
{
	struct node *n = map_get(&d->anchors, (const char *)e->data.alias.anchor);
	if (!n || !d->depth)
		return false;

	vec_push(&d->open[d->depth - 1]->all, n);
	return true;
}

static bool open_node(struct document *d, const yaml_event_t *e, const yaml_char_t *anchor)
{
	if (d->depth == DEPTH_MAX)
		return false;

	struct node *n = add_node(d, e, anchor);
	d->open[d->depth++] = n;
	return true;
}

static bool close_node(struct document *d)
{
	if (!d->depth)
		return false;

	d->depth--;
	return true;
}

static bool take_event(struct document *d, const yaml_event_t *e)
{
	switch (e->type) {
	case YAML_SCALAR_EVENT:
		add_scalar(d, e);
		return true;
	case YAML_ALIAS_EVENT:
		return add_alias(d, e);
	case YAML_SEQUENCE_START_EVENT:
		return open_node(d, e, e->data.sequence_start.anchor);
	case YAML_MAPPING_START_EVENT:
		return open_node(d, e, e->data.mapping_start.anchor);
	case YAML_SEQUENCE_END_EVENT:
	case YAML_MAPPING_END_EVENT:
		return close_node(d);
	default:
		return e->type != YAML_STREAM_END_EVENT;
	}
}

/* Reads the first document. An alias is not copied, so the work grows only with the text. */
static bool read_document(struct document *d, const char *text)
{
	yaml_parser_t parser;
	if (!yaml_parser_initialize(&parser))
		abort(); /* Memory has run out. */
	yaml_parser_set_input_string(&parser, (const unsigned char *)text, strlen(text));

	bool is_valid = true;
	bool has_ended = false;
	yaml_event_t e;
	while (is_valid && !has_ended && d->nodes.len < NODES_MAX && yaml_parser_parse(&parser, &e)) {
		is_valid = take_event(d, &e);
		has_ended = e.type == YAML_DOCUMENT_END_EVENT;
		yaml_event_delete(&e);
	}
	yaml_parser_delete(&parser);
	return has_ended && d->nodes.len;
}

/* ---- finding the contents ---- */

/* Returns the place of a key's value in a mapping at this place, or 0 if that value is not used there. */
static unsigned place_below(unsigned place, const char *key)
{
	if (streq(key, "<<"))
		return place;
	if (place == AT_TOP && streq(key, "secrets"))
		return AT_SECRETS;
	if (place == AT_TOP && starts_with(key, "x-"))
		return 0;
	if (place == AT_SECRETS)
		return AT_SECRET;
	if (place == AT_SECRET)
		return streq(key, "content") ? AT_CONTENT : 0;
	return AT_OTHER;
}

struct visit {
	struct node *node;
	unsigned place;
};
struct visits VEC(struct visit);

static void reach(struct visits *todo, struct node *n, unsigned place)
{
	if (!place || (n->places & place))
		return;

	n->places |= place;
	vec_push(todo, ((struct visit){ n, place }));
}

static void mark_places(struct node *root)
{
	CLEAN_VEC struct visits todo = { 0 };
	reach(&todo, root, AT_TOP);

	while (todo.len) {
		struct visit v = todo.data[--todo.len];
		struct node **items = v.node->all.data;
		if (v.node->type == YAML_MAPPING_START_EVENT) {
			for (size_t i = 0; i + 1 < v.node->all.len; i += 2)
				reach(&todo, items[i + 1], place_below(v.place, items[i]->text ?: ""));
		} else {
			for (size_t i = 0; i < v.node->all.len; i++)
				reach(&todo, items[i], v.place);
		}
	}
}

/* Is the text $NAME or ${NAME}? */
static bool is_one_variable(const char *text)
{
	if (*text != '$')
		return false;

	bool has_braces = text[1] == '{';
	const char *p = text + (has_braces ? 2 : 1);
	if (!isalpha((unsigned char)*p) && *p != '_')
		return false;
	while (isalnum((unsigned char)*p) || *p == '_')
		p++;
	return streq(p, has_braces ? "}" : "");
}

/* An alias may give the same value to a service, whose spec needs it and shows it. */
static bool is_to_hide(const struct node *n)
{
	if (!(n->places & AT_CONTENT) || (n->places & AT_OTHER))
		return false;
	return n->text && *n->text && !n->is_null && !is_one_variable(n->text);
}

/* ---- writing ---- */

static const char *skip_characters(const char *p, uint32_t n)
{
	for (; n && *p; n--)
		for (p++; (*p & 0xc0) == 0x80;)
			p++;
	return p;
}

/* Keeps the anchor and the tag before the value, and the line breaks with which a block ends. */
static void put_hidden(struct buf *out, const char *begin, const char *end)
{
	const char *value = begin;
	while (value < end && (*value == '&' || *value == '!')) {
		value += strcspn(value, YAML_SPACE);
		value += strspn(value, YAML_SPACE);
	}
	if (value > end)
		value = end;

	const char *breaks = end;
	while (breaks > value && strchr(YAML_SPACE, breaks[-1]))
		breaks--;

	buf_put(out, begin, (size_t)(value - begin));
	buf_puts(out, "\"" HIDDEN_CONTENT "\"");
	buf_put(out, breaks, (size_t)(end - breaks));
}

char *stack_text_hide(const char *text)
{
	struct document d __attribute__((cleanup(document_fini))) = { 0 };
	if (!read_document(&d, text))
		return nullptr;
	mark_places(d.nodes.data[0]);

	struct buf out = { 0 };
	uint32_t at = 0;
	for (size_t i = 0; i < d.nodes.len; i++) {
		const struct node *n = d.nodes.data[i];
		if (!is_to_hide(n))
			continue;

		const char *begin = skip_characters(text, n->begin - at);
		buf_put(&out, text, (size_t)(begin - text));
		text = skip_characters(begin, n->end - n->begin);
		put_hidden(&out, begin, text);
		at = n->end;
	}
	if (!at)
		return nullptr;

	buf_puts(&out, text);
	return buf_take_str(&out);
}
