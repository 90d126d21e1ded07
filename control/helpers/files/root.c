/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/files/files.h"
#include "control/helpers/shared/jail.h"
#include "control/helpers/shared/overlay.h"
#include "control/helpers/shared/subpath.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

static int fail(char *why, const char *what)
{
	int code = errno;
	snprintf(why, TAR_WHY, "%.150s: %s", what, strerror(code));
	return code ? code : EIO;
}

/* Takes fd, which may be -1 with errno. */
static int change_root(int fd, char *why)
{
	return fd < 0 || !jail_enter(fd) || close(fd) ? fail(why, "the container's root") : 0;
}

static int join(const struct files_request *r, char *why)
{
	char path[64];
	snprintf(path, sizeof(path), "/proc/%d/root", r->pid);
	int root = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
	snprintf(path, sizeof(path), "/proc/%d/ns/mnt", r->pid);
	int ns = open(path, O_RDONLY | O_CLOEXEC);
	if (root < 0 || ns < 0 || setns(ns, CLONE_NEWNS))
		return fail(why, "the container's mounts");
	close(ns);
	return change_root(root, why);
}

/* Creates a mount point. The runtime does so only when the container starts. */
static void make_target(const char *target, bool directory)
{
	char path[PATH_MAX];
	snprintf(path, sizeof(path), "%s", target);
	for (char *p = path + 1; (p = strchr(p, '/')); p++) {
		*p = 0;
		(void)mkdir(path, 0755); /* move_mount reports the error */
		*p = '/';
	}
	if (directory)
		(void)mkdir(path, 0755);
	else
		(void)mknod(path, S_IFREG | 0644, 0); /* an open would act on a device or FIFO of the image */
}

/* A mount namespace of this process, which goes with it. */
static int make(const struct files_request *r, char *why)
{
	int source[FILES_BINDS_MAX];
	if (unshare(CLONE_NEWNS) || mount(NULL, "/", NULL, MS_SLAVE | MS_REC, NULL))
		return fail(why, "a mount namespace");
	if (chdir(r->dir) || overlay_mount_root(r->lower))
		return fail(why, "mount the root filesystem");
	if (r->binds && subpaths_mount(why, TAR_WHY))
		return EINVAL;
	/* Sources are the host's, targets the container's: links in there lead nowhere else. */
	for (int i = 0; i < r->binds; i++)
		source[i] = open_tree(AT_FDCWD, r->bind[i].source, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_RECURSIVE);
	int rc = change_root(open("rootfs", O_PATH | O_DIRECTORY | O_CLOEXEC), why);
	if (!rc && r->workdir)
		make_target(r->workdir, true);
	for (int i = 0; i < r->binds && !rc; i++) {
		struct stat st;
		const char *target = r->bind[i].target;
		if (source[i] < 0)
			continue; /* missing: a secret of an ended container, or a host directory that was deleted */
		make_target(target, !fstat(source[i], &st) && S_ISDIR(st.st_mode));
		if (move_mount(source[i], "", AT_FDCWD, target, MOVE_MOUNT_F_EMPTY_PATH) ||
		    (r->bind[i].read_only && mount(NULL, target, NULL, MS_REMOUNT | MS_BIND | MS_RDONLY, NULL)))
			rc = fail(why, target);
		close(source[i]);
	}
	if (!rc && r->read_only && mount(NULL, "/", NULL, MS_REMOUNT | MS_BIND | MS_RDONLY, NULL))
		rc = fail(why, "the container's root");
	return rc;
}

int files_enter(const struct files_request *r, char why[TAR_WHY])
{
	bool writes = !strcmp(r->verb, "put");
	unsigned flags = (writes ? 0 : JAIL_READ_ONLY) | (strcmp(r->verb, "export") ? JAIL_MOUNTS : 0);
	closefrom(3);
	confine_open_reports();
	int rc = r->pid > 0 ? join(r, why) : make(r, why);
	if (!rc)
		rc = change_root(jail_open(AT_FDCWD, "/", flags), why);
	if (rc)
		return rc;

	jail_forget_environment();
	confine(&(struct confine){ .name = "mesh-files",
	                           .caps = writes ? JAIL_WRITE_CAPS : JAIL_READ_CAPS,
	                           .has_root = true,
	                           .calls = writes ? JAIL_WRITE_CALLS : JAIL_READ_CALLS });
	return 0;
}
