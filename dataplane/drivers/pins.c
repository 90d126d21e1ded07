/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/drivers/pins.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/os/log.h"
#include "base/core/mem.h"
#include "base/os/spawn.h"

static bool is_bpffs(const char *path)
{
	struct statfs st;
	return statfs(path, &st) == 0 && (unsigned long)st.f_type == BPF_FS_MAGIC;
}

static bool same(const char *a, const char *b)
{
	struct stat x, y;
	return stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

static char *through_init(const char *dir)
{
	return xasprintf("/proc/1/root%s", dir);
}

static int enter_init(void)
{
	CLEAN_CLOSE int ns = open("/proc/1/ns/mnt", O_RDONLY | O_CLOEXEC);
	return ns < 0 || setns(ns, CLONE_NEWNS) ? errno : 0;
}

static int enter_and_mount(const void *dir)
{
	int rc = enter_init();
	return !rc && mount("bpf", dir, "bpf", 0, "mode=0700") ? errno : rc;
}

static int enter_and_unmount(const void *dir)
{
	int rc = enter_init();
	return !rc && umount2(dir, MNT_DETACH) ? errno : rc;
}

/*
 * Mounts (on) or unmounts in the mount namespace of process 1. By a child: a thread cannot leave a namespace that it
 * shares with others.
 */
static int mount_at_init(const char *dir, bool on)
{
	return -abs(spawn_call(on ? enter_and_mount : enter_and_unmount, dir));
}

int pins_mount(const char *dir, char **at, struct mesh_err *err)
{
	CLEAN_FREE char *outside = through_init(dir);
	*at = NULL;
	if (!is_bpffs(dir) && !same("/proc/1/ns/mnt", "/proc/self/ns/mnt")) {
		/* If process 1 does not see dir, nothing can be mounted there. */
		int rc = is_bpffs(outside) ? 0 : same(dir, outside) ? mount_at_init(dir, true) : -ENOENT;
		if (!rc && is_bpffs(outside)) {
			*at = TAKE(outside);
			return 0;
		}
		log_warn("the BPF filesystem ends with this daemon, and the next one begins anew path=%s error=%s "
		         "mend=start meshd without PrivateTmp= and the like, or mount a bpffs there before",
		         dir, mesh_code_text(rc));
	}
	if (!is_bpffs(dir) && mount("bpf", dir, "bpf", 0, "mode=0700") < 0)
		return mesh_fail(err, -errno, "mount bpffs at %s", dir);
	*at = xstrdup(dir);
	return 0;
}

int pins_unmount(const char *dir)
{
	CLEAN_FREE char *outside = through_init(dir);
	int rc = umount2(dir, MNT_DETACH) < 0 && errno != EINVAL && errno != ENOENT ? -errno : 0;
	if (!same("/proc/1/ns/mnt", "/proc/self/ns/mnt") && is_bpffs(outside))
		rc = rc ? rc : mount_at_init(dir, false);
	return rc;
}

bool pins_last(const char *dir)
{
	CLEAN_FREE char *outside = through_init(dir);
	struct stat st;
	/* If process 1 is hidden (in a container), nothing is known: true. */
	return stat("/proc/1/ns/mnt", &st) < 0 || same("/proc/1/ns/mnt", "/proc/self/ns/mnt") || is_bpffs(outside);
}
