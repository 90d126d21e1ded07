/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/blocking/remote.h"

#include <mntent.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/core/mem.h"
#include "base/text/path.h"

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

/* Stops at a file server's mount, and sets remote. trusted: the path is read up to its first link, wherever that is. */
static char *follow_links(const char *path, bool trusted, bool *remote)
{
	char target[PATH_MAX];
	char *at = path_clean(path);
	for (size_t n = 0, links = 0; at[n] && links < MAXSYMLINKS;) {
		size_t parent = n;
		n += 1 + strcspn(at + n + 1, "/");
		CLEAN_FREE char *part = xstrndup(at, n),
				*probe = xasprintf("%s/.", part); /* nothing is mounted below probe */
		*remote = (links || !trusted) && remote_path(getpid(), "", at[n] ? probe : part);
		if (*remote)
			break;
		int len = (int)readlink(part, target, sizeof(target));
		if (len <= 0)
			continue;
		CLEAN_FREE char *next =
			xasprintf("%.*s/%.*s%s", *target == '/' ? 0 : (int)parent, at, len, target, at + n);
		free(at);
		at = path_clean(next);
		n = 0;
		links++;
	}
	return at;
}

bool remote_link(const char *path)
{
	bool remote = false;
	free(follow_links(path, true, &remote));
	return remote;
}

char *remote_resolve(const char *path)
{
	bool remote;
	return follow_links(path, false, &remote);
}
