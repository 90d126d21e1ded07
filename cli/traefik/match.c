/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/traefik/match.h"

#include "base/core/buf.h"
#include "base/core/mem.h"
#include "cli/traefik/words.h"

#define REGEX_SIGNS "\\.+*?()|[]{}^$"
#define NAME_SIGNS WORDS_ALPHANUMERIC "-_."

/* variable: what {name} of Traefik 2 matches, which may also be {name:REGEX}; NULL: braces are text. */
static const char *regex_of(struct arena *a, const char *text, const char *variable, bool whole)
{
	CLEAN_BUF struct buf b = { 0 };
	for (const char *p = text; *p; p++) {
		const char *end = p, *colon = p + (*p == '{' ? strcspn(p, ":}") : 0);
		for (int depth = variable && *p == '{'; depth && *++end;)
			depth += (*end == '{') - (*end == '}');
		if (end == p || !*end)
			buf_printf(&b, "%s%c", strchr(REGEX_SIGNS, *p) ? "\\" : "", *p);
		else if (*colon == ':')
			buf_printf(&b, "(?:%.*s)", (int)(end - colon - 1), colon + 1);
		else
			buf_puts(&b, variable);
		p = *end ? end : p;
	}
	return arena_printf(a, "^%s%s", buf_str(&b), whole ? "$" : "");
}

static void put_rule(struct arena *a, struct traefik_match *m, const char *key, const char *value)
{
	if (cv_get(m->labels, key))
		m->fault = arena_printf(a, "its rule would need %s twice", key);
	words_set(a, m->labels, key, value);
}

static void match_names(struct arena *a, struct traefik_match *m, const struct cv *args)
{
	CV_EACH(args, it) {
		char *name = words_lower(a, it->v->s);
		size_t n = strlen(name), skip = starts_with(name, "*.") ? 2 : 0;
		if (n && name[n - 1] == '.')
			name[--n] = '\0';
		bool valid =
			n > skip && skip + strspn(name + skip, NAME_SIGNS) == n && *name != '.' && !strstr(name, "..");
		if (!valid || strspn(name, "0123456789.") == n)
			m->fault = arena_printf(a, "'%s' is no name", name);
		cv_add(a, m->hosts, cv_str(a, streq(name, "*") || strstr(name, "{{") ? "" : name, NULL));
	}
}

static bool has_alternatives(const char *regex)
{
	int depth = 0;
	for (const char *p = regex; *p; p += *p == '\\' && p[1] ? 2 : 1) {
		depth += (*p == '(') - (*p == ')');
		if (*p == '|' && depth <= 0)
			return true;
	}
	return false;
}

/* The wildcard or name for the plain text at the end of a regular expression; "": there is none. */
static const char *host_of_regex(struct arena *a, const char *regex)
{
	CLEAN_BUF struct buf tail = { 0 };
	bool plain = *regex == '^';
	for (const char *p = regex + plain; *p && !streq(p, "$"); p++) {
		bool escaped = *p == '\\' && p[1];
		p += escaped;
		if (strchr(escaped ? ".-" : NAME_SIGNS, *p)) {
			buf_put_u8(&tail, (uint8_t)*p);
			continue;
		}
		buf_clear(&tail);
		plain = false;
	}
	const char *text = words_lower(a, buf_str(&tail)), *dot = strchr(text, '.');
	if (has_alternatives(regex) || !dot || (!plain && !strchr(dot + 1, '.')))
		return "";
	return plain ? text : arena_printf(a, "*%s", dot);
}

/* Traefik 2 has a name with variables where Traefik 3 has a regular expression. */
static void match_host_regex(struct arena *a, struct traefik_match *m, const struct cv *args)
{
	struct cv *all = cv_new(a, CV_LIST, NULL);
	CV_EACH(args, it) {
		const char *text = it->v->s, *brace = text + strspn(text, NAME_SIGNS);
		const char *regex =
			!*brace || (*brace == '{' && brace[1] > '9') ? regex_of(a, text, "[^.]+", true) : text;
		const char *host = host_of_regex(a, regex);
		if (!*host)
			m->fault = "its HostRegexp ends with no domain, and a route needs a name or a wildcard";
		cv_add(a, m->hosts, cv_str(a, host, NULL));
		cv_add(a, all, cv_str(a, regex, NULL));
	}
	put_rule(a, m, "match.host", arena_printf(a, "(?i)%s", words_join(a, all, "|")));
}

static void match_paths(struct arena *a, struct traefik_match *m, const struct traefik_matcher *by)
{
	struct cv *all = cv_new(a, CV_LIST, NULL), *prefixes = cv_new(a, CV_LIST, NULL);
	bool is_regex = streq(by->name, "pathregexp");
	CV_EACH(by->args, it) {
		const char *text = it->v->s;
		if (!is_regex && (*text != '/' || strchr(text, '%')))
			m->fault = arena_printf(a, "its path '%s' is encoded, or does not begin with /", text);
		cv_add(a, all, cv_str(a, is_regex ? text : regex_of(a, text, "[^/]+", streq(by->name, "path")), NULL));
		cv_add(a, prefixes, cv_str(a, is_regex ? "" : arena_str(a, text, strcspn(text, "{%")), NULL));
	}
	const char *regex = words_join(a, all, "|"), *other = cv_at(m->labels, "match.not.path");
	if (by->negated) {
		words_set(a, m->labels, "match.not.path", *other ? arena_printf(a, "(?:%s)|%s", other, regex) : regex);
	} else if (!streq(regex, "^/")) {
		put_rule(a, m, "match.path", regex);
		m->prefixes = prefixes;
	}
}

/* Header and Query have a name and a value. Traefik 2 writes Query(`a=b`, `c=d`). */
static void match_values(struct arena *a, struct traefik_match *m, const struct traefik_matcher *by)
{
	bool query = starts_with(by->name, "query"), is_regex = strstr(by->name, "regexp");
	CV_EACH(by->args, it) {
		const char *name = it->v->s, *equals = query && !is_regex ? strchr(name, '=') : NULL;
		const char *value = equals ? equals + 1 : it + 1 < it_end ? (++it)->v->s : "";
		bool any = !*value && (equals || is_regex || streq(by->name, "headers"));
		name = equals ? arena_str(a, name, (size_t)(equals - name)) : query ? name : words_lower(a, name);
		put_rule(a, m, arena_printf(a, "match.%s.%s", query ? "query" : "header", name),
		         any        ? "^"
		         : is_regex ? value
		                    : regex_of(a, value, equals ? ".*" : NULL, true));
	}
}

static const char *methods_of(struct arena *a, const struct cv *args)
{
	char *text = words_lower(a, words_join(a, args, ","));
	for (char *c = text; *c; c++)
		*c = *c >= 'a' && *c <= 'z' ? (char)(*c - 'a' + 'A') : *c;
	return text;
}

static void add_matcher(struct arena *a, struct traefik_match *m, const struct traefik_matcher *by)
{
	if (words_have("path pathprefix pathregexp", by->name))
		match_paths(a, m, by);
	else if (by->negated)
		m->fault = arena_printf(a, "its rule has !%s(), and only paths can be excluded", by->name);
	else if (words_have("host hostheader hostsni", by->name) && !m->hosts->n)
		match_names(a, m, by->args);
	else if (streq(by->name, "hostregexp") && !m->hosts->n)
		match_host_regex(a, m, by->args);
	else if (words_have("header headers headerregexp headersregexp query queryregexp", by->name))
		match_values(a, m, by);
	else if (streq(by->name, "method"))
		put_rule(a, m, "match.method", methods_of(a, by->args));
	else if (streq(by->name, "clientip") && !m->clients)
		m->clients = words_join(a, by->args, ",");
	else
		m->fault = arena_printf(a, "%s() in its rule has no equivalent", by->name);
}

struct traefik_match *traefik_match_of(struct arena *a, const struct traefik_term *term)
{
	struct traefik_match *m = arena_alloc(a, sizeof(*m));
	*m = (struct traefik_match){ .hosts = cv_new(a, CV_LIST, NULL), .labels = cv_new(a, CV_MAP, NULL) };
	for (size_t i = 0; term && i < term->n; i++)
		add_matcher(a, m, term->v[i]);
	if (m->hosts->n)
		return m;
	cv_add(a, m->hosts, cv_str(a, "", NULL));
	m->fault = "its rule matches any name, and a route needs one: add Host()";
	return m;
}

bool traefik_paths_overlap(const struct traefik_match *x, const struct traefik_match *y)
{
	CV_EACH(x->prefixes, p)
		CV_EACH(y->prefixes, q)
			if (starts_with(p->v->s, q->v->s) || starts_with(q->v->s, p->v->s))
				return true;
	return !x->prefixes || !y->prefixes;
}

/* An expression such as (www\.)?shop\.example\.com has the wildcard *.example.com, and need not be anchored. */
static bool may_cover(const char *wide, const char *name)
{
	return !*wide || (*wide == '*' && strstr(name, wide + 1));
}

bool traefik_hosts_overlap(const char *x, const char *y)
{
	return streq(x, y) || may_cover(x, y) || may_cover(y, x);
}
