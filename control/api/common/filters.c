/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/common/filters.h"

#include <ctype.h>
#include <fnmatch.h>
#include <regex.h>
#include <stdio.h>

#include "base/os/clock.h"
#include "base/core/mem.h"

#define VALUES_MAX 4096
#define PATTERN_MAX 256

/* ---- values ----------------------------------------------------------------------------------- */

static int bad_value(const struct filter *f, const char *value, const char *why, struct mesh_err *err)
{
	return mesh_fail(err, MESH_E_INVALID, "invalid filter '%s=%.64s'%s%s", f->def->key, value, why ? ": " : "",
	                 why ? why : "");
}

/*
 * Go's and POSIX's regular expressions agree except for these, which are refused: \d and the like, (?flags), and
 * counts. Counts could also take any amount of memory.
 */
static const char *pattern_refused(const char *s)
{
	if (strlen(s) > PATTERN_MAX)
		return "the pattern is too long";
	for (; *s; s++) {
		if (*s == '\\' && !ispunct((unsigned char)*++s))
			return "a \\ in a pattern stands before punctuation only";
		if (*s == '{')
			return "counts in braces are not supported in a pattern";
		if (*s == '(' && s[1] == '?')
			return "(?...) is not supported in a pattern";
	}
	return NULL;
}

static int compile(struct filter *f, struct mesh_err *err)
{
	regex_t *all = xcalloc(f->values.n + 1, sizeof(*all));
	f->patterns = all;
	for (size_t i = 0; i < f->values.n; i++) {
		const char *v = f->values.v[i], *why = pattern_refused(v);
		char text[128];
		int rc = why ? 0 : regcomp(&all[i], *v ? v : "^", REG_EXTENDED | REG_NOSUB);
		if (rc)
			(void)regerror(rc, &all[i], text, sizeof(text));
		if (!why && !rc)
			continue;
		while (i-- > 0)
			regfree(&all[i]);
		free(all);
		f->patterns = NULL;
		return bad_value(f, v, why ? why : text, err);
	}
	return 0;
}

static int bool_of(const char *s)
{
	if (strcasecmp(s, "true") == 0 || streq(s, "1"))
		return 1;
	return strcasecmp(s, "false") == 0 || streq(s, "0") ? 0 : -1;
}

/* "80", "80/udp", "8000-8010/tcp" */
static bool parse_ports(const char *s, unsigned *from, unsigned *to, char proto[8])
{
	char tail;
	strcpy(proto, "tcp");
	int n = sscanf(s, "%5u-%5u/%7[a-z]%c", from, to, proto, &tail);
	if (n < 2) {
		n = sscanf(s, "%5u/%7[a-z]%c", from, proto, &tail) + 1;
		*to = *from;
	}
	const char *slash = strchr(s, '/');
	size_t digits = strspn(s, "0123456789-");
	return n >= 2 && n <= 3 && digits == (slash ? (size_t)(slash - s) : strlen(s)) && (n == 3) == !!slash &&
	       *from <= *to && *to <= 65535 && isdigit((unsigned char)*s);
}

static int until(struct filter *f, const char *v, int64_t now, struct mesh_err *err)
{
	int64_t ago;
	if (duration_parse(v, &ago, NULL) == 0) {
		f->at = now - ago;
		return 0;
	}
	if (clock_parse(v, &f->at) == 0)
		return 0;
	/* A date, or a time without a zone: taken as UTC. */
	CLEAN_FREE char *day = xasprintf("%.40s%s", v, strchr(v, 'T') ? "Z" : "T00:00:00Z");
	return clock_parse(day, &f->at) == 0
	               ? 0
	               : bad_value(f, v, "expected a time (2024-01-31T12:00:00Z) or how long ago (24h)", err);
}

static int check_value(const struct filter *f, const char *v, struct mesh_err *err)
{
	const struct filter_def *d = f->def;
	unsigned from, to;
	char proto[8], *end;
	if (d->words) {
		CLEAN_FREE char *word = xasprintf(" %.64s ", v);
		if (!*v || strchr(v, ' ') || !strstr(d->words, word))
			return bad_value(f, v, NULL, err);
	}
	if ((d->how == FILTER_BOOL || d->how == FILTER_ASKED) && bool_of(v) < 0)
		return bad_value(f, v, "expected true or false", err);
	if (d->how == FILTER_PORTS && !parse_ports(v, &from, &to, proto))
		return bad_value(f, v, "expected PORT[-PORT][/PROTOCOL]", err);
	if (d->how == FILTER_GLOB && strlen(v) > PATTERN_MAX)
		return bad_value(f, v, "the pattern is too long", err);
	if (d->how == FILTER_NUMBER && (strtoll(v, &end, 10), end == v || *end))
		return bad_value(f, v, "expected a number", err);
	return 0;
}

static int check_values(struct filter *f, int64_t now, struct mesh_err *err)
{
	enum filter_how how = f->def->how;
	bool single = how == FILTER_BOOL || how == FILTER_ASKED || how == FILTER_BEFORE || how == FILTER_SINCE;
	if (single && f->values.n > 1)
		return mesh_fail(err, MESH_E_INVALID, "invalid filter '%s': more than one value", f->def->key);
	for (size_t i = 0; i < f->values.n; i++) {
		int rc = check_value(f, f->values.v[i], err);
		if (rc)
			return rc;
	}
	for (size_t i = 0; how == FILTER_UNTIL && i < f->values.n; i++) { /* the earliest counts */
		int64_t before = i ? f->at : INT64_MAX;
		int rc = until(f, f->values.v[i], now, err);
		if (rc)
			return rc;
		f->at = before < f->at ? before : f->at;
	}
	return how == FILTER_PATTERN || how == FILTER_PATTERNS ? compile(f, err) : 0;
}

/* ---- reading ---------------------------------------------------------------------------------- */

static int take_values(const char *key, const json_t *j, struct filter *f, struct mesh_err *err)
{
	const char *value;
	json_t *item;
	if (json_is_object(j) && json_object_size(j) <= VALUES_MAX) {
		json_object_foreach((json_t *)j, value, item) {
			if (!json_is_boolean(item))
				return mesh_fail(err, MESH_E_INVALID, "invalid filter '%.64s': expected {value: true}",
				                 key);
			if (json_is_true(item))
				strs_add(&f->values, value);
		}
		return 0;
	}
	if (json_is_array(j) && json_array_size(j) <= VALUES_MAX) {
		for (size_t i = 0; i < json_array_size(j); i++) {
			item = json_array_get(j, i);
			if (json_is_boolean(item))
				strs_add(&f->values, json_is_true(item) ? "true" : "false");
			else if (json_is_string(item))
				strs_add(&f->values, json_string_value(item));
			else
				return mesh_fail(err, MESH_E_INVALID, "invalid filter '%.64s': expected strings", key);
		}
		return 0;
	}
	return mesh_fail(err, MESH_E_INVALID, "invalid filter '%.64s': expected a list of at most %d values", key,
	                 VALUES_MAX);
}

int filters_parse(const char *text, const struct filter_def *defs, int64_t now_ns, struct filters *out,
                  struct mesh_err *err)
{
	struct mesh_err e = { 0 };
	json_t *j;
	if (!text || !*text)
		return 0;
	if (md_json_parse(text, strlen(text), &j, &e))
		return mesh_fail(err, MESH_E_INVALID, "invalid filters: %s", e.msg);
	int rc = 0;
	const char *key;
	json_t *item;
	if (!json_is_object(j))
		rc = mesh_fail(err, MESH_E_INVALID, "invalid filters: expected an object");
	json_object_foreach(j, key, item) {
		const struct filter_def *d = defs;
		while (d->key && strcmp(d->key, key) != 0)
			d++;
		if (!d->key) {
			rc = mesh_fail(err, MESH_E_INVALID, "invalid filter '%.64s'", key);
			break;
		}
		struct filter *f = LIST_ADD(&out->all);
		f->def = d;
		rc = take_values(key, item, f, err);
		if (!rc)
			rc = check_values(f, now_ns, err);
		if (rc)
			break;
	}
	json_decref(j);
	return rc;
}

void filters_clear(struct filters *f)
{
	for (size_t i = 0; i < f->all.n; i++) {
		struct filter *x = &f->all.v[i];
		for (size_t k = 0; x->patterns && k < x->values.n; k++)
			regfree((regex_t *)x->patterns + k);
		free(x->patterns);
		strs_clear(&x->values);
	}
	free(f->all.v);
	*f = (struct filters){ 0 };
}

int req_filters(struct req *r, const struct filter_def *defs, struct filters *out)
{
	struct mesh_err err = { 0 };
	int rc = filters_parse(req_query(r, "filters"), defs, clock_wall_ns(), out, &err);
	if (rc) {
		filters_clear(out);
		req_fail(r, rc, &err);
	}
	return rc;
}

static struct filter *find(const struct filters *f, const char *key)
{
	for (size_t i = 0; i < f->all.n; i++)
		if (strcmp(f->all.v[i].def->key, key) == 0 && f->all.v[i].values.n)
			return &f->all.v[i];
	return NULL;
}

struct str_list *filters_get(const struct filters *f, const char *key)
{
	struct filter *x = find(f, key);
	return x ? &x->values : NULL;
}

bool filters_bool(const struct filters *f, const char *key, bool def)
{
	const struct filter *x = find(f, key);
	return x ? bool_of(x->values.v[0]) > 0 : def;
}

int filters_refer(struct filters *f, const char *key,
                  int (*where)(void *arg, const char *value, int64_t *at, struct mesh_err *err), void *arg,
                  struct mesh_err *err)
{
	struct filter *x = find(f, key);
	int rc = x ? where(arg, x->values.v[0], &x->at, err) : 0;
	if (x)
		x->referred = !rc;
	return rc;
}

/* ---- matching --------------------------------------------------------------------------------- */

static bool has_label(const struct str_map *labels, const char *want)
{
	const char *eq = strchr(want, '=');
	size_t n = eq ? (size_t)(eq - want) : strlen(want);
	for (size_t i = 0; labels && i < labels->n; i++)
		if (strncmp(labels->v[i].key, want, n) == 0 && !labels->v[i].key[n])
			return !eq || streq(labels->v[i].value, eq + 1);
	return false;
}

static size_t labels_had(const struct filter *f, const struct str_map *labels)
{
	size_t n = 0;
	for (size_t i = 0; i < f->values.n; i++)
		n += has_label(labels, f->values.v[i]);
	return n;
}

/* Matches "busybox", "busy*", "busybox:1*" against the whole name, and against the name without tag or digest. */
static bool glob(const char *pattern, const char *s)
{
	const char *slash = strrchr(s, '/'), *end = strpbrk(slash ? slash : s, ":@");
	CLEAN_FREE char *bare = xstrndup(s, end ? (size_t)(end - s) : strlen(s));
	return fnmatch(pattern, s, FNM_PATHNAME) == 0 || fnmatch(pattern, bare, FNM_PATHNAME) == 0;
}

static bool port_in(const char *value, const char *port)
{
	unsigned from, to, p;
	char proto[8], mine[8];
	return parse_ports(value, &from, &to, proto) && sscanf(port, "%5u/%7[a-z]", &p, mine) == 2 && p >= from &&
	       p <= to && streq(proto, mine);
}

/* Does value i match the text? */
static bool fits(const struct filter *f, size_t i, const char *s)
{
	const char *v = f->values.v[i];
	switch (f->def->how) {
	case FILTER_PREFIX:
	case FILTER_STARTS:
		return starts_with(s, v);
	case FILTER_PATTERN:
	case FILTER_PATTERNS:
		return streq(s, v) || regexec((const regex_t *)f->patterns + i, s, 0, NULL, 0) == 0;
	case FILTER_GLOB:
		return glob(v, s);
	case FILTER_PORTS:
		return port_in(v, s);
	default:
		return streq(s, v);
	}
}

static bool any_fits(const struct filter *f, const char *s)
{
	for (size_t i = 0; i < f->values.n; i++)
		if (fits(f, i, s ? s : ""))
			return true;
	return false;
}

static bool one_matches(const struct filter *f, const void *fact)
{
	const struct str_list *list = fact;
	switch (f->def->how) {
	case FILTER_EXACT:
	case FILTER_PREFIX:
	case FILTER_PATTERN:
		return any_fits(f, *(const char *const *)fact);
	case FILTER_ANY:
	case FILTER_STARTS:
	case FILTER_PATTERNS:
	case FILTER_GLOB:
	case FILTER_PORTS:
		for (size_t i = 0; i < list->n; i++)
			if (any_fits(f, list->v[i]))
				return true;
		return false;
	case FILTER_LABELS:
		return labels_had(f, *(const struct str_map *const *)fact) == f->values.n;
	case FILTER_NO_LABELS:
		return labels_had(f, *(const struct str_map *const *)fact) == 0;
	case FILTER_NUMBER:
		for (size_t i = 0; i < f->values.n; i++)
			if (strtoll(f->values.v[i], NULL, 10) == *(const int64_t *)fact)
				return true;
		return false;
	case FILTER_BOOL:
		return *(const bool *)fact == (bool_of(f->values.v[0]) > 0);
	case FILTER_UNTIL:
		return *(const int64_t *)fact <= f->at;
	case FILTER_BEFORE:
		return f->referred && *(const int64_t *)fact < f->at;
	case FILTER_SINCE:
		return f->referred && *(const int64_t *)fact > f->at;
	case FILTER_ASKED:
		return true;
	}
	return false;
}

bool filters_match(const struct filters *f, const void *facts)
{
	LIST_EACH(&f->all, const struct filter, x)
		if (x->values.n && !one_matches(x, (const char *)facts + x->def->fact))
			return false;
	return true;
}
