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
#include <sys/wait.h>
#include <unistd.h>

#include "base/os/sandbox_root.h"
#include "base/os/syscalls.h"

#define DIRECTORY (O_RDONLY | O_DIRECTORY | O_CLOEXEC)
#define MOUNT_POINT "/sys" /* every machine has it, and no root shows anything below it */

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
	pid_t child = sys_clone(CLONE_FILES | SIGCHLD);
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

static int restricted_mount(int dir, unsigned flags)
{
	int tree = copy_mount(dir, flags);
	if (tree < 0 || restrict_mount(tree, flags))
		return tree;
	close(tree);
	return -1;
}

int jail_open(int dir, const char *path, unsigned flags)
{
	int plain = openat(dir, path, DIRECTORY);
	if (plain < 0)
		return -1;

	int tree = restricted_mount(plain, flags);
	if (tree < 0 && confine_is_unsupported(errno))
		return plain;
	close(plain);
	if (tree < 0)
		return -1;
	/* The descriptor of the tree stays open, because newer kernels drop the mounts below it when it is closed. */
	return openat(tree, ".", DIRECTORY);
}

bool jail_enter(int dir)
{
	confine_open_reports();
	return !fchdir(dir) && !chroot(".");
}

/* The new root must not cover "/": a link such as /etc/resolv.conf -> ../run/... would then lead into it. */
static bool begin_root(void)
{
	static const char *const libraries[] = { "/usr/lib", "/usr/lib64", "/usr/local/lib", NULL };
	umask(022);
	return !unshare(CLONE_NEWNS) && !mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) &&
	       !mount("tmpfs", MOUNT_POINT, "tmpfs", 0, "mode=0755") && !chdir(MOUNT_POINT) && sandbox_show_loader() &&
	       sandbox_show_all(libraries);
}

static bool seal_root(void)
{
	return !mount(NULL, ".", NULL, MS_BIND | MS_REMOUNT | MS_RDONLY, NULL);
}

static bool finish_root(void)
{
	return seal_root() && !chroot(".");
}

bool jail_enter_lasting(bool (*add_files)(void))
{
	if (!begin_root() || !add_files() || !seal_root())
		return false;
	if (syscall(SYS_pivot_root, ".", ".")) /* It fails on a machine that runs from its initramfs. */
		return !chroot(".");
	return !umount2(".", MNT_DETACH) && !chdir("/");
}

bool jail_enter_programs(void)
{
	static const char *const programs[] = { "/bin", "/usr/bin", "/usr/local/bin", NULL };
	return begin_root() && sandbox_show_all(programs) && finish_root();
}

bool jail_enter_network(void)
{
	static const char *const lookups[] = {
		"/etc/nsswitch.conf",     "/etc/host.conf",
		"/etc/gai.conf",          "/run/systemd/resolve",
		"/var/run/nscd/socket",   "/run/avahi-daemon",
		"/var/run/avahi-daemon",  "/var/run/nslcd",
		"/var/lib/sss/pipes/nss", NULL,
	};
	return begin_root() && sandbox_show_network() && sandbox_show_all(lookups) && finish_root();
}

static bool enter_any_folder(void)
{
	int tree = restricted_mount(open("/etc", DIRECTORY), JAIL_READ_ONLY | JAIL_MOUNTS);
	return tree >= 0 && jail_enter(tree);
}

static bool works_in_child(bool (*enter)(void))
{
	int status;
	pid_t child = fork();
	if (!child)
		_exit(!enter());
	return child > 0 && TEMP_FAILURE_RETRY(waitpid(child, &status, 0)) == child && !status;
}

bool jail_probe(void)
{
	return works_in_child(jail_enter_programs) && works_in_child(jail_enter_network) &&
	       works_in_child(enter_any_folder);
}

void jail_forget_environment(void)
{
	for (char **v = environ; *v; v++)
		explicit_bzero(*v, strlen(*v));
	*environ = NULL;
}
