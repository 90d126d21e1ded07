/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/standalone/stored.h"

#include <dirent.h>
#include <errno.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "control/agent/core/agent_state.h"

#define OBJECT_MAX (1u << 20)

char *stored_path(const struct agent *a, const char *folder, const char *id)
{
	return xasprintf("%s/%s/%s", a->state_dir, folder, id);
}

int stored_write(const struct agent *a, const char *folder, const char *id, const struct schema *s, const void *object,
                 struct mesh_err *err)
{
	CLEAN_BUF struct buf b = { 0 };
	CLEAN_FREE char *path = stored_path(a, folder, id);
	sch_encode(s, object, &b);
	if (b.len > OBJECT_MAX)
		return mesh_fail(err, MESH_E_INVALID, "name, labels and options take %zu bytes; at most %u are stored",
		                 b.len, OBJECT_MAX);
	return fs_write(path, b.data, b.len, 0600, FS_SYNC, err);
}

int stored_load(struct agent *a, const char *folder, const struct schema *s,
                bool (*take)(struct agent *a, const char *id, void *object), struct mesh_err *err)
{
	CLEAN_FREE char *dir = stored_path(a, folder, "");
	int rc = fs_make_dirs(dir, 0700, err);
	CLEAN_DIR DIR *d = rc ? NULL : opendir(dir);
	if (!d)
		return rc ? rc : mesh_fail(err, -errno, "cannot read '%s'", dir);
	for (struct dirent *e; (e = readdir(d));) {
		if (!mesh_id_valid(e->d_name))
			continue;
		CLEAN_BUF struct buf b = { 0 };
		struct mesh_err why = { 0 };
		CLEAN_FREE char *path = stored_path(a, folder, e->d_name);
		void *object = sch_new(s);
		if (fs_read(path, OBJECT_MAX, &b, &why) || sch_decode(s, object, b.data, b.len) ||
		    !take(a, e->d_name, object)) {
			log_error(
				"a file cannot be read, so containers lack one of their networks path=%s reason=\"%s\"",
				path, mesh_err_text(&why, MESH_E_CORRUPT));
			sch_free(s, object);
		}
	}
	return 0;
}
