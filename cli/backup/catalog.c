/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/backup/catalog.h"

#include <ctype.h>
#include <jansson.h>
#include <stdio.h>

#include "base/go/gojson.h"
#include "base/os/clock.h"

#define STACK_LABEL "com.docker.stack.namespace"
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

const char *saved_fact(const struct saved *state, const char *key, const char *word)
{
	for (size_t i = 0; i < state->tags.n; i++) {
		const char *value = value_of(state->tags.v[i], key);
		if (value && starts_with(value, word) && value[strlen(word)] == ' ')
			return value + strlen(word) + 1;
	}
	return "";
}

const char *saved_writer(const struct saved *s)
{
	return *saved_tag(s, "writer") ? saved_tag(s, "writer") : CATALOG_ORIGINAL;
}

char *saved_part(const struct saved *s)
{
	return xasprintf("%s%s", saved_tag(s, "backup"), s->path);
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

	int by_path = strcmp(a->path, b->path);
	if (by_path)
		return by_path;
	return strcmp(saved_tag(b, "try"), saved_tag(a, "try"));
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

/* of is a snapshot of the same cluster and writer. The caller frees the key. */
static char *file_key(const struct saved *of, const char *part)
{
	return xasprintf("%s %s %s", saved_tag(of, "cluster"), saved_writer(of), part);
}

static void index_files(struct catalog *c)
{
	LIST_EACH(c, struct saved, s) {
		CLEAN_FREE char *part = saved_part(s);
		CLEAN_FREE char *key = file_key(s, part);
		if (!is_state(s) && !map_has(&c->files, key))
			map_put(&c->files, key, s);
	}
}

static bool same_backup(const struct saved *a, const struct saved *b)
{
	return same_tag(a, b, "backup") && same_tag(a, b, "cluster") && streq(saved_writer(a), saved_writer(b));
}

/* Adds the files of one backup. Returns false if one of them is gone. */
static bool add_files(const struct catalog *c, const struct saved *state, struct saved_list *out)
{
	CLEAN_STRS struct str_list parts = { 0 };
	bool whole = true;

	saved_tags(state, "part", &parts);
	if (!parts.n)
		LIST_EACH(c, const struct saved, s)
			if (same_backup(s, state) && !is_state(s))
				vec_push(out, s);

	for (size_t i = 0; i < parts.n; i++) {
		CLEAN_FREE char *key = file_key(state, parts.v[i]);
		const struct saved *s = map_get(&c->files, key);
		if (s)
			vec_push(out, s);
		else
			whole = false;
	}
	return whole;
}

/* restic does not say which backups need the data that is lost, so all of the cluster count as damaged. */
static void assess_states(struct catalog *c)
{
	CLEAN_MAP struct map latest = { 0 };

	LIST_EACH(c, struct saved, s) {
		if (!is_state(s))
			continue;
		if (!map_has(&latest, saved_tag(s, "cluster")))
			map_put(&latest, saved_tag(s, "cluster"), s);

		CLEAN_VEC struct saved_list files = { 0 };
		bool has_files = !*saved_tag(s, "part") || add_files(c, s, &files);
		s->damaged = *saved_tag(map_get(&latest, saved_tag(s, "cluster")), "damaged");
		s->complete = streq(saved_tag(s, "state"), "complete") && has_files && !s->damaged;
	}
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
	index_files(out);
	assess_states(out);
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
	map_fini(&c->files);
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

/* A tag that is not UTF-8 is left out. */
json_t *saved_describe(const struct saved *state)
{
	CLEAN_STRS struct str_list paths = { 0 };
	json_t *left_out = json_array();
	json_t *o = json_pack("{s:s,s:b,s:b,s:o}", "Name", saved_tag(state, "backup"), "Complete", state->complete,
	                      "Damaged", state->damaged, "LeftOut", left_out);

	if (!streq(saved_writer(state), CATALOG_ORIGINAL))
		json_object_set_new(o, "Writer", json_string(saved_writer(state)));
	saved_tags(state, "left-out", &paths);
	for (size_t i = 0; o && i < paths.n; i++)
		json_array_append_new(left_out, json_string(paths.v[i]));
	return o;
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

/* Adds the files of the backup to contents, and what it lacks. used gets the states from which they come, and may be NULL. */
static void gather(const struct catalog *c, const struct saved *state, struct saved_list *contents,
                   struct saved_list *used)
{
	CLEAN_VEC struct saved_list states = { 0 };
	catalog_states(c, saved_tag(state, "cluster"), &states);

	size_t first = 0;
	while (first < states.len && states.data[first] != state)
		first++;

	for (size_t i = first; i < states.len; i++) {
		CLEAN_VEC struct saved_list files = { 0 };
		size_t before = contents->len;
		bool has_files = add_files(c, states.data[i], &files);

		for (size_t k = 0; k < files.len; k++)
			if (!is_replaced(files.data[k], contents))
				vec_push(contents, files.data[k]);
		if (used && contents->len > before)
			vec_push(used, states.data[i]);

		/* Damage does not count here, because earlier backups would bring removed volumes back. */
		if (has_files && streq(saved_tag(states.data[i], "state"), "complete"))
			return;
	}
}

void catalog_contents(const struct catalog *c, const struct saved *state, struct saved_list *out)
{
	gather(c, state, out, NULL);
}

/* ---- the volumes of a stack ---- */

const char *saved_title(const struct saved *volume)
{
	return *saved_tag(volume, "path") ? saved_tag(volume, "path") : saved_tag(volume, "volume");
}

static bool has_tag(const struct saved *s, const char *key, const char *value)
{
	for (size_t i = 0; i < s->tags.n; i++) {
		const char *own = value_of(s->tags.v[i], key);
		if (own && streq(own, value))
			return true;
	}
	return false;
}

/* Version 0.4.0 has tagged a volume only while a service used it, so any snapshot with the tag counts, and so does its label. */
static bool is_member(const struct catalog *c, const struct saved *state, const struct saved *volume, const char *stack)
{
	CLEAN_FREE char *member = xasprintf("%s %s", stack, saved_title(volume));
	CLEAN_FREE char *label = xasprintf(STACK_LABEL "=%s", stack);
	if (!*saved_tag(volume, "volume"))
		return false;
	if (has_tag(state, "member", member) || has_tag(volume, "label", label))
		return true;

	LIST_EACH(c, const struct saved, s)
		if (same_tag(s, volume, "cluster") && same_tag(s, volume, "volume") && has_tag(s, "stack", stack))
			return true;
	return false;
}

static bool has_volume(const struct saved_list *l, size_t n, const char *word)
{
	for (size_t i = 0; i < n; i++)
		if (streq(saved_title(l->data[i]), word))
			return true;
	return false;
}

/* Adds the stack's volumes of one backup, but not those of which out has a later state. */
static void add_members(const struct catalog *c, const struct saved *state, const char *stack, struct saved_list *out)
{
	CLEAN_VEC struct saved_list contents = { 0 };
	size_t later = out->len;

	catalog_contents(c, state, &contents);
	for (size_t i = 0; i < contents.len; i++)
		if (is_member(c, state, contents.data[i], stack) &&
		    !has_volume(out, later, saved_title(contents.data[i])))
			vec_push(out, contents.data[i]);
}

static void add_lacking(const struct saved *state, const char *stack, const struct saved_list *found,
                        struct str_list *lacking)
{
	CLEAN_STRS struct str_list members = { 0 };
	CLEAN_FREE char *prefix = xasprintf("%s ", stack);

	saved_tags(state, "member", &members);
	for (size_t i = 0; i < members.n; i++)
		if (starts_with(members.v[i], prefix) && !has_volume(found, found->len, members.v[i] + strlen(prefix)))
			strs_add_once(lacking, members.v[i] + strlen(prefix));
}

void catalog_stack(const struct catalog *c, const struct saved *state, const char *stack, struct saved_list *out,
                   struct str_list *lacking)
{
	CLEAN_VEC struct saved_list states = { 0 };
	bool reached = false;

	catalog_states(c, saved_tag(state, "cluster"), &states);
	for (size_t i = 0; i < states.len; i++) {
		const struct saved *s = states.data[i];
		reached |= s == state;
		if (!reached)
			continue;

		add_members(c, s, stack, out);
		if (!out->len || !*saved_tag(s, "lists") || has_tag(s, "deployed", stack))
			break;
	}
	add_lacking(state, stack, out, lacking);
}

const struct saved *catalog_rival(const struct catalog *c, const char *cluster, const char *writer, const char *after)
{
	LIST_EACH(c, const struct saved, s) {
		bool is_later = strcmp(saved_tag(s, "backup"), after) > 0;
		if (is_state(s) && is_later && streq(saved_tag(s, "cluster"), cluster) &&
		    !streq(saved_writer(s), writer))
			return s;
	}
	return NULL;
}

/* ---- expiry ---- */

static bool same_day(const struct saved *a, const struct saved *b)
{
	return !strncmp(saved_tag(a, "backup"), saved_tag(b, "backup"), DAY_LEN);
}

/* Is states[at] its writer's latest complete backup among those from first to end, or else its latest? */
static bool is_best(const struct saved_list *states, size_t first, size_t end, size_t at)
{
	const struct saved *state = states->data[at];

	for (size_t i = first; i < end; i++) {
		const struct saved *other = states->data[i];
		if (i == at || !streq(saved_writer(other), saved_writer(state)))
			continue;
		if (other->complete == state->complete ? i < at : other->complete)
			return false;
	}
	return true;
}

/* A backup from the future, by a clock that was wrong, stays and does not count. */
static void keep_days(const struct saved_list *states, const char *today, unsigned days, struct saved_list *kept)
{
	unsigned complete_days = 0, incomplete_days = 0;

	for (size_t first = 0, end = 0; first < states->len && complete_days < days; first = end) {
		bool complete = false;
		for (; end < states->len && same_day(states->data[first], states->data[end]); end++)
			complete |= states->data[end]->complete;

		bool counts = strcmp(saved_tag(states->data[end - 1], "backup"), today) <= 0;
		if (counts && complete)
			complete_days++;
		if (counts && !complete && ++incomplete_days > days)
			continue;

		for (size_t i = first; i < end; i++)
			if (is_best(states, first, end, i))
				vec_push(kept, states->data[i]);
	}
}

void catalog_expired(const struct catalog *c, const char *cluster, int64_t now, unsigned days, struct str_list *out)
{
	CLEAN_VEC struct saved_list states = { 0 };
	CLEAN_VEC struct saved_list kept = { 0 };
	CLEAN_VEC struct saved_list files = { 0 };
	CLEAN_MAP struct map ids = { 0 };
	char today[CATALOG_NAME_MAX], yesterday[CATALOG_NAME_MAX];

	catalog_name(now, today);
	catalog_name(now - DAY_NS, yesterday);
	catalog_states(c, cluster, &states);

	if (states.len && states.data[0]->damaged) /* It is not known which backups are whole. */
		return;

	keep_days(&states, today, days, &kept);
	if (states.len)
		gather(c, states.data[0], &files, &kept);
	for (size_t i = 0; i < states.len; i++)
		if (strcmp(saved_tag(states.data[i], "backup"), yesterday) > 0)
			vec_push(&kept, states.data[i]);

	for (size_t i = 0; i < kept.len; i++) {
		vec_push(&files, kept.data[i]);
		(void)add_files(c, kept.data[i], &files); /* What is gone needs no keeping. */
	}
	for (size_t i = 0; i < files.len; i++)
		map_put(&ids, files.data[i]->id, &ids);

	LIST_EACH(c, const struct saved, s) {
		bool recent = strcmp(saved_tag(s, "backup"), yesterday) > 0;
		if (streq(saved_tag(s, "cluster"), cluster) && !recent && !map_has(&ids, s->id))
			strs_add(out, s->id);
	}
}

void catalog_spare(const struct catalog *c, const char *cluster, const char *name, struct str_list *ids)
{
	CLEAN_VEC struct saved_list needed = { 0 };
	CLEAN_VEC struct saved_list states = { 0 };

	LIST_EACH(c, const struct saved, s)
		if (is_state(s) && streq(saved_tag(s, "cluster"), cluster) && streq(saved_tag(s, "backup"), name)) {
			vec_push(&states, s);
			gather(c, s, &needed, &states);
		}
	for (size_t i = 0; i < states.len; i++)
		vec_push(&needed, states.data[i]);

	size_t kept = 0;
	for (size_t i = 0; i < ids->n; i++) {
		bool is_needed = false;
		for (size_t k = 0; k < needed.len; k++)
			is_needed |= streq(needed.data[k]->id, ids->v[i]);
		if (is_needed)
			free(ids->v[i]);
		else
			ids->v[kept++] = ids->v[i];
	}
	ids->n = kept;
}
