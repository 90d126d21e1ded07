/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Version 0.5.0 took a write to __pycache__ for one of data. Only that version has chosen the sample of a proof there. */
#include <sys/param.h>

#include "base/core/mem.h"
#include "base/os/log.h"
#include "base/spec/folders.h"
#include "control/agent/volume/binds.h"
#include "control/agent/volume/folder.h"
#include "control/agent/volume/folder_walk.h"
#include "control/agent/volume/volume_disk.h"
#include "control/blocking/remote.h"
#include "control/migrate/disk_conversions.h"

#define WALK_MAX 200000

static bool is_unchanged(void *since, const char *, const struct stat *st)
{
	return folder_time(st->st_ctim) < *(const int64_t *)since;
}

/* Files that came by another path, or by a restore, may be data although they are older than the first task. */
static bool has_only_cached_writes(const char *state_dir, const struct agent_volume *v)
{
	CLEAN_FREE char *real = remote_resolve(v->path);
	if (v->restored || v->proof.moved_from || !streq(real, v->path) || !folder_proof_is_at(&v->proof, v->path))
		return false;

	int64_t first_use = binds_first_use(state_dir, v->path);
	int64_t since = MIN(first_use, v->created_at);
	return first_use != INT64_MAX && !v->proof.disks.n && folder_walk(v->path, WALK_MAX, is_unchanged, &since);
}

static void convert(const char *state_dir, const char *dir, const char *name)
{
	SCH_LOCAL(agent_volume, v);
	if (volume_read(dir, name, &v) || !v.path || !v.proof.sample ||
	    !strstr(v.proof.sample, FOLDER_PYTHON_CACHE "/"))
		return;
	if (!has_only_cached_writes(state_dir, &v))
		return;

	v.proof.written = false;
	free(TAKE(v.proof.sample));

	struct mesh_err err = { 0 };
	if (volume_rewrite(dir, &v, &err))
		log_warn("a folder with only a cache still counts as written path=%s reason=\"%s\"", v.path, err.msg);
}

int migrate_cached_folders(const char *state_dir, struct mesh_err *)
{
	CLEAN_FREE char *dir = xasprintf("%s/volumes", state_dir);
	CLEAN_STRS struct str_list names = { 0 };
	(void)volumes_list(dir, &names); /* A later start converts what cannot be listed now. */

	for (size_t i = 0; i < names.n; i++)
		if (folder_is_name(names.v[i]))
			convert(state_dir, dir, names.v[i]);
	return 0;
}
