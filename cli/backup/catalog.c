/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/backup/catalog.h"

#include <ctype.h>
#include <jansson.h>
#include <stdio.h>

#include "base/go/gojson.h"
#include "base/os/clock.h"

#define DAY_LEN 10 /* A day is written as "2027-01-31". */
#define DAY_NS (86400 * NS_PER_SEC)

/* ---- tags ---- */

const char *catalog_name(int64_t ns, char out[CATALOG_NAME_MAX])
{
	char text[CLOCK_TEXT_MAX];

	snprintf(out, CATALOG_NAME_MAX, "%.30s", clock_format(ns - ns % NS_PER_SEC, text));
	return out;
}

/* restic splits tags at commas, and trims them. */
void catalog_add_tag(struct str_list *args, const char *key, const char *value)
{
	CLEAN_BUF struct buf b = { 0 };

	buf_printf(&b, "--tag=%s=", key);
	for (const unsigned char *p = (const unsigned char *)value; *p; p++) {
		if (isgraph(*p) && !strchr(",%", *p))
			buf_put(&b, p, 1);
		else
			buf_printf(&b, "%%%02X", *p);
	}

	strs_add(args, buf_str(&b));
}

static void add_unescaped(struct str_list *tags, const char *text)
{
	CLEAN_BUF struct buf b = { 0 };

	for (const char *p = text; *p; p++) {
		bool escaped = *p == '%' && isxdigit((unsigned char)p[1]) && isxdigit((unsigned char)p[2]);
		if (escaped) {
			const char hex[] = { p[1], p[2], '\0' };
			buf_put_u8(&b, (uint8_t)strtoul(hex, NULL, 16));
			p += 2;
		} else {
			buf_put_u8(&b, (uint8_t)*p);
		}
	}

	strs_add(tags, buf_str(&b));
}

/* Returns NULL if the tag has another key. */
static const char *value_of(const char *tag, const char *key)
{
	size_t len = strlen(key);

	if (!starts_with(tag, key) || tag[len] != '=')
		return NULL;
	return tag + len + 1;
}

const char *saved_tag(const struct saved *s, const char *key)
{
	for (size_t i = 0; i < s->tags.n; i++) {
		const char *value = value_of(s->tags.v[i], key);
		if (value)
			return value;
	}
	return "";
}

void saved_tags(const struct saved *s, const char *key, struct str_list *out)
{
	for (size_t i = 0; i < s->tags.n; i++) {
		const char *value = value_of(s->tags.v[i], key);
		if (value)
			strs_add(out, value);
	}
}

static bool same_tag(const struct saved *a, const struct saved *b, const char *key)
{
	return streq(saved_tag(a, key), saved_tag(b, key));
}

static bool is_state(const struct saved *s)
{
	return *saved_tag(s, "state");
}

/* ---- the list ---- */

static int newest_first(const void *x, const void *y)
{
	const struct saved *a = x;
	const struct saved *b = y;

	int by_backup = strcmp(saved_tag(b, "backup"), saved_tag(a, "backup"));
	if (by_backup)
		return by_backup;
	return strcmp(a->path, b->path);
}

static bool has_backup_tags(const struct saved *s)
{
	int64_t began;

	return strs_has(&s->tags, CATALOG_TAG) && clock_parse(saved_tag(s, "backup"), &began) == 0;
}

static void add_snapshot(struct catalog *c, const json_t *snapshot)
{
	const char *id = json_string_value(json_object_get(snapshot, "id")) ?: "";
	const char *path = json_string_value(json_array_get(json_object_get(snapshot, "paths"), 0));

	/* Ids and paths become arguments of restic, so they must not look like options. */
	if (!isxdigit((unsigned char)*id) || !path || *path != '/')
		return;

	const json_t *tags = json_object_get(snapshot, "tags");
	struct saved s = { 0 };
	for (size_t i = 0; i < json_array_size(tags); i++)
		add_unescaped(&s.tags, json_string_value(json_array_get(tags, i)) ?: "");
	if (!has_backup_tags(&s)) {
		strs_clear(&s.tags);
		return;
	}

	s.id = xstrdup(id);
	s.path = xstrdup(path);
	*LIST_ADD(c) = s;
}

int catalog_parse(const char *json, size_t n, struct catalog *out, struct mesh_err *err)
{
	JSON_CLEAN all = json_loadb(json, n, JSON_DECODE_ANY, NULL);

	if (!json_is_array(all) && !json_is_null(all))
		return mesh_fail(err, MESH_E_PROTOCOL, "restic's list of snapshots cannot be read");

	for (size_t i = 0; i < json_array_size(all); i++)
		add_snapshot(out, json_array_get(all, i));
	if (out->n)
		qsort(out->v, out->n, sizeof(*out->v), newest_first);
	return 0;
}

void catalog_fini(struct catalog *c)
{
	LIST_EACH(c, struct saved, s) {
		free(s->id);
		free(s->path);
		strs_clear(&s->tags);
	}
	free(c->v);
	*c = (struct catalog){ 0 };
}

void catalog_states(const struct catalog *c, const char *cluster, struct saved_list *out)
{
	bool all = streq(cluster, CATALOG_ALL_CLUSTERS);
	LIST_EACH(c, const struct saved, s)
		if (is_state(s) && (all || streq(saved_tag(s, "cluster"), cluster)))
			vec_push(out, s);
}

bool catalog_is_mixed(const struct saved_list *states)
{
	for (size_t i = 1; i < states->len; i++)
		if (!same_tag(states->data[i], states->data[0], "cluster"))
			return true;
	return false;
}

/* ---- a restore ---- */

/* Clusters with the same schedule have backups of the same names. */
void catalog_named(const struct saved_list *states, const char *from, struct saved_list *out)
{
	for (size_t i = 0; i < states->len; i++) {
		const struct saved *state = states->data[i];
		const char *cluster = saved_tag(state, "cluster");
		const char *name = saved_tag(state, "backup");
		CLEAN_FREE char *full_name = xasprintf("%s/%s", cluster, name);

		bool matches_full_name = strchr(from, '/') && starts_with(full_name, from);
		if (starts_with(name, from) || streq(cluster, from) || matches_full_name)
			vec_push(out, state);
	}
}

static bool replaces(const struct saved *later, const struct saved *s)
{
	if (streq(later->path, s->path))
		return true;
	if (*saved_tag(s, "image") && same_tag(s, later, "image"))
		return true;

	/* A file is named after its node only while the volume has several copies. */
	bool different_copies = strchr(s->path, '@') && strchr(later->path, '@');
	return *saved_tag(s, "volume") && same_tag(s, later, "volume") && !different_copies;
}

static bool is_replaced(const struct saved *s, const struct saved_list *later)
{
	for (size_t i = 0; i < later->len; i++)
		if (replaces(later->data[i], s))
			return true;
	return false;
}

/* Adds those volumes and images of one backup that out does not have yet. */
static void add_contents(const struct catalog *c, const struct saved *state, struct saved_list *out)
{
	LIST_EACH(c, const struct saved, s) {
		bool in_backup = same_tag(s, state, "backup") && same_tag(s, state, "cluster");
		if (in_backup && !is_state(s) && !is_replaced(s, out))
			vec_push(out, s);
	}
}

void catalog_contents(const struct catalog *c, const struct saved *state, struct saved_list *out)
{
	CLEAN_VEC struct saved_list states = { 0 };
	catalog_states(c, saved_tag(state, "cluster"), &states);

	size_t first = 0;
	while (first < states.len && states.data[first] != state)
		first++;

	for (size_t i = first; i < states.len; i++) {
		add_contents(c, states.data[i], out);
		if (saved_is_complete(states.data[i]))
			return;
	}
}

/* ---- expiry ---- */

/* Returns the latest complete backup of the day of states[*at], or else the day's latest. *at moves to the day before. */
static const struct saved *best_of_day(const struct saved_list *states, size_t *at)
{
	const struct saved *best = states->data[*at];
	const char *day = saved_tag(best, "backup");

	for (; *at < states->len; ++*at) {
		const struct saved *state = states->data[*at];
		if (strncmp(saved_tag(state, "backup"), day, DAY_LEN) != 0)
			break;
		if (!saved_is_complete(best) && saved_is_complete(state))
			best = state;
	}

	return best;
}

/* A backup from the future, by a clock that was wrong, stays and does not count. */
void catalog_expired(const struct catalog *c, const char *cluster, int64_t now, unsigned days, struct str_list *out)
{
	CLEAN_VEC struct saved_list states = { 0 };
	CLEAN_STRS struct str_list kept = { 0 };
	char today[CATALOG_NAME_MAX], yesterday[CATALOG_NAME_MAX];

	catalog_name(now, today);
	catalog_name(now - DAY_NS, yesterday);
	catalog_states(c, cluster, &states);

	size_t at = 0;
	while (at < states.len && days > 0) {
		const struct saved *best = best_of_day(&states, &at);
		const char *name = saved_tag(best, "backup");
		strs_add(&kept, name);
		if (saved_is_complete(best) && strcmp(name, today) <= 0)
			days--;
	}

	LIST_EACH(c, const struct saved, s) {
		const char *name = saved_tag(s, "backup");
		bool recent = strcmp(name, yesterday) > 0;
		if (streq(saved_tag(s, "cluster"), cluster) && !recent && !strs_has(&kept, name))
			strs_add(out, s->id);
	}
}
