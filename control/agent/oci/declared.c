/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/oci/declared.h"

#include "base/core/mem.h"
#include "base/text/path.h"

static bool has_path(const struct str_list *paths, const char *path)
{
	for (size_t i = 0; i < paths->n; i++)
		if (path_same(paths->v[i], path))
			return true;
	return false;
}

static bool spec_mounts(const struct md_task *t, const char *target)
{
	const struct md_container_spec *c = t->spec.container;
	for (size_t i = 0; c && i < c->mounts.n; i++)
		if (path_same(c->mounts.v[i].target, target))
			return true;
	return false;
}

static bool is_within(const char *path, const struct str_list *dirs)
{
	CLEAN_FREE char *inner = path_in_root(path);
	for (size_t i = 0; i < dirs->n; i++) {
		CLEAN_FREE char *outer = path_in_root(dirs->v[i]);
		if (path_below(inner, outer))
			return true;
	}
	return false;
}

void declared_targets(const struct md_task *t, const struct str_list *of_image, struct str_list *out)
{
	CLEAN_STRS struct str_list only_kept = { 0 };
	LIST_EACH(&t->anonymous, const struct str_pair, kept)
		if (!spec_mounts(t, kept->key) && !(of_image && strs_has(of_image, kept->key)))
			strs_add(&only_kept, kept->key);

	for (size_t i = 0; of_image && i < of_image->n; i++) {
		const char *target = of_image->v[i];

		/* A new volume would hide the files that an earlier image has written there. */
		bool hides_data = !smap_get(&t->anonymous, target) && is_within(target, &only_kept);
		if (target[0] == '/' && !hides_data && !spec_mounts(t, target) && !has_path(out, target))
			strs_add(out, target);
	}
	strs_add_all(out, &only_kept);
}
