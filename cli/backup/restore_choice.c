/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A restore chooses its backup, and which of its files it brings back. */
#include "cli/backup/restore.h"

#include "base/spec/folders.h"
#include "base/text/path.h"
#include "cli/core/show.h"
#include "cli/core/units.h"

static bool is_selected(const struct cli *c, const struct saved *s)
{
	const char *volume = flag_str(c, "volume");
	CLEAN_FREE char *name = folder_name_or_word(volume);
	CLEAN_FREE char *former = folder_name_or_word(saved_tag(s, "was"));

	return *saved_tag(s, "volume") && (!*volume || streq(saved_tag(s, "volume"), name) || streq(former, name));
}

bool saved_is_inside(const struct saved *inner, const struct saved *outer)
{
	if (!*saved_tag(inner, "path") || !*saved_tag(outer, "path") ||
	    !streq(saved_tag(inner, "node"), saved_tag(outer, "node")))
		return false;
	return inner != outer && path_below(saved_tag(inner, "path"), saved_tag(outer, "path"));
}

/* A folder has the files of those inside it, so they are restored with it. */
static bool comes_along(const struct saved_list *selected, const struct saved *s)
{
	bool is_in_one = false;

	for (size_t i = 0; i < selected->len; i++) {
		if (streq(selected->data[i]->id, s->id))
			return false;
		is_in_one |= saved_is_inside(s, selected->data[i]);
	}
	return is_in_one;
}

bool restore_has_image(struct cli *c, const char *name)
{
	JSON_CLEAN here = NULL;
	CLEAN_FREE char *path = url_dup(name);

	return !api_get(c, &here, NULL, "/images/%s/json", path);
}

/* Does this machine lack one of the image's names? */
static bool is_missing(struct cli *c, const struct saved *image)
{
	CLEAN_STRS struct str_list names = { 0 };

	saved_tags(image, "image", &names);
	for (size_t i = 0; i < names.n; i++)
		if (!restore_has_image(c, names.v[i]))
			return true;
	return false;
}

/* A folder comes before those in it, and volumes have no path. */
static int by_path(const void *x, const void *y)
{
	const struct saved *a = *(const struct saved *const *)x;
	const struct saved *b = *(const struct saved *const *)y;

	int order = strcmp(saved_tag(a, "path"), saved_tag(b, "path"));
	if (order)
		return order;
	return strcmp(a->path, b->path);
}

/* Adds what is to be restored from one backup to r->volumes and r->images. */
static void select_contents(struct restore *r, const struct catalog *all, const struct saved *state)
{
	CLEAN_VEC struct saved_list contents = { 0 };
	CLEAN_VEC struct saved_list of_stack = { 0 };
	const struct saved_list *offered = &contents;

	catalog_contents(all, state, &contents);
	if (*flag_str(r->c, "stack")) {
		strs_clear(&r->lacking);
		catalog_stack(all, state, flag_str(r->c, "stack"), &of_stack, &r->lacking);
		offered = &of_stack;
	}

	for (size_t i = 0; i < offered->len; i++) {
		const struct saved *s = restore_as_used_now(r, state, &contents, offered->data[i]);
		if (is_selected(r->c, s))
			vec_push(&r->volumes, s);
		else if (r->whole && is_missing(r->c, s))
			vec_push(&r->images, s);
	}
	for (size_t i = 0; i < contents.len; i++) {
		const struct saved *s = restore_as_used_now(r, state, &contents, contents.data[i]);
		if (comes_along(&r->volumes, s))
			vec_push(&r->volumes, s);
	}

	if (r->volumes.len)
		qsort(r->volumes.data, r->volumes.len, sizeof(*r->volumes.data), by_path);
}

int restore_choose_backup(struct restore *r, const struct catalog *all, const char *cluster, const char *from,
                          struct mesh_err *err)
{
	CLEAN_VEC struct saved_list states = { 0 };
	CLEAN_VEC struct saved_list named = { 0 };

	catalog_states(all, cluster, &states);
	bool only_other_clusters = *cluster && all->n && !states.len;
	if (only_other_clusters && r->whole)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "the backups are of another cluster. Name a --stack or a --volume, or restore on a "
		                 "machine that is in no cluster");
	if (!states.len)
		catalog_states(all, CATALOG_ALL_CLUSTERS, &states);

	catalog_named(&states, from, &named);
	if (catalog_is_mixed(&named))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "the repository has backups of several clusters, which 'meshctl backup ls "
		                 "--repository' shows. Name one with --from CLUSTER or --from CLUSTER/DAY");

	for (size_t i = 0; i < named.len; i++) {
		select_contents(r, all, named.data[i]);
		if (r->whole || r->volumes.len) {
			r->state = named.data[i];
			return 0;
		}
	}

	const char *of_time = *from ? " of that time" : "";
	const char *with_volume = r->whole ? "" : " with such a volume";
	return mesh_fail(err, MESH_E_NOT_FOUND, "the repository has no backup%s%s: see 'meshctl backup ls'", of_time,
	                 with_volume);
}

void restore_print_backup(const struct restore *r)
{
	CLEAN_FREE char *age = age_of(saved_tag(r->state, "backup"));

	printf("Backup %s (%s old) of cluster %s%s\n", saved_tag(r->state, "backup"), age,
	       saved_tag(r->state, "cluster"),
	       saved_is_complete(r->state) || r->state->damaged ? "" : "; it is incomplete, so earlier ones fill in");
	if (!streq(saved_writer(r->state), CATALOG_ORIGINAL))
		printf("It was written by a copy of that cluster (%s).\n", saved_writer(r->state));
	if (r->state->damaged)
		printf("The repository has lost data, so parts of this backup may fail.\n");

	CLEAN_STRS struct str_list paths = { 0 };
	saved_tags(r->state, "left-out", &paths);
	for (size_t i = 0; i < paths.n && !*flag_str(r->c, "volume"); i++)
		printf("  %s is left out: the backup does not have this bind mount\n", paths.v[i]);
	for (size_t i = 0; i < r->lacking.n && !*flag_str(r->c, "volume"); i++)
		printf("  volume %s: not restored, because no backup has it\n", r->lacking.v[i]);
}

const char *restore_saved_at(const struct restore *r, const struct saved *s)
{
	CLEAN_STRS struct str_list parts = { 0 };
	CLEAN_FREE char *part = saved_part(s);

	saved_tags(r->state, "part", &parts);
	return saved_tag(strs_has(&parts, part) ? r->state : s, "backup");
}

bool restore_is_of_backup(const struct restore *r, const struct saved *s)
{
	return streq(restore_saved_at(r, s), saved_tag(r->state, "backup"));
}

void restore_print_volume(const struct restore *r, const struct saved *s)
{
	printf("  volume %s of node %s", saved_title(s), saved_tag(s, "hostname"));
	if (*saved_tag(s, "was"))
		printf(", saved as %s", saved_tag(s, "was"));
	if (!restore_is_of_backup(r, s))
		printf(", as of %s", saved_tag(s, "backup"));
}
