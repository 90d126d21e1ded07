/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/image/ignore.h"

#include <ctype.h>

#include "base/core/mem.h"
#include "base/text/path.h"
#include "base/text/utf8.h"

/* Returns the character at *p as a number that sorts as its code point does, and steps over it. */
static uint32_t next_char(const char **p)
{
	size_t n = utf8_len(*p, strnlen(*p, 4)) ?: 1;
	uint32_t c = 0;

	while (n--)
		c = c << 8 | (unsigned char)*(*p)++;
	return c;
}

/* Reads one end of a range in [...]. False: there is none. */
static bool class_char(const char **p, uint32_t *c)
{
	if (**p == '-' || **p == ']')
		return false;
	*p += **p == '\\';
	if (!**p)
		return false;
	*c = next_char(p);
	return true;
}

/* p is at "[". Returns the place behind the "]", or NULL if the class is malformed. *has: c is in it. */
static const char *class_end(const char *p, uint32_t c, bool *has)
{
	bool negated = *++p == '^', found = false;
	uint32_t low, high;

	p += negated;
	do {
		if (!class_char(&p, &low))
			return NULL;
		high = low;
		if (*p == '-' && (p++, !class_char(&p, &high)))
			return NULL;
		found = found || (low <= c && c <= high);
	} while (*p != ']');
	*has = found != negated;
	return p + 1;
}

/* Compares c with the part of the pattern at p that stands for one character. Returns the next part; NULL: malformed. */
static const char *one_char(const char *p, uint32_t c, bool *same)
{
	if (*p == '[')
		return class_end(p, c, same);
	if (*p == '?') {
		*same = c != '/';
		return p + 1;
	}
	p += *p == '\\';
	if (!*p)
		return NULL;
	*same = next_char(&p) == c;
	return p;
}

static bool well_formed(const char *p)
{
	bool same;

	while (p && *p)
		p = one_char(p, 0, &same);
	return p != NULL;
}

/* In the steps below, at[i] says that the pattern so far matches the first i bytes of the path. */

/* Two stars stand for any directories, and for anything at the pattern's end or in a pattern such as "**.go". */
static const char *step_stars(const char *pattern, const char *p, const char *path, bool *at)
{
	bool two = p[1] == '*', slash = two && p[2] == '/', open = false;
	const char *rest = p + 1 + two + slash;
	bool anything = two && (!*rest || (p == pattern && !slash && !strpbrk(rest, "*?[]\\")));

	for (size_t i = 0; !i || path[i - 1]; i++) {
		bool after_slash = i && path[i - 1] == '/';
		open = at[i] || (open && (two || !after_slash));
		at[i] = at[i] || (open && (!two || anything || after_slash));
	}
	return rest;
}

static const char *step_char(const char *p, const char *path, bool *at)
{
	bool same;

	for (size_t i = strlen(path) + 1; i-- > 0;) {
		const char *behind = path + i;
		if (at[i] && *behind && one_char(p, next_char(&behind), &same) && same)
			at[behind - path] = true;
		at[i] = false;
	}
	return one_char(p, 0, &same);
}

/* Takes time in proportion to the product of the lengths, whatever the pattern is. */
static bool matches(const char *pattern, const char *path)
{
	size_t n = strlen(path);
	CLEAN_FREE bool *at = xcalloc(n + 1, sizeof(*at));

	at[0] = true;
	for (const char *p = pattern; *p;) {
		p = *p == '*' ? step_stars(pattern, p, path, at) : step_char(p, path, at);
		if (!memchr(at, 1, n + 1))
			return false;
	}
	for (size_t i = 1; i <= n; i++)
		if (at[i] && (i == n || path[i] == '/'))
			return true;
	return false;
}

bool ignore_matches(const struct str_list *patterns, const char *path)
{
	for (size_t i = patterns->n; i-- > 0;) {
		bool exception = *patterns->v[i] == '!';
		if (matches(patterns->v[i] + exception, path))
			return !exception;
	}
	return false;
}

bool ignore_excepts_below(const struct str_list *patterns, const char *dir)
{
	size_t n = strlen(dir);

	for (size_t i = 0; i < patterns->n; i++) {
		const char *p = patterns->v[i] + 1;
		size_t plain = strcspn(p, "*?[\\");
		if (*patterns->v[i] != '!')
			continue;
		if (plain > n ? !strncmp(p, dir, n) && p[n] == '/' : p[plain] && !strncmp(p, dir, plain))
			return true;
	}
	return false;
}

static char *trimmed(const char *text, size_t n)
{
	for (; n && isspace((unsigned char)*text); n--)
		text++;
	while (n && isspace((unsigned char)text[n - 1]))
		n--;
	return xstrndup(text, n);
}

/* False: the line is malformed. */
static bool add_line(const char *line, struct str_list *patterns)
{
	bool exception = *line == '!';
	CLEAN_FREE char *bare = trimmed(line + exception, strlen(line + exception)), *clean = path_clean(bare);
	const char *relative = clean + (clean[0] == '/' && clean[1]);
	/* The backslash keeps "./!a" from being read as an exception. */
	CLEAN_FREE char *pattern = xasprintf("%s%s", exception ? "!" : *relative == '!' ? "\\" : "", relative);

	if (!*bare || !well_formed(relative))
		return false;
	strs_add(patterns, pattern);
	return true;
}

int ignore_parse(const char *text, const char *name, struct str_list *patterns, struct mesh_err *err)
{
	for (unsigned number = 1; *text; number++) {
		size_t n = strcspn(text, "\n");
		CLEAN_FREE char *line = trimmed(text, n);
		if (*text != '#' && *line && !add_line(line, patterns))
			return mesh_fail(err, MESH_E_INVALID, "%.300s: line %u: \"%.200s\" is no pattern", name, number,
			                 line);
		text += n + (text[n] == '\n');
	}
	return 0;
}
