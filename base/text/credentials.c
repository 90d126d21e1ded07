/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/text/credentials.h"

#include <ctype.h>
#include <string.h>

#include "base/core/mem.h"
#include "base/text/text.h"

#define BLANK " \t\v\f"
#define VARIABLES_MAX 1000
#define COPIED_MAX (1u << 20) /* bytes that all $NAME of a file stand for */
#define NESTING_MAX 16
#define CLEAN_SECRET __attribute__((cleanup(buf_fini_secret)))

struct reader {
	enum credentials_syntax syntax;
	struct credentials *out;
	const char *p;
	unsigned line, warned_line;
	size_t copied;  /* bytes that variables have stood for */
	size_t unknown; /* bytes of the current value that are names of unknown variables */
};

/* A line gets only its first warning. */
static void warn_of(struct reader *r, const char *what)
{
	if (r->warned_line != r->line && r->out->warnings.n < VARIABLES_MAX)
		strs_addf(&r->out->warnings, "line %u: %s", r->line, what);
	r->warned_line = r->line;
}

/* ---- variables in a value; these functions return false if one cannot be filled in ---- */

static bool fill_in(struct reader *r, const char *p, const char *end, unsigned depth, struct buf *out);

static const char *end_of_name(const char *p, const char *end)
{
	if (isdigit((unsigned char)*p))
		return p;
	while (p < end && (isalnum((unsigned char)*p) || *p == '_'))
		p++;
	return p;
}

/* p is at a $. Returns the end of $$, $NAME, ${...} or a single $, and NULL if a brace is not closed. */
static const char *end_of_reference(const char *p, const char *end)
{
	unsigned open = 0;

	if (p[1] == '$')
		return p + 2;
	if (p[1] != '{')
		return end_of_name(p + 1, end);

	for (; p < end; p++) {
		if (p[0] == '$' && p[1] == '{')
			open++;
		else if (*p == '}' && !--open)
			return p + 1;
	}
	return NULL;
}

static bool put_known(struct reader *r, const char *value, struct buf *out)
{
	buf_puts(out, value);
	r->copied += strlen(value);
	return r->copied <= COPIED_MAX;
}

/* The text from p to end is $NAME, ${NAME}, or a form such as ${NAME:-default}. */
static bool put_reference(struct reader *r, const char *p, const char *end, unsigned depth, struct buf *out)
{
	bool braced = p[1] == '{';
	const char *first = p + 1 + braced, *last = end - braced, *sign = end_of_name(first, last);
	CLEAN_FREE char *name = xstrndup(first, (size_t)(sign - first));
	const char *value = smap_get(&r->out->variables, name);

	if (!*name)
		return false;
	if (sign == last && !value && r->syntax != CREDENTIALS_ENV_CUT) {
		buf_put(out, p, (size_t)(end - p));
		r->unknown += (size_t)(end - p);
		return true;
	}

	warn_of(r, "a $ is read as a variable; single quotes around the value would keep it");
	if (sign == last)
		return put_known(r, value ?: "", out);

	bool is_set = value && (*value || *sign != ':');
	if (*sign == ':')
		sign++;
	if (*sign == '+')
		return !is_set || fill_in(r, sign + 1, last, depth + 1, out);
	if (*sign == '-' && !is_set)
		return fill_in(r, sign + 1, last, depth + 1, out);
	return is_set && strchr("-?", *sign) && put_known(r, value, out);
}

static bool fill_in(struct reader *r, const char *p, const char *end, unsigned depth, struct buf *out)
{
	if (depth == NESTING_MAX)
		return false;

	while (p < end) {
		const char *next = *p == '$' ? end_of_reference(p, end) : p + 1;
		if (!next)
			return false;

		if (next == p + 1) {
			buf_put(out, p, 1);
		} else if (p[1] == '$') {
			warn_of(r, "$$ is read as one $; single quotes around the value would keep both");
			buf_put(out, p, 1);
		} else if (!put_reference(r, p, next, depth, out)) {
			return false;
		}
		p = next;
	}
	return true;
}

/* ---- values ---- */

static void warn_of_blanks(struct reader *r)
{
	warn_of(r, "blanks around the value are left out; single quotes would keep them");
}

static size_t without_last_blanks(const char *p, size_t n)
{
	while (n && strchr(BLANK, p[n - 1]))
		n--;
	return n;
}

static void read_literal(struct reader *r, struct buf *out)
{
	size_t line = strcspn(r->p, "\n"), n = without_last_blanks(r->p, line);

	if (n >= 2 && strchr("'\"", *r->p) && r->p[n - 1] == *r->p) {
		buf_put(out, r->p + 1, n - 2);
	} else {
		buf_put(out, r->p, n);
		if (n < line)
			warn_of_blanks(r);
	}
	r->p += line;
}

static void read_unquoted(struct reader *r, struct buf *out)
{
	const char *first = r->p + strspn(r->p, BLANK);
	size_t line = strcspn(first, "\n");
	const char *comment = memmem(first, line, " #", 2);
	size_t n = without_last_blanks(first, comment ? (size_t)(comment - first) : line);

	if (comment)
		warn_of(r, "a # after a blank begins a comment; single quotes around the value would keep it");
	else if (first > r->p || n < line)
		warn_of_blanks(r);
	buf_put(out, first, n);
	r->p = first + line;
}

/* c follows a backslash. */
static void put_escape(struct reader *r, char quote, char c, struct buf *out)
{
	static const char letters[] = "abfnrtv\\", meanings[] = "\a\b\f\n\r\t\v\\";
	const char *letter = strchr(letters, c);

	if (c == quote) {
		buf_put(out, &c, 1);
	} else if (quote == '"' && letter) {
		buf_put(out, &meanings[letter - letters], 1);
	} else if (quote == '"' && c == '$') {
		buf_puts(out, "$$");
	} else {
		buf_printf(out, "\\%c", c);
		return;
	}
	warn_of(r, "a backslash is read as an escape; \\\\ between double quotes would keep it");
}

/* Returns false if the closing quote is missing. */
static bool read_in_quotes(struct reader *r, struct buf *out)
{
	r->p += strspn(r->p, BLANK);
	char quote = *r->p++;

	for (; *r->p != quote; r->p++) {
		if (!*r->p)
			return false;
		if (*r->p == '\\' && r->p[1])
			put_escape(r, quote, *++r->p, out);
		else
			buf_put(out, r->p, 1);
	}

	r->p++;
	size_t blanks = strspn(r->p, BLANK);
	char next = r->p[blanks];
	if (next && next != '\n' && !(blanks && next == '#'))
		warn_of(r,
		        "the value ends at its second quote; the other kind of quotes around it would keep the rest");
	return true;
}

static int read_as_env(struct reader *r, struct buf *out, struct mesh_err *err)
{
	CLEAN_SECRET struct buf text = { 0 };
	char quote = r->p[strspn(r->p, BLANK)];

	if (quote != '"' && quote != '\'')
		read_unquoted(r, &text);
	else if (!read_in_quotes(r, &text))
		return mesh_fail(err, MESH_E_INVALID, "line %u has no closing quote", r->line);

	const char *p = buf_str(&text);
	r->unknown = 0;
	if (quote == '\'')
		buf_puts(out, p);
	else if (!fill_in(r, p, p + text.len, 0, out))
		return mesh_fail(err, MESH_E_INVALID,
		                 "line %u has a variable that cannot be filled in; single quotes keep a $ as it is",
		                 r->line);

	/* PASSWORD=$PASSWORD must not give a password that everyone can guess. */
	if (r->unknown && r->unknown == out->len) {
		warn_of(r,
		        "the value is empty, because the file sets no such variable; single quotes would keep the $");
		buf_clear(out);
	}
	return 0;
}

/* ---- lines ---- */

static char *read_name(struct reader *r)
{
	const size_t word = strlen("export");

	if (!strncmp(r->p, "export", word) && strspn(r->p + word, BLANK))
		r->p += word + strspn(r->p + word, BLANK);

	const char *first = r->p;
	while (*r->p && (isalnum((unsigned char)*r->p) || *r->p & 0x80 || strchr("_.-[]", *r->p)))
		r->p++;
	return xstrndup(first, (size_t)(r->p - first));
}

static int read_assignment(struct reader *r, struct mesh_err *err)
{
	CLEAN_SECRET struct buf value = { 0 };
	CLEAN_FREE char *name = read_name(r);
	bool as_env = r->syntax != CREDENTIALS_LITERAL;

	if (as_env)
		r->p += strspn(r->p, BLANK);
	if (as_env && (!*r->p || *r->p == '\n')) {
		warn_of(r, "a word without = is left out; write NAME=VALUE on one line");
		return 0;
	}

	bool assigns = *r->p == '=' || (as_env && *r->p == ':');
	if (!*name || !assigns)
		return mesh_fail(err, MESH_E_INVALID, "line %u must be NAME=VALUE", r->line);
	if (r->out->variables.n == VARIABLES_MAX)
		return mesh_fail(err, MESH_E_INVALID, "line %u: more than %d variables", r->line, VARIABLES_MAX);

	r->p++;
	if (!as_env)
		read_literal(r, &value);
	else if (read_as_env(r, &value, err))
		return MESH_E_INVALID;

	if (smap_get(&r->out->variables, name))
		warn_of(r, "it replaces an earlier value of that name; remove one of them");
	smap_set(&r->out->variables, name, buf_str(&value));
	return 0;
}

int credentials_parse(const void *text, size_t n, enum credentials_syntax syntax, struct credentials *out,
                      struct mesh_err *err)
{
	CLEAN_SECRET struct buf plain = { 0 };

	buf_reserve(&plain, n + 1); /* a buffer that grows would leave a copy behind */
	buf_put(&plain, text, n);
	if (text_plain_bytes(&plain, "", NULL))
		return mesh_fail(err, MESH_E_INVALID, "it is no text: save it as UTF-8");

	struct reader r = { syntax, out, buf_str(&plain), .line = 1 };
	while (*r.p) {
		const char *from = r.p;
		if (strchr(BLANK "\n", *r.p))
			r.p++;
		else if (*r.p == '#')
			r.p += strcspn(r.p, "\n");
		else if (read_assignment(&r, err))
			return MESH_E_INVALID;

		for (; from < r.p; from++)
			r.line += *from == '\n';
	}
	return 0;
}

void credentials_fini(struct credentials *c)
{
	LIST_EACH(&c->variables, struct str_pair, v)
		mesh_wipe(v->value, strlen(v->value));
	smap_clear(&c->variables);
	strs_clear(&c->warnings);
}
