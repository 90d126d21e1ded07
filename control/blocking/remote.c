/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/blocking/remote.h"

#include <mntent.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/core/mem.h"
#include "base/text/path.h"

typedef bool (*mount_fn)(const struct mntent *m);

/* davfs2, MooseFS and mountpoint-s3 have no subtype, and name themselves in the source. */
static bool is_fuse_share(const char *source)
{
	static const char *const prefixes[] = { "http://", "https://", "mfs#", "mountpoint-s3" };
	for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++)
		if (starts_with(source, prefixes[i]))
			return true;
	return false;
}

static bool is_share(const struct mntent *m)
{
	static const char *const prefixes[] = {
		"9p",
		"afs",
		"beegfs",
		"ceph",
		"cifs",
		"gfs2",
		"gpfs",
		"lustre",
		"nfs",
		"ocfs2",
		"smb",
		"virtiofs",
		"fuse.blobfuse",
		"fuse.ceph",
		"fuse.curlftpfs",
		"fuse.cvmfs",
		"fuse.davfs",
		"fuse.gcsfuse",
		"fuse.geesefs",
		"fuse.glusterfs",
		"fuse.goofys",
		"fuse.juicefs",
		"fuse.lizardfs",
		"fuse.mfs",
		"fuse.rclone",
		"fuse.s3",
		"fuse.seaweedfs",
		"fuse.sshfs",
		"fuse.vmhgfs",
	};
	for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++)
		if (starts_with(m->mnt_type, prefixes[i]))
			return true;
	return streq(m->mnt_type, "fuse") && is_fuse_share(m->mnt_fsname);
}

static bool has_server(const struct mntent *m)
{
	return is_share(m) || starts_with(m->mnt_type, "fuse");
}

static bool is_below(const char *path, const char *dir)
{
	size_t n = strlen(dir);
	return !strncmp(path, dir, n) && path[n] == '/' && path[n + 1];
}

static bool has_mount(mount_fn counts, int pid, const char *top, const char *path)
{
	CLEAN_FREE char *table = xasprintf("/proc/%d/mounts", pid);
	char line[16384];
	struct mntent m;
	bool found = false;
	FILE *f = setmntent(table, "re");
	if (!f)
		return false;
	while (!found && getmntent_r(f, &m, line, sizeof(line)))
		found = counts(&m) && is_below(m.mnt_dir, top) &&
		        (streq(m.mnt_dir, path) || is_below(m.mnt_dir, path) || is_below(path, m.mnt_dir));
	endmntent(f);
	return found;
}

bool remote_path(int pid, const char *top, const char *path)
{
	return has_mount(has_server, pid, top, path);
}

bool remote_share_path(const char *path)
{
	return has_mount(is_share, getpid(), "", path);
}

/* Stops at a file server's mount, and sets remote. trusted: the path is read up to its first link, wherever that is. */
static char *follow_links(mount_fn counts, const char *path, bool trusted, bool *remote)
{
	char target[PATH_MAX];
	char *at = path_clean(path);
	for (size_t n = 0, links = 0; at[n] && links < MAXSYMLINKS;) {
		size_t parent = n;
		n += 1 + strcspn(at + n + 1, "/");
		CLEAN_FREE char *part = xstrndup(at, n),
				*probe = xasprintf("%s/.", part); /* nothing is mounted below probe */
		*remote = (links || !trusted) && has_mount(counts, getpid(), "", at[n] ? probe : part);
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
	free(follow_links(has_server, path, true, &remote));
	return remote;
}

bool remote_share_link(const char *path)
{
	bool remote = false;
	free(follow_links(is_share, path, true, &remote));
	return remote;
}

char *remote_resolve(const char *path)
{
	bool remote;
	return follow_links(has_server, path, false, &remote);
}
