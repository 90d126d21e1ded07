/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Mounts the layers of an image as one directory, for code in this process that reads the image's files. A thread makes
 * the mount in a mount namespace of its own and ends, so the mount appears in no other namespace. The open descriptor
 * keeps it.
 */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>

#include "base/core/mem.h"
#include "control/blocking/thread.h"
#include "control/helpers/shared/overlay.h"
#include "control/image/images.h"

struct view {
	const char *lower;
	int fd, error;
};

static void *make(void *arg)
{
	struct view *v = arg;
	char dir[] = "/tmp/.mesh-view-XXXXXX";
	bool made = mkdtemp(dir) != NULL;
	if (!made || unshare(CLONE_NEWNS) || mount(NULL, "/", NULL, MS_SLAVE | MS_REC, NULL) ||
	    mount("tmpfs", dir, "tmpfs", MS_NOSUID | MS_NODEV, "size=64k") || chdir(dir) || mkdir("root", 0700) ||
	    overlay_mount(v->lower, "root", ""))
		v->error = errno;
	else if ((v->fd = open("root", O_PATH | O_DIRECTORY | O_CLOEXEC)) < 0)
		v->error = errno;
	return made ? xstrdup(dir) : NULL;
}

const char *image_rootfs(const struct image *i, struct mesh_err *err)
{
	struct image *im = (struct image *)(uintptr_t)i;
	struct view v = { im->lower, -1, 0 };
	void *dir = NULL;
	if (im->rootfs)
		return im->rootfs;
	int rc = work_thread_call(make, &v, &dir);
	if (dir)
		(void)rmdir(dir); /* only the thread's namespace had a mount here */
	free(dir);
	if (rc || v.error) {
		(void)mesh_fail(err, rc ? rc : -v.error, "cannot mount the layers of image %.19s", im->id);
		return NULL;
	}
	im->view = v.fd;
	im->rootfs = xasprintf("/proc/%d/fd/%d", (int)getpid(), v.fd);
	return im->rootfs;
}
