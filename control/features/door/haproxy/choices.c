/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/choices.h"

#include "base/spec/routes/options.h"
#include "control/features/door/haproxy/options.h"

/* The route with the first higher number comes first. */
enum { BY_PRIORITY, BY_ANY_RULE, BY_PATH, BY_RULES, BY_LENGTH, BY_MAX };

static void rank(const struct door_route *r, const char *path, size_t out[BY_MAX])
{
	out[BY_PRIORITY] = door_option_number(&r->options, "priority", 0);
	out[BY_PATH] = strlen(path);
	out[BY_RULES] = out[BY_LENGTH] = 0;
	LIST_EACH(&r->options, const struct str_pair, p)
		if (starts_with(p->key, DOOR_MATCH)) {
			out[BY_RULES]++;
			out[BY_LENGTH] += strlen(p->value);
		}
	out[BY_ANY_RULE] = out[BY_RULES] > 0;
}

bool door_choices_needed(const struct door_route *r)
{
	size_t by[BY_MAX];
	rank(r, "", by);
	return by[BY_PRIORITY] || by[BY_RULES];
}

static int by_rank(const void *x, const void *y)
{
	const struct door_choice *a = x, *b = y;
	size_t of_a[BY_MAX], of_b[BY_MAX];
	rank(a->route, a->path, of_a);
	rank(b->route, b->path, of_b);
	for (size_t i = 0; i < BY_MAX; i++)
		if (of_a[i] != of_b[i])
			return of_a[i] > of_b[i] ? -1 : 1;
	int order = strcmp(strchr(a->target, '|'), strchr(b->target, '|'));
	return order ? order : strcmp(a->path, b->path);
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
