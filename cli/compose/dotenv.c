/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/compose/dotenv.h"

#include <ctype.h>
#include <string.h>

#include "base/core/mem.h"
#include "base/text/text.h"

#define MAX_FAULTS 20
#define BLANK " \t\v\f"

struct dotenv {
	struct arena *a;
	const struct compose_env *env;
	struct cv *map;
	struct cv at; /* the file and line of the current variable */
	const char *p;
	struct str_list warnings;
};

static const char *lookup(void *arg, const char *name)
{
	const struct dotenv *r = arg;
	const char *value = r->env->get(r->env->arg, name);
	const struct cv *own = value ? NULL : cv_get(r->map, name);

	return own ? own->s : value;
}

static void read_plain(struct dotenv *r, struct buf *out)
{
	size_t line = strcspn(r->p, "\n");
	const char *comment = memmem(r->p, line, " #", 2);
	size_t n = comment ? (size_t)(comment - r->p) : line;

	while (n && strchr(BLANK, r->p[n - 1]))
		n--;
	buf_put(out, r->p, n);
	r->p += line;
}

static void put_escaped(struct buf *out, char quote, char c)
{
	static const char letters[] = "abfnrtv\\", meanings[] = "\a\b\f\n\r\t\v\\";
	const char *letter = strchr(letters, c);

	if (c == quote)
		buf_put(out, &c, 1);
	else if (quote == '"' && letter)
		buf_put(out, &meanings[letter - letters], 1);
	else if (quote == '"' && c == '$')
		buf_puts(out, "$$");
	else
		buf_printf(out, "\\%c", c);
}

/* False: the closing quote is missing. */
static bool read_quoted(struct dotenv *r, struct buf *out)
{
	char quote = *r->p++;

	for (; *r->p != quote; r->p++) {
		if (!*r->p)
			return false;
		if (*r->p == '\\' && r->p[1])
			put_escaped(out, quote, *++r->p);
		else
			buf_put(out, r->p, 1);
	}
	r->p++;
	return true;
}

/* The text after the $ may be a part of a password, so the warning does not have it. */
static void warn_of_unset(struct dotenv *r, const char *name)
{
	if (r->warnings.n < MAX_FAULTS)
		strs_addf(&r->warnings,
		          "%.300s:%u: the value of %.100s loses a $ and the name after it, because no such variable is "
		          "set. To keep them, put the value between single quotes",
		          r->at.file, r->at.line, name);
}

static int read_value(struct dotenv *r, const char *name, struct mesh_err *err)
{
	const struct compose_env env = { lookup, r };
	struct str_list unset = { 0 };
	struct buf text = { 0 };
	char quote = *r->p;
	int rc = 0;

	if (quote != '"' && quote != '\'')
		read_plain(r, &text);
	else if (!read_quoted(r, &text))
		rc = cv_fail(&r->at, err, "the value of %.100s has no closing quote", name);
	const char *value = buf_str(&text), *need;
	if (!rc && quote != '\'' && interpolate_text(r->a, value, &env, &unset, &value, &need) < 0)
		rc = cv_fail(&r->at, err, "the value of %.100s: %s", name,
		             need ? need : "its variables cannot be filled in; single quotes keep a $ as it is");
	if (!rc)
		cv_set(r->a, r->map, name, cv_str(r->a, value, &r->at));
	if (!rc && unset.n)
		warn_of_unset(r, name);
	strs_clear(&unset);
	buf_fini(&text);
	return rc;
}

static int read_variable(struct dotenv *r, struct mesh_err *err)
{
	size_t n = 0;

	if (!strncmp(r->p, "export", 6) && strspn(r->p + 6, BLANK))
		r->p += 6 + strspn(r->p + 6, BLANK);
	while (r->p[n] && (isalnum((unsigned char)r->p[n]) || r->p[n] & 0x80 || strchr("_.-[]", r->p[n])))
		n++;
	CLEAN_FREE char *name = xstrndup(r->p, n);
	r->p += n + strspn(r->p + n, BLANK);
	if (r->map->n >= COMPOSE_MAX_KEYS)
		return cv_fail(&r->at, err, "more than %u variables", COMPOSE_MAX_KEYS);
	if (!*r->p || *r->p == '\n') {
		const char *inherited = cv_get(r->map, name) ? NULL : r->env->get(r->env->arg, name);
		if (inherited && utf8_ok(inherited))
			cv_set(r->a, r->map, name, cv_str(r->a, inherited, &r->at));
		return 0;
	}
	if (!n || (*r->p != '=' && *r->p != ':'))
		return cv_fail(&r->at, err, "the line must have the form NAME=value");
	r->p += 1 + strspn(r->p + 1, BLANK);
	return read_value(r, name, err);
}

int dotenv_parse(struct arena *a, struct buf *text, const char *file, const struct compose_env *env, struct cv *map,
                 struct str_list *warnings, struct mesh_err *err)
{
	int rc = text_plain(text, file, err);
	struct dotenv r = { a, env, map, { .file = arena_str(a, file, strlen(file)), .line = 1 }, buf_str(text) };
	unsigned faults = 0;

	if (rc < 0)
		return rc;
	while (*r.p && faults < MAX_FAULTS) {
		const char *from = r.p;
		if (strchr(BLANK "\n", *r.p)) {
			r.p++;
		} else if (*r.p == '#') {
			r.p += strcspn(r.p, "\n");
		} else if (read_variable(&r, faults ? NULL : err) < 0) {
			faults++;
			r.p += strcspn(r.p, "\n");
		}
		for (; from < r.p; from++)
			r.at.line += *from == '\n';
	}

	for (size_t i = 0; warnings && !faults && i < r.warnings.n; i++)
		strs_add_once(warnings, r.warnings.v[i]);
	strs_clear(&r.warnings);
	return faults ? MESH_E_INVALID : 0;
}

void dotenv_format(struct buf *out, const char *name, const char *value)
{
	buf_printf(out, "%s=\"", name);
	for (; *value; value++) {
		if (strchr("\"\\$\r", *value))
			buf_puts(out, "\\");
		buf_put(out, *value == '\r' ? "r" : value, 1);
	}
	buf_puts(out, "\"\n");
}
