/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/node/state_disk.h"

#include <unistd.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "control/blocking/fstab.h"
#include "control/meshd/node/state.h"

static bool has(const char *dir, const char *name)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", dir, name);
	return access(path, F_OK) == 0;
}

/* NULL: this daemon has no mark. */
static char *mark_path(const struct options *o)
{
	struct stat st;
	if (options_state_is_argument(o) || stat(o->config, &st) || !S_ISREG(st.st_mode))
		return NULL;
	return xasprintf("%s.node", o->config);
}

void state_disk_mark(const struct options *o)
{
	static const char text[] =
		"This machine is a node of a cluster. While this file exists, meshd waits for its state.\n";
	struct mesh_err err = { 0 };
	CLEAN_FREE char *path = mark_path(o);
	if (path && access(path, F_OK) && fs_write(path, text, sizeof(text) - 1, 0644, FS_SYNC, &err))
		log_warn("cannot record that this machine is a node, so it may start empty if its disk is late "
		         "reason=\"%s\"",
		         err.msg);
}

void state_disk_unmark(const struct options *o)
{
	CLEAN_FREE char *path = mark_path(o);
	if (!path || unlink(path))
		return;
	char *slash = strrchr(path, '/');
	if (slash)
		slash[1] = '\0';
	(void)fs_sync_dir(slash ? path : ".", NULL); /* a mark that comes back only makes the daemon wait */
}

/* A part of them is damage, which mend.h deals with. */
static bool has_cluster_files(const char *dir)
{
	for (const char *const *name = state_cluster_files; *name; name++)
		if (!streq(*name, "dataplane.state") && has(dir, *name)) /* standalone containers write that one too */
			return true;
	return false;
}

char *state_disk_missing(const struct options *o)
{
	/* A daemon that has run since the boot has used the directory as it is. */
	CLEAN_FREE char *mount = has(o->run, "crun") ? NULL : fstab_missing(o->state, false);
	if (mount)
		return xasprintf(
			"its state directory %s is on %s, which is not mounted: mount it, or give it the option "
			"noauto in " FSTAB,
			o->state, mount);

	CLEAN_FREE char *mark = mark_path(o);
	if (mark && access(mark, F_OK) == 0 && !has_cluster_files(o->state))
		return xasprintf(
			"this machine is a node of a cluster, but %s does not have its state: mount its disk, or "
			"remove %s to begin as a new machine",
			o->state, mark);
	return NULL;
}
