/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A restore fills what a service uses now, which may have another path or name than in the backup. */
#include "cli/backup/restore.h"

#include "base/spec/folders.h"
#include "cli/volume/successor.h"

int restore_ask_mounts(struct restore *r, struct mesh_err *err)
{
	int rc = api_get(r->c, &r->services, err, "/services");
	if (rc)
		return rc;
	return api_get(r->c, &r->listed, err, "/_mesh/volumes");
}

static struct successor successor_of(const struct restore *r, const struct saved *state, const struct saved *s)
{
	CLEAN_STRS struct str_list facts = { 0 };
	CLEAN_STRS struct str_list mounts = { 0 };
	CLEAN_FREE char *prefix = xasprintf("%s ", saved_tag(s, "volume"));

	saved_tags(state, "mount", &facts);
	for (size_t i = 0; i < facts.n; i++)
		if (starts_with(facts.v[i], prefix))
			strs_add(&mounts, facts.v[i] + strlen(prefix));
	return successor_find(r->services, jo(r->listed, "Volumes"), saved_title(s), &mounts);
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

	const struct successor now = successor_of(r, state, s);
	if (!now.source)
		return s;

	CLEAN_FREE char *name = folder_name_or_word(now.source);
	CLEAN_FREE char *asked = folder_name_or_word(flag_str(r->c, "volume"));
	if (has_volume(contents, name) || (!now.is_same_data && !streq(asked, name)))
		return s;
	return rename_saved(r, s, now.source);
}

int restore_check_renamed(const struct restore *r, struct mesh_err *err)
{
	CLEAN_VEC struct saved_list contents = { 0 };
	size_t unclear = 0;

	catalog_contents(r->all, r->state, &contents);
	for (size_t i = 0; i < r->volumes.len; i++) {
		const struct saved *s = r->volumes.data[i];
		const struct successor now = successor_of(r, r->state, s);
		if (*saved_tag(s, "was") || !now.source)
			continue;

		/* A backup that has both gives the service its own files, unless it used the other one then. */
		CLEAN_FREE char *name = folder_name_or_word(now.source);
		bool has_both = has_volume(&contents, name);
		if (has_both && !*saved_fact(r->state, "mount", saved_tag(s, "volume")))
			continue;

		unclear++;
		printf("  the backup has %s, but service %s now has %s at %s\n", saved_title(s), now.service,
		       now.source, now.target);
		if (!has_both)
			printf("      to fill %s with these files, restore with: --volume %s\n", now.source,
			       now.source);
		printf("      to fill %s, first let the service mount it again\n", saved_title(s));
	}

	fflush(stdout);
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
	json_decref(r->services);
	json_decref(r->listed);
}
