/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A restore fills what a service uses now, which may have another path or name than in the backup. */
#include "cli/backup/restore.h"

#include "base/os/clock.h"
#include "base/spec/anonymous.h"
#include "base/spec/folders.h"
#include "cli/core/units.h"
#include "cli/volume/successor.h"

static void add_parameter(struct buf *query, const char *key, const char *value)
{
	buf_printf(query, "&%s=", key);
	url_escape(query, value);
}

/* No spec names an anonymous volume, so its label says who had it. */
static void add_mount_of_label(struct buf *query, const char *label)
{
	if (!starts_with(label, ANONYMOUS_WRITTEN_BY "="))
		return;

	const char *service = label + strlen(ANONYMOUS_WRITTEN_BY "=");
	const char *colon = strchr(service, ':');
	const char *dot = colon ? memrchr(service, '.', (size_t)(colon - service)) : NULL;
	if (!dot)
		return;

	CLEAN_FREE char *mount = xasprintf("%.*s %s", (int)(dot - service), service, colon + 1);
	add_parameter(query, "mount", mount);
}

static void add_mounts(struct buf *query, const struct saved *state, const struct saved *s)
{
	CLEAN_STRS struct str_list facts = { 0 };
	CLEAN_STRS struct str_list labels = { 0 };
	CLEAN_FREE char *prefix = xasprintf("%s ", saved_tag(s, "volume"));

	saved_tags(state, "mount", &facts);
	for (size_t i = 0; i < facts.n; i++)
		if (starts_with(facts.v[i], prefix))
			add_parameter(query, "mount", facts.v[i] + strlen(prefix));

	saved_tags(s, "label", &labels);
	for (size_t i = 0; i < labels.n; i++)
		add_mount_of_label(query, labels.v[i]);
}

/* Returns the daemon's answer, or NULL. A failure stays in r->unasked. The caller owns the result. */
static json_t *successor_of(struct restore *r, const struct saved *state, const struct saved *s)
{
	CLEAN_BUF struct buf query = { 0 };
	json_t *now = NULL;
	int64_t saved_at;
	if (!r->has_services || r->unasked.code)
		return NULL;

	add_mounts(&query, state, s);
	if (!parse_time(saved_tag(state, "backup"), &saved_at))
		buf_printf(&query, "&savedAt=%lld", (long long)(saved_at / NS_PER_SEC));
	if (*flag_str(r->c, "stack") && !*flag_str(r->c, "volume"))
		add_parameter(&query, "stack", flag_str(r->c, "stack"));

	if (successor_ask(r->c, saved_title(s), buf_str(&query), &now, &r->unasked))
		return NULL;
	return now;
}

static bool has_volume(const struct saved_list *contents, const char *name)
{
	for (size_t i = 0; i < contents->len; i++)
		if (streq(saved_tag(contents->data[i], "volume"), name))
			return true;
	return false;
}

static const struct saved *rename_saved(struct restore *r, const struct saved *s, const char *source)
{
	CLEAN_FREE char *name = folder_name_or_word(source);
	struct saved *renamed = XNEW(struct saved);
	*renamed = (struct saved){ .id = s->id, .path = s->path };
	vec_push(&r->renamed, renamed);

	/* The first value of a tag counts. */
	strs_addf(&renamed->tags, "volume=%s", name);
	strs_addf(&renamed->tags, "path=%s", *source == '/' ? source : "");
	strs_addf(&renamed->tags, "was=%s", saved_title(s));
	for (size_t i = 0; i < s->tags.n; i++)
		if (!starts_with(s->tags.v[i], "option="))
			strs_add(&renamed->tags, s->tags.v[i]);
	return renamed;
}

const struct saved *restore_as_used_now(struct restore *r, const struct saved *state, const struct saved_list *contents,
                                        const struct saved *s)
{
	if (!*saved_tag(s, "volume"))
		return s;

	JSON_CLEAN now = successor_of(r, state, s);
	if (!*js(now, "Source"))
		return s;

	CLEAN_FREE char *name = folder_name_or_word(js(now, "Source"));
	CLEAN_FREE char *asked = folder_name_or_word(flag_str(r->c, "volume"));
	if (has_volume(contents, name) || (!jb(now, "SameData") && !streq(asked, name)))
		return s;
	return rename_saved(r, s, js(now, "Source"));
}

static void print_choices(const struct saved *s, const json_t *now, bool has_both)
{
	const char *saved = saved_title(s);
	const char *source = js(now, "Source");

	printf("  the backup has %s, but service %s now has %s at %s\n", saved, js(now, "Service"), source,
	       js(now, "Target"));
	if (jb(now, "Guessed")) {
		printf("      to fill %s, which no service uses, restore with: --volume %s\n", saved, saved);
		printf("      to fill %s with these files, then run: meshctl volume backup %s - | meshctl volume "
		       "restore "
		       "--force %s -\n",
		       source, saved, source);
		return;
	}

	if (!has_both)
		printf("      to fill %s with these files, restore with: --volume %s\n", source, source);
	printf("      to fill %s, first let the service mount it again\n", saved);
}

int restore_check_renamed(struct restore *r, struct mesh_err *err)
{
	CLEAN_VEC struct saved_list contents = { 0 };
	size_t unclear = 0;

	catalog_contents(r->all, r->state, &contents);
	for (size_t i = 0; i < r->volumes.len; i++) {
		const struct saved *s = r->volumes.data[i];
		JSON_CLEAN now = *saved_tag(s, "was") ? NULL : successor_of(r, r->state, s);
		if (!*js(now, "Source"))
			continue;

		/* A backup that has both gives the service its own files, unless it used the other one then. */
		CLEAN_FREE char *name = folder_name_or_word(js(now, "Source"));
		bool has_both = has_volume(&contents, name);
		if (has_both && !jb(now, "HadSaved"))
			continue;

		print_choices(s, now, has_both);
		unclear++;
	}

	fflush(stdout);
	if (r->unasked.code)
		return mesh_fail(err, r->unasked.code, "%s", r->unasked.msg);
	if (unclear)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "nothing was restored, because a service would not see the restored files");
	return 0;
}

void restore_free_renamed(struct restore *r)
{
	for (size_t i = 0; i < r->renamed.len; i++) {
		strs_clear(&r->renamed.data[i]->tags);
		free(r->renamed.data[i]);
	}
	vec_fini(&r->renamed);
}
