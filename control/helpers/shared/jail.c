/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/shared/jail.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/os/sandbox_root.h"

#define DIRECTORY (O_RDONLY | O_DIRECTORY | O_CLOEXEC)

static int copy_mount(int dir, unsigned flags)
{
	return open_tree(dir, "",
	                 OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH |
	                         (flags & JAIL_MOUNTS ? AT_RECURSIVE : 0));
}

/* Paths from "/" still begin below the mount. No other namespace hears of it. */
static bool attach_privately(int tree)
{
	return !unshare(CLONE_NEWNS) && !mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) &&
	       !move_mount(tree, "", AT_FDCWD, "/", MOVE_MOUNT_F_EMPTY_PATH) && !fchdir(tree);
}

/* Before Linux 5.12 only a mount in a namespace takes flags. A child that shares the descriptors has one for a moment. */
static bool restrict_by_child(int tree, unsigned flags)
{
	struct statvfs fs;
	int status;
	bool read_only = flags & JAIL_READ_ONLY || (!fstatvfs(tree, &fs) && fs.f_flag & ST_RDONLY);
	pid_t child = (pid_t)syscall(SYS_clone, CLONE_FILES | SIGCHLD, 0, 0, 0, 0);
	if (child)
		return child > 0 && TEMP_FAILURE_RETRY(waitpid(child, &status, 0)) == child && !status;

	if (!attach_privately(tree) ||
	    mount(NULL, ".", NULL, MS_BIND | MS_REMOUNT | MS_NODEV | MS_NOSUID | (read_only ? MS_RDONLY : 0), NULL))
		_exit(1);
	int copy = copy_mount(tree, flags);
	_exit(copy < 0 || dup3(copy, tree, O_CLOEXEC) < 0 || close(copy));
}

static bool restrict_mount(int tree, unsigned flags)
{
	struct mount_attr a = { .attr_set = MOUNT_ATTR_NODEV | (flags & JAIL_READ_ONLY ? MOUNT_ATTR_RDONLY : 0) };
	return !mount_setattr(tree, "", AT_EMPTY_PATH | AT_RECURSIVE, &a, sizeof(a)) || restrict_by_child(tree, flags);
}

int jail_open(int dir, const char *path, unsigned flags)
{
	int plain = openat(dir, path, DIRECTORY), tree = plain < 0 ? -1 : copy_mount(plain, flags);
	if (tree < 0)
		return plain;
	if (!restrict_mount(tree, flags)) {
		close(tree);
		return plain;
	}
	close(plain);
	/* The descriptor of the tree stays open, because newer kernels drop the mounts below it when it is closed. */
	return openat(tree, ".", DIRECTORY);
}

bool jail_enter(int dir)
{
	confine_open_reports();
	return !fchdir(dir) && !chroot(".");
}

static bool go_to_new_tmpfs(void)
{
	int fs = fsopen("tmpfs", FSOPEN_CLOEXEC);
	if (fs < 0)
		return false;
	bool made = !fsconfig(fs, FSCONFIG_SET_STRING, "mode", "0755", 0) &&
	            !fsconfig(fs, FSCONFIG_CMD_CREATE, NULL, NULL, 0);
	int root = made ? fsmount(fs, FSMOUNT_CLOEXEC, 0) : -1;
	close(fs);
	if (root < 0)
		return false;
	made = attach_privately(root);
	close(root);
	return made;
}

bool jail_enter_system(const char *const *paths)
{
	static const char *const libraries[] = { "/usr/lib", "/usr/lib64", "/usr/local/lib", NULL };
	confine_open_reports();
	umask(022);
	return go_to_new_tmpfs() && sandbox_show_system() && sandbox_show_all(libraries) && sandbox_show_all(paths) &&
	       !chroot(".");
}

void jail_forget_environment(void)
{
	for (char **v = environ; *v; v++)
		explicit_bzero(*v, strlen(*v));
	*environ = NULL;
}
