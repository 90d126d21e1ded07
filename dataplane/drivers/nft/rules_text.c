/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Writes the text of transactions, and finds the rules of an earlier run in its tables. */
#include <stdio.h>

#include "dataplane/drivers/nft/rules_int.h"

struct rules_table rules_table(const char *mark, bool six)
{
	struct rules_table t;
	snprintf(t.s, sizeof(t.s), "%s %.20s_lb", six ? "ip6" : "ip", mark);
	return t;
}

/* ---- changes ------------------------------------------------------------------------------------- */

static void add_rules(struct buf *out, const char *table, const char *chain, const char *text)
{
	while (*text) {
		size_t n = strcspn(text, "\n");
		buf_printf(out, "add rule %s %s %.*s\n", table, chain, (int)n, text);
		text += n + (text[n] == '\n');
	}
}

static const char *chain_text(const struct rules *r, const char *name)
{
	const char *text = map_get(&r->chains, name);
	return text ? text : map_get(&r->stale_chains, name);
}

static void add_chain(struct buf *out, const char *table, const char *name)
{
	const char *hook = streq(name, RULES_SEARCH)       ? "prerouting priority -140"
	                   : streq(name, RULES_UNTRACK)    ? "prerouting priority raw"
	                   : streq(name, RULES_FROM_HOST)  ? "output priority raw"
	                   : streq(name, RULES_FROM_PROXY) ? "prerouting priority -310"
	                   : streq(name, RULES_TO_PROXY)   ? "postrouting priority 310"
	                                                   : NULL;
	if (hook)
		buf_printf(out, "table %s {\nchain %s {\n type filter hook %s; policy accept;\n}\n}\n", table, name,
		           hook);
	else
		buf_printf(out, "add chain %s %s\n", table, name);
}

static void add_chains(struct buf *out, const char *table, const struct map *chains, const struct rules *old)
{
	MAP_FOREACH(chains, e)
		if (!chain_text(old, e->key))
			add_chain(out, table, e->key);
	MAP_FOREACH(chains, e)
		if (!chain_text(old, e->key))
			add_rules(out, table, e->key, e->value);
}

static void add_counters(struct buf *out, const char *table, const struct map *counters, const struct rules *old)
{
	MAP_FOREACH(counters, e)
		if (!map_has(&old->counters, e->key) && !map_has(&old->stale_counters, e->key))
			buf_printf(out, "add counter %s %s\n", table, e->key);
}

static void one_elem(struct buf *out, const char *verb, const char *table, const char *key, const char *data)
{
	const char *nl = strchr(key, '\n');
	buf_printf(out, "%s element %s %.*s { %s%s%s }\n", verb, table, (int)(nl - key), key, nl + 1,
	           *data ? " : " : "", data);
}

static void drop_stale(struct buf *out, const char *table, const struct rules *a, const struct rules *b)
{
	/* A chain that returns with other rules still names the chains that are deleted here. */
	MAP_FOREACH(&a->stale_chains, e) {
		const char *wanted = map_get(&b->chains, e->key);
		if (!wanted || !streq(wanted, e->value))
			buf_printf(out, "flush chain %s %s\n", table, e->key);
	}
	MAP_FOREACH(&a->stale_chains, e)
		if (!map_has(&b->chains, e->key))
			buf_printf(out, "delete chain %s %s\n", table, e->key);
	MAP_FOREACH(&a->stale_counters, e)
		if (!map_has(&b->counters, e->key))
			buf_printf(out, "delete counter %s %s\n", table, e->key);
}

void rules_prepare_text(const char *table, const struct rules *a, const struct rules *b, struct buf *out)
{
	drop_stale(out, table, a, b);
	add_counters(out, table, &b->counters, a);
	add_chains(out, table, &b->chains, a);
}

void rules_change_text(const char *table, const struct rules *a, const struct rules *b, struct buf *out)
{
	MAP_FOREACH(&b->chains, e) {
		const char *was = chain_text(a, e->key);
		if (!was || strcmp(was, e->value) == 0)
			continue;
		buf_printf(out, "flush chain %s %s\n", table, e->key);
		add_rules(out, table, e->key, e->value);
	}
	MAP_FOREACH(&a->elems, e) {
		const char *now = map_get(&b->elems, e->key);
		if (!now || strcmp(now, e->value) != 0)
			one_elem(out, "delete", table, e->key, "");
	}
	MAP_FOREACH(&b->elems, e) {
		const char *was = map_get(&a->elems, e->key);
		if (!was || strcmp(was, e->value) != 0)
			one_elem(out, "add", table, e->key, e->value);
	}
}

static void keep_missing(const struct map *from, const struct map *in, struct map *to)
{
	MAP_FOREACH(from, e)
		if (!map_has(in, e->key))
			free(map_put(to, e->key, xstrdup(e->value)));
}

void rules_changed(const struct rules *a, struct rules *b)
{
	keep_missing(&a->chains, &b->chains, &b->stale_chains);
	keep_missing(&a->counters, &b->counters, &b->stale_counters);
}

/* ---- an earlier run ------------------------------------------------------------------------------ */

struct hash_text {
	char s[40];
};
static struct hash_text standing_of(const char *name, const char *text)
{
	CLEAN_FREE char *all = xasprintf("%s\n%s", name, text);
	uint64_t h = hash64(all, strlen(all));
	struct hash_text t;
	snprintf(t.s, sizeof(t.s), "standing\n0x%08x . 0x%08x", (uint32_t)(h >> 32), (uint32_t)h);
	return t;
}

static struct hash_text base_standing(const struct rules_in *in)
{
	struct buf text = { 0 };
	rules_base_text(in, &text);
	struct hash_text t = standing_of("", buf_str(&text));
	buf_fini(&text);
	return t;
}

void rules_standing(struct rules *r, const struct rules_in *in)
{
	MAP_FOREACH(&r->chains, e)
		rules_elem(r, "", "%s", standing_of(e->key, e->value).s);
	rules_elem(r, "", "%s", base_standing(in).s);
}

/* Counts lines; the last need not end. */
static size_t lines(const char *text)
{
	size_t n = 0;
	for (; *text; text += strcspn(text, "\n"), text += *text == '\n')
		n++;
	return n;
}

/* ---- all of it ----------------------------------------------------------------------------------- */

/* One command for the whole set. */
static void load_set(struct buf *out, const char *table, const char *set, const struct map *elems)
{
	size_t n = strlen(set);
	bool any = false;
	MAP_FOREACH(elems, e) {
		const char *data = e->value;
		if (strncmp(e->key, set, n) != 0 || e->key[n] != '\n')
			continue;
		if (any)
			buf_puts(out, ", ");
		else
			buf_printf(out, "add element %s %s { ", table, set);
		any = true;
		buf_printf(out, "%s%s%s", e->key + n + 1, *data ? " : " : "", data);
	}
	if (any)
		buf_puts(out, " }\n");
}

/*
 * What frames of the tunnel device need before the stack sees them. A daemon that starts only counts these rules, so
 * a release that changes one has to change their number or the part that never changes.
 */
static const char *const frames[2][2] = {
	/* They carry a task's MAC and not the device's: the stack would take them for another host's. */
	{ "meta pkttype set host" },
	{ "ip6 saddr ::1 ip6 saddr set " RULES_LOOPBACK6, "ip6 daddr ::1 ip6 daddr set " RULES_LOOPBACK6 },
};

/* how: "flush" keeps the old hook, so that no frame passes without one; or "delete". */
static void load_netdev(const struct rules_in *in, const char *how, struct buf *out)
{
	CLEAN_FREE char *table = xasprintf("table netdev %s_lb%s", in->mark, in->six ? "6" : "");
	buf_printf(out, "add %s\n%s %s\n", table, how, table);
	buf_printf(out, "%s {\nchain frames {\n type filter hook ingress device \"%s\" priority 0; policy accept;\n",
	           table, in->vxlan);
	for (size_t i = 0; i < 2 && frames[in->six][i]; i++)
		buf_printf(out, " %s\n", frames[in->six][i]);
	buf_puts(out, "}\n}\n");
}

/* Is the chain one of rules_build, or one that only another release has? */
static bool is_built(const char *chain)
{
	return !rules_base_has_chain(chain) && !streq(chain, "bans");
}

bool rules_left(const struct rules_in *in, const struct rules *r, const struct nft_found *found,
                const struct map *listed, struct rules *out)
{
	if (!map_has(listed, base_standing(in).s) || !rules_base_is_whole(in->six, found))
		return false;
	MAP_FOREACH(&found->chains, e) {
		const char *text = map_get(&r->chains, e->key);
		bool same = text && map_has(listed, standing_of(e->key, text).s) &&
		            rules_found_in(found, e->key) == lines(text);
		if (is_built(e->key))
			map_put(&out->chains, e->key, xstrdup(same ? text : ""));
	}
	MAP_FOREACH(&found->counters, e)
		if (strncmp(e->key, RULES_REFUSED, sizeof(RULES_REFUSED) - 1) == 0)
			map_put(&out->counters, e->key, xstrdup(""));
	MAP_FOREACH(&found->elems, e)
		map_put(&out->elems, e->key, xstrdup(""));
	MAP_FOREACH(listed, e)
		free(map_put(&out->elems, e->key, xstrdup(e->value)));
	return true;
}

bool rules_frames_stand(const struct rules_in *in, const struct nft_found *netdev)
{
	size_t n = frames[in->six][1] ? 2 : 1;
	return map_has(&netdev->devices, in->vxlan) && rules_found_in(netdev, "frames") == n;
}

void rules_frames_text(const struct rules_in *in, struct buf *out)
{
	load_netdev(in, "flush", out);
}

/* Deletes what is not used any more, once the rules and maps are empty. */
static void drop_found(const char *table, const struct rules *r, const struct nft_found *found, struct buf *out)
{
	MAP_FOREACH(&found->elems, e)
		if (!map_has(&r->elems, e->key))
			one_elem(out, "delete", table, e->key, "");
	MAP_FOREACH(&found->chains, e)
		if (is_built(e->key) && !map_has(&r->chains, e->key))
			buf_printf(out, "delete chain %s %s\n", table, e->key);
	MAP_FOREACH(&found->counters, e)
		if (strncmp(e->key, RULES_REFUSED, sizeof(RULES_REFUSED) - 1) == 0 && !map_has(&r->counters, e->key))
			buf_printf(out, "delete counter %s %s\n", table, e->key);
}

static void fill(const struct rules_in *in, const struct rules *r, const struct nft_found *found, struct buf *out)
{
	static const struct rules none;
	struct rules_table at = rules_table(in->mark, in->six);
	const char *table = at.s;
	buf_printf(out, "add table %s\nflush table %s\n", table, table);
	rules_base_text(in, out);
	const char *set;
	for (size_t i = 0; (set = rules_listed(i)); i++)
		buf_printf(out, "flush %.3s %s %s\n", set, table, set + 4);
	add_counters(out, table, &r->counters, &none);
	add_chains(out, table, &r->chains, &none);
	for (size_t i = 0; (set = rules_listed(i)); i++)
		load_set(out, table, set + 4, &r->elems);
	for (size_t i = 0; i < RULES_COUNTING_MAX; i++)
		load_set(out, table, rules_counting[i], &r->elems);
	drop_found(table, r, found, out);
}

void rules_adopt_text(const struct rules_in *in, const struct rules *r, const struct nft_found *found, struct buf *out)
{
	load_netdev(in, "flush", out);
	fill(in, r, found, out);
}

void rules_load_text(const struct rules_in *in, const struct rules *r, struct buf *out)
{
	static const struct nft_found nothing;
	struct rules_table table = rules_table(in->mark, in->six);
	load_netdev(in, "delete", out);
	buf_printf(out, "add table %s\ndelete table %s\n", table.s, table.s);
	fill(in, r, &nothing, out);
}
