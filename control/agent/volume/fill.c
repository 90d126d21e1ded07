/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/fill.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "base/os/fs.h"
#include "base/core/mem.h"
#include "base/os/spawn.h"
#include "control/agent/oci/user.h"
#include "control/agent/volume/lock.h"
#include "control/agent/volume/volume_disk.h"
#include "control/agent/volume/written.h"
#include "control/helpers/shared/subpath.h"

/* Beside _data: */
#define PARTIAL "/../filling"
#define WHOLE "/../filled"

/*
 * cp runs in the source, because a path through /proc for each file is slow. It gets no search paths: a
 * relative one would lead to the image's programs and libraries.
 */
static int copy_tree(const char *volume, const char *from, const char *to, struct mesh_err *err)
{
	CLEAN_FREE char *target = *to == '/' ? xstrdup(to) : xasprintf("/proc/%d/cwd/%s", getpid(), to);
	/* Without these, cp maps and unmaps its buffer for each file that it copies to another file system. */
	static const char *const env[] = { "MALLOC_MMAP_THRESHOLD_=1048576", "MALLOC_TRIM_THRESHOLD_=4194304", NULL };
	const struct spawn cp = { .argv = (const char *[]){ "/bin/cp", "-a", "--", ".", target, NULL },
		                  .env = env,
		                  .cwd = from };
	int rc = spawn_run(&cp, -1);
	return rc ? mesh_fail(err, MESH_E_RUNTIME,
	                      "volume %s: copy from the image failed (cp: %d; volume-nocopy goes without)", volume, rc)
	          : 0;
}

/* Can names be moved from the volume's folder into its data? Not across a mount or a link. */
static bool can_stage(const char *dir, const struct oci_copy *c)
{
	CLEAN_FREE char *inside = xasprintf("%s/", dir);
	struct statx st;
	return starts_with(c->path, inside) && streq(c->subpath, ".") &&
	       !statx(AT_FDCWD, c->path, AT_SYMLINK_NOFOLLOW, STATX_TYPE, &st) && S_ISDIR(st.stx_mode) &&
	       !(st.stx_attributes & STATX_ATTR_MOUNT_ROOT);
}

/* The directory itself stays, because a container may have it mounted. What that has written meanwhile stays too. */
static int move_in(const char *data, int to, struct mesh_err *err)
{
	CLEAN_FREE char *whole = xasprintf("%s" WHOLE "/.", data), *folder = xasprintf("%s" WHOLE, data);
	CLEAN_DIR DIR *d = opendir(whole);
	bool left = false;
	if (!d)
		return 0;
	for (const struct dirent *e; (e = readdir(d));) {
		if (streq(e->d_name, ".") || streq(e->d_name, ".."))
			continue;
		if (!faccessat(to, e->d_name, F_OK, AT_SYMLINK_NOFOLLOW))
			left = true;
		else if (renameat(dirfd(d), e->d_name, to, e->d_name))
			return mesh_fail(err, -errno, "cannot fill '%s'", data);
	}
	int rc = left ? 0 : copy_tree(data, whole, data, err); /* only the directory's attributes are left */
	fs_remove_tree(folder);
	return rc;
}

static int stage(const char *data, const char *from, int to, struct mesh_err *err)
{
	CLEAN_FREE char *partial = xasprintf("%s" PARTIAL, data), *whole = xasprintf("%s" WHOLE, data);
	fs_remove_tree(partial);
	int rc = copy_tree(data, from, partial, err);
	if (!rc && rename(partial, whole))
		rc = mesh_fail(err, -errno, "cannot fill '%s'", data);
	fs_remove_tree(partial);
	return rc ? rc : move_in(data, to, err);
}

static int fill(const char *dir, const char *rootfs, const struct oci_copy *c, struct mesh_err *err)
{
	CLEAN_CLOSE int part = subpath_open(c->path, c->subpath);
	CLEAN_FREE char *to = xasprintf("/proc/%d/fd/%d/.", getpid(), part);
	/* The start of the container says what is wrong with a subpath. */
	if (part < 0 || access(to, F_OK))
		return 0;
	bool staged = can_stage(dir, c);
	if (staged && move_in(c->path, part, err))
		return err->code;
	if (!volume_empty(to))
		return 0;
	CLEAN_CLOSE int fd = oci_open_in_root(rootfs, c->target, O_PATH | O_DIRECTORY);
	struct stat st;
	if (fd < 0 || fstat(fd, &st))
		return 0; /* the image has nothing there */
	CLEAN_FREE char *from = xasprintf("/proc/%d/fd/%d/.", getpid(), fd);
	if (chown(to, st.st_uid, st.st_gid) || chmod(to, st.st_mode & 07777))
		return mesh_fail(err, -errno, "%s (volume-nocopy leaves it as it is)", c->path);
	return staged && !volume_empty(from) ? stage(c->path, from, part, err) : copy_tree(c->path, from, to, err);
}

static bool is_new_and_anonymous(const char *dir, const struct oci_copy *c)
{
	if (!can_stage(dir, c))
		return false;

	const char *below = c->path + strlen(dir) + 1;
	CLEAN_FREE char *name = xasprintf("%.*s", (int)strcspn(below, "/"), below);
	SCH_LOCAL(agent_volume, v);
	return !volume_read(dir, name, &v) && smap_get(&v.labels, VOLUME_ANONYMOUS) && volume_empty(c->path);
}

int volume_fill(const char *dir, const char *rootfs, const struct oci_copy *c, struct mesh_err *err)
{
	volume_lock(&c->path, 1);
	bool is_watched = is_new_and_anonymous(dir, c);
	int rc = fill(dir, rootfs, c, err);
	if (!rc && is_watched)
		volume_note_filled(c->path);
	volume_unlock(&c->path, 1);
	return rc;
}
