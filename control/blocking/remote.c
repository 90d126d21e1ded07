/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/blocking/remote.h"

#include <mntent.h>
#include <stdio.h>

#include "base/mem.h"

static bool has_server(const char *type)
{
	static const char *const prefixes[] = { "nfs", "cifs",   "smb",    "fuse", "ceph", "9p",   "virtiofs",
		                                "afs", "lustre", "beegfs", "gpfs", "gfs2", "ocfs2" };
	for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++)
		if (starts_with(type, prefixes[i]))
			return true;
	return false;
}

static bool is_below(const char *path, const char *dir)
{
	size_t n = strlen(dir);
	return !strncmp(path, dir, n) && path[n] == '/' && path[n + 1];
}

bool remote_path(int pid, const char *top, const char *path)
{
	CLEAN_FREE char *table = xasprintf("/proc/%d/mounts", pid);
	char line[16384];
	struct mntent m;
	bool found = false;
	FILE *f = setmntent(table, "re");
	if (!f)
		return false;
	while (!found && getmntent_r(f, &m, line, sizeof(line)))
		found = has_server(m.mnt_type) && is_below(m.mnt_dir, top) &&
		        (streq(m.mnt_dir, path) || is_below(m.mnt_dir, path) || is_below(path, m.mnt_dir));
	endmntent(f);
	return found;
}
