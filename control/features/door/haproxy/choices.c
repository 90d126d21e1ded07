/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/choices.h"

#include "base/spec/routes/options.h"
#include "control/features/door/haproxy/options.h"
#include "control/features/door/routes/rank.h"

bool door_choices_needed(const struct door_route *r)
{
	return r->base_path || route_outranks_paths(&r->options);
}

bool door_choices_rules_valid(const struct door_route *r)
{
	for (size_t i = 0; i < r->also.n; i++) {
		CLEAN_FREE char *key = xstrdup(r->also.v[i]);
		struct str_pair rule = { .value = key };
		rule.key = strsep(&rule.value, "=");
		if (!rule.value || !starts_with(key, DOOR_MATCH))
			return false;

		struct str_map options = { .v = &rule, .n = 1 };
		if (door_options_check(NULL, &options, NULL))
			return false;
	}
	return true;
}

static int by_rank(const void *a, const void *b)
{
	return strcmp(((const struct door_choice *)a)->rank, ((const struct door_choice *)b)->rank);
}

/* The key is a kind and perhaps a name, such as "path" or "header.NAME". */
static void put_rule(struct buf *out, const char *key, const char *value)
{
	size_t kind_len = strcspn(key, ".");
	const char *name = key[kind_len] ? key + kind_len + 1 : "";

	CLEAN_REGEX struct door_regex regex = { 0 };
	if (!streq(key, "method") && door_regex_parse(value, &regex, NULL) == 0)
		value = buf_str(&regex.pcre);

	buf_printf(out, "%.*s|", (int)kind_len, key);
	door_options_word(out, name);
	buf_puts(out, "|");
	door_options_word(out, value);
	buf_puts(out, "\n");
}

/* A route that is not valid takes all requests of its path, and refuses them. */
static void put_choice(struct buf *out, const struct door_choice *c)
{
	CLEAN_FREE char *prefix = xasprintf("%s/", c->path[1] ? c->path : "");
	buf_puts(out, "route|");
	door_options_word(out, prefix);
	buf_printf(out, "|%s\n", c->target);
	if (!c->valid)
		return;

	for (size_t i = 0; c->with_hosts && i < c->route->hosts.n; i++) {
		const char *host = c->route->hosts.v[i];
		if (host && door_host_is_valid(host))
			buf_printf(out, "name||%s\n", host);
	}

	LIST_EACH(&c->route->options, const struct str_pair, p)
		if (starts_with(p->key, DOOR_MATCH))
			put_rule(out, p->key + strlen(DOOR_MATCH), p->value);

	for (size_t i = 0; i < c->route->also.n; i++) {
		const char *rule = c->route->also.v[i] + strlen(DOOR_MATCH);
		CLEAN_FREE char *key = xstrndup(rule, strcspn(rule, "="));
		put_rule(out, key, rule + strlen(key) + 1);
	}
}

void door_choices_put_list(struct door_choices *c, struct map *entries, char mark[DOOR_MARK_MAX])
{
	if (c->all.len)
		qsort(c->all.data, c->all.len, sizeof(*c->all.data), by_rank);

	CLEAN_BUF struct buf text = { 0 };
	VEC_EACH(&c->all, const struct door_choice, choice)
		put_choice(&text, choice);
	buf_puts(&text, "end\n");
	door_mark(text.data, text.len, mark);

	struct rd rest = rd_of(text.data, text.len);
	struct rd line;
	for (size_t number = 0; door_next_line(&rest, &line); number++) {
		CLEAN_FREE char *key = xasprintf("=choice/%s/%zu/", mark, number);
		free(map_put(entries, key, xstrndup((const char *)line.p, rd_left(&line))));
	}
}

void door_choices_fini(struct door_choices *c)
{
	VEC_EACH(&c->all, struct door_choice, choice) {
		free(choice->target);
		free(choice->rank);
	}
	vec_fini(&c->all);
}

void door_choices_put(struct door_choices *c, const char *host, struct map *entries)
{
	char mark[DOOR_MARK_MAX];
	door_choices_put_list(c, entries, mark);

	CLEAN_FREE char *host_key = xasprintf("%s/", host);
	free(map_put(entries, host_key, xasprintf(DOOR_CHOOSE "%s|%s|none", host, mark)));

	door_choices_fini(c);
	free(c);
}
