/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/config/config_file.h"

#include <string.h>

#include "base/core/mem.h"
#include "base/text/text.h"

#define NO_BREAK_SPACE "\xc2\xa0"
#define BYTE_ORDER_MARK "\xef\xbb\xbf" /* stands inside a file that was joined from several */

/* The length of the blank at s; 0 if there is none. */
static size_t blank(const char *s)
{
	if (*s == ' ' || *s == '\t')
		return 1;
	return !strncmp(s, NO_BREAK_SPACE, 2) ? 2 : !strncmp(s, BYTE_ORDER_MARK, 3) ? 3 : 0;
}

static char *skip_blanks(char *s)
{
	while (blank(s))
		s += blank(s);
	return s;
}

/* Cuts off the blanks at the end. comment: also a # behind a blank, and what follows it. */
static char *cut_end(char *s, bool comment)
{
	for (char *p = s; *p;) {
		char *next = skip_blanks(p);
		if (next > p && (!*next || (comment && *next == '#')))
			*p = 0;
		else
			p = next > p ? next : p + 1;
	}
	return s;
}

static bool is_quote(char c)
{
	return c == '"' || c == '\'';
}

/* U+2018 to U+201F, which word processors put in the place of quotes. */
static bool is_curly_quote(const char *s)
{
	return !strncmp(s, "\xe2\x80", 2) && (uint8_t)s[2] >= 0x98 && (uint8_t)s[2] <= 0x9f;
}

/* Removes the quote at open and its partner, if only a comment follows that. */
static bool unquote(char *open)
{
	char *close = strchr(open + 1, *open);
	const char *rest = close ? skip_blanks(close + 1) : NULL;

	if (!rest || (*rest && *rest != '#'))
		return false;
	*close = 0;
	memmove(open, open + 1, (size_t)(close - open));
	return true;
}

/* text: all that follows the "=" of a line. */
static int parse_value(char *text, const char **out, struct mesh_err *err)
{
	char *value = skip_blanks(text), *inner = value + strcspn(value, "=# \t");

	*out = value;
	if (is_curly_quote(value))
		return mesh_fail(err, MESH_E_USAGE, "%.200s: these quotes are typographic: use \" or none", value);
	if (!is_quote(*value)) {
		/* The value of KEY="a b" may have quotes of its own. Any other quote is a character: owner=o'brien. */
		if (*inner != '=' || !is_quote(inner[1]) || !unquote(inner + 1))
			*out = skip_blanks(cut_end(text, true));
		return 0;
	}
	if (!strchr(value + 1, *value))
		return mesh_fail(err, MESH_E_USAGE, "%.200s: the quote is not closed: add %c at its end", value,
		                 *value);
	if (!unquote(value))
		return mesh_fail(err, MESH_E_USAGE,
		                 "%.200s: only a # comment may follow the closing quote: quote the whole value", value);
	return 0;
}

static int parse_line(char *line, config_line_fn take, void *arg, struct mesh_err *err)
{
	line = skip_blanks(line);
	if (!*line || *line == '#')
		return 0;
	char *text = strchr(line, '=');
	if (!text)
		return mesh_fail(err, MESH_E_USAGE, "'%.200s': must be NAME = VALUE", cut_end(line, false));
	*text++ = 0;
	CLEAN_FREE char *verbatim = cut_end(xstrdup(skip_blanks(text)), false);
	struct config_line l = { .name = cut_end(line, false), .verbatim = verbatim };
	int rc = parse_value(text, &l.value, err);
	return rc ? rc : take(arg, &l, err);
}

int config_file_parse(struct buf *text, const char *path, config_line_fn take, void *arg, struct mesh_err *err)
{
	int rc = text_plain_bytes(text, path, err);
	char *rest = (char *)(uintptr_t)buf_str(text);

	for (unsigned number = 1; !rc && rest; number++) {
		rc = parse_line(strsep(&rest, "\n"), take, arg, err);
		if (rc)
			return mesh_wrap(err, rc, "%s, line %u", path, number);
	}
	return rc;
}
