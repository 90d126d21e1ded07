/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/compose/hidden.h"

#include <ctype.h>
#include <string.h>

#include "base/core/buf.h"
#include "base/core/mem.h"

#define YAML_SPACE " \t\r\n"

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
static void unmark_values(const struct cv *v, uint32_t *ends)
{
	if (v->kind < CV_LIST)
		ends[v->begin] = 0;
	CV_EACH(v, it)
		unmark_values(it->v, ends);
}

/* Sets ends[begin] to the end of each value that is to be hidden. Returns false if no secret has such a content. */
static bool mark_contents(const struct cv *root, uint32_t *ends)
{
	const struct cv *secrets = cv_get(root, "secrets");
	bool any = false;

	CV_EACH(secrets, it) {
		const struct cv *content = cv_get(it->v, "content");
		if (!*cv_text(content) || is_one_variable(content->s))
			continue;
		ends[content->begin] = content->end;
		any = true;
	}

	CV_EACH(root, it)
		if (it->v != secrets && !starts_with(it->key, "x-"))
			unmark_values(it->v, ends);
	return any;
}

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

	const char *breaks = end;
	while (breaks > value && strchr(YAML_SPACE, breaks[-1]))
		breaks--;

	buf_put(out, begin, (size_t)(value - begin));
	buf_puts(out, "\"" HIDDEN_CONTENT "\"");
	buf_put(out, breaks, (size_t)(end - breaks));
}

char *hidden_text(const char *text, const struct cv *root)
{
	if (!cv_get(root, "secrets"))
		return nullptr;

	CLEAN_FREE uint32_t *ends = xcalloc(strlen(text) + 1, sizeof(*ends));
	if (!mark_contents(root, ends))
		return nullptr;

	struct buf out = { 0 };
	for (uint32_t at = 0; *text;) {
		uint32_t n = ends[at] > at ? ends[at] - at : 1;
		const char *next = skip_characters(text, n);
		if (ends[at])
			put_hidden(&out, text, next);
		else
			buf_put(&out, text, (size_t)(next - text));
		text = next;
		at += n;
	}
	return buf_take_str(&out);
}
