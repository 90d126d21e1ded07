/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/folder_list.h"

#include <unistd.h>

#include "base/os/log.h"
#include "base/core/mem.h"
#include "base/os/clock.h"
#include "base/spec/folders.h"
#include "base/text/path.h"
#include "control/agent/volume/folder.h"
#include "control/agent/volume/folder_walk.h"
#include "control/agent/volume/lock.h"

/* Adds the descriptions of all folders. The caller clears the list. */
static void read_all(const char *dir, struct agent_volumes *out)
{
	CLEAN_STRS struct str_list names = { 0 };
	(void)volumes_list(dir, &names); /* The survey reports a directory that cannot be read. */

	for (size_t i = 0; i < names.n; i++) {
		struct agent_volume v;
		if (!folder_is_name(names.v[i]) || volume_read(dir, names.v[i], &v))
			continue;
		if (v.path)
			*LIST_ADD(out) = v;
		else
			sch_clear(&agent_volume_schema, &v);
	}
}

/* Returns the missing folder whose data is at the path, or NULL. */
static const struct agent_volume *moved_to(const struct agent_volumes *all, const char *path)
{
	LIST_EACH(all, const struct agent_volume, v)
		if (!streq(v->path, path) && folder_proof_matches(&v->proof, path) && volume_is_missing(v))
			return v;
	return NULL;
}

static bool is_same_directory(const struct agent_volume *v, const char *path)
{
	return !streq(v->path, path) && folder_proof_is_at(&v->proof, path) && folder_proof_is_at(&v->proof, v->path);
}

static void describe(const char *dir, char *name, char *path)
{
	struct agent_volumes all = { 0 };
	read_all(dir, &all);

	char driver[] = "local";
	struct agent_volume v = { .name = name, .driver = driver, .created_at = clock_wall_ns(), .path = path };
	const struct agent_volume *former = moved_to(&all, path);
	LIST_EACH(&all, const struct agent_volume, other)
		if (is_same_directory(other, path) && !v.proof.written) {
			v.proof = other->proof;
			v.proof.moved_from = NULL;
		}
	if (former) {
		v.proof = former->proof;
		v.proof.moved_from = former->path;
	}
	v.proof.watched = true;

	struct mesh_err err = { 0 };
	if (volume_make(dir, &v, &err))
		log_warn("cannot list a folder as a volume path=%s reason=\"%s\"", path, err.msg);
	sch_list_clear(&agent_volume_schema, &all);
}

void folders_register(const char *dir, const struct str_list *paths)
{
	for (size_t i = 0; i < paths->n; i++) {
		char *path = paths->v[i];
		if (*path != '/' || (!folder_is_shared(path) && access(path, F_OK)))
			continue;

		CLEAN_FREE char *name = folder_name(path);
		CLEAN_FREE char *described = xasprintf("%s/%s", dir, name);
		if (access(described, F_OK))
			describe(dir, name, path);
	}
}

static void refresh(const char *dir, const char *name, struct folder_watch *watch)
{
	SCH_LOCAL(agent_volume, v);
	SCH_LOCAL(folder_proof, before);
	if (volume_read(dir, name, &v) || !v.path || !folder_is_local(v.path))
		return;

	sch_copy(&folder_proof_schema, &before, &v.proof);
	v.proof.written = v.proof.written || folder_watch_written(watch, &v);
	v.proof.watched = true;
	if (!volume_is_missing(&v))
		folder_proof_update(&v.proof, v.path, v.created_at);

	struct mesh_err err = { 0 };
	if (!sch_equal(&folder_proof_schema, &before, &v.proof) && volume_rewrite(dir, &v, &err))
		log_warn("the loss of a folder may not be noticed path=%s reason=\"%s\"", v.path, err.msg);
}

void folders_refresh(const char *dir, const char *name, struct folder_watch *watch)
{
	char *key = (char *)(uintptr_t)name;
	volume_lock(&key, 1);
	refresh(dir, name, watch);
	volume_unlock(&key, 1);
}

static int renew(const char *dir, const char *name, struct mesh_err *err)
{
	SCH_LOCAL(agent_volume, v);
	if (volume_read(dir, name, &v) || !v.path)
		return 0;

	folder_proof_reset(&v.proof);
	folder_proof_update(&v.proof, v.path, 0);
	return volume_rewrite(dir, &v, err);
}

int folders_renew(const char *dir, const char *path, struct mesh_err *err)
{
	struct agent_volumes all = { 0 };
	int rc = 0;
	read_all(dir, &all);

	LIST_EACH(&all, struct agent_volume, v) {
		if (rc || !path_below(v->path, path))
			continue;
		volume_lock(&v->name, 1);
		rc = renew(dir, v->name, err);
		volume_unlock(&v->name, 1);
	}

	sch_list_clear(&agent_volume_schema, &all);
	return rc;
}

void folders_look(const char *dir, const struct str_list *paths, struct wire_volumes *out)
{
	struct agent_volumes all = { 0 };
	if (paths->n)
		read_all(dir, &all);

	for (size_t i = 0; i < paths->n && out->paths.n < WIRE_PATHS_MAX; i++) {
		struct wire_path *found = LIST_ADD(&out->paths);
		folder_look(paths->v[i], found);

		const struct agent_volume *former = moved_to(&all, paths->v[i]);
		if (former)
			found->moved_from = xstrdup(former->path);
		LIST_EACH(&all, const struct agent_volume, v)
			if (is_same_directory(v, paths->v[i]))
				strs_add(&found->same_as, v->path);
			else if (!streq(v->path, paths->v[i]) && folder_proof_matches(&v->proof, paths->v[i]))
				strs_add(&found->copy_of, v->path);
	}
	sch_list_clear(&agent_volume_schema, &all);
}
