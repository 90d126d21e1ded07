/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/shared/subpath.h"

#include <limits.h>
#include <sys/mount.h>
#include <sys/stat.h>

#include "base/os/io.h"

/* The mount point is of the kind that the subpath has now: a directory or a file. */
static int mount_at(int fd, const char *point)
{
	struct stat st;
	if (fstat(fd, &st))
		return -1;
	(void)(S_ISDIR(st.st_mode) ? unlink(point) : rmdir(point));
	if ((S_ISDIR(st.st_mode) ? mkdir(point, 0700) : mknod(point, S_IFREG | 0600, 0)) && errno != EEXIST)
		return -1;
	int tree = open_tree(fd, "", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH | AT_RECURSIVE);
	int rc = tree < 0 ? -1 : move_mount(tree, "", AT_FDCWD, point, MOVE_MOUNT_F_EMPTY_PATH);
	if (!rc)
		close(tree);
	return rc;
}

static bool read_path(FILE *list, char out[PATH_MAX])
{
	for (int n = 0, c; n < PATH_MAX && (c = getc(list)) != EOF; n++)
		if (!(out[n] = (char)c))
			return true;
	return false;
}

int subpaths_mount(char *why, size_t cap)
{
	char volume[PATH_MAX], path[PATH_MAX], point[32];
	CLEAN_FILE FILE *list = fopen(SUBPATH_LIST, "re");
	int rc = 0;
	for (size_t n = 0; list && !rc && read_path(list, volume) && read_path(list, path); n++) {
		int fd = subpath_open(volume, path);
		snprintf(point, sizeof(point), SUBPATH_MOUNT, n);
		rc = fd < 0 ? -1 : mount_at(fd, point);
		if (rc)
			subpath_why(path, why, cap);
		if (fd >= 0)
			close(fd);
	}
	return rc;
}
