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
		if (!rule.value || !starts_with(key, DOOR_MATCH) ||
		    door_options_check(NULL, &(struct str_map){ &rule, 1 }, NULL))
			return false;
	}
	return true;
}

static int by_rank(const void *a, const void *b)
{
	return strcmp(((const struct door_choice *)a)->rank, ((const struct door_choice *)b)->rank);
}

/* key: "path", "header.NAME" and so on. */
static void put_rule(struct buf *out, const char *key, const char *value)
{
	CLEAN_REGEX struct door_regex regex = { 0 };
	size_t kind = strcspn(key, ".");
	buf_printf(out, "%.*s|", (int)kind, key);
	door_options_word(out, key[kind] ? key + kind + 1 : "");
	buf_puts(out, "|");
	door_options_word(out,
	                  streq(key, "method") || door_regex_parse(value, &regex, NULL) ? value : buf_str(&regex.pcre));
	buf_puts(out, "\n");
}

/* A route that is not valid takes all requests of its path, and refuses them. */
static void put_choice(struct buf *out, const struct door_choice *c)
{
	CLEAN_FREE char *prefix = xasprintf("%s/", c->path[1] ? c->path : "");
	buf_puts(out, "route|");
	door_options_word(out, prefix);
	buf_printf(out, "|%s\n", c->target);
	LIST_EACH(&c->route->options, const struct str_pair, p)
		if (c->valid && starts_with(p->key, DOOR_MATCH))
			put_rule(out, p->key + strlen(DOOR_MATCH), p->value);
	for (size_t i = 0; c->valid && i < c->route->also.n; i++) {
		const char *rule = c->route->also.v[i] + strlen(DOOR_MATCH);
		CLEAN_FREE char *key = xstrndup(rule, strcspn(rule, "="));
		put_rule(out, key, rule + strlen(key) + 1);
	}
}

void door_choices_put(struct door_choices *c, const char *host, struct map *entries)
{
	CLEAN_BUF struct buf text = { 0 };
	CLEAN_FREE char *name = xasprintf("%s/", host);
	char mark[DOOR_MARK_MAX];
	size_t n = 0;
	if (c->all.len)
		qsort(c->all.data, c->all.len, sizeof(*c->all.data), by_rank);
	VEC_EACH(&c->all, struct door_choice, one) {
		put_choice(&text, one);
		free(one->target);
		free(one->rank);
	}
	buf_puts(&text, "end\n");
	door_mark(text.data, text.len, mark);
	for (struct rd all = rd_of(text.data, text.len), line; door_next_line(&all, &line); n++) {
		CLEAN_FREE char *key = xasprintf("=choice/%s/%zu/", mark, n);
		free(map_put(entries, key, xstrndup((const char *)line.p, rd_left(&line))));
	}
	free(map_put(entries, name, xasprintf(DOOR_CHOOSE "%s|%s|none", host, mark)));
	vec_fini(&c->all);
	free(c);
}
