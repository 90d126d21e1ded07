/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/helpers/tree.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/mount.h>
#include <sys/param.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "base/os/io.h"
#include "control/features/volumes/helpers/xattrs.h"
#include "control/helpers/shared/jail.h"

#define RESERVE_DIVISOR 50 /* A copy leaves a fiftieth of the disk free, or RESERVE_MAX bytes if that is less. */
#define RESERVE_MAX (1ull << 30)
#define TICK_WAIT_MS 100
#define BTRFS_STUB_INODE 2 /* The kernel calls it BTRFS_EMPTY_SUBVOL_DIR_OBJECTID. */
#define PROGRESS_EVERY_NS (200 * NS_PER_MS)

static char path[PATH_MAX] = ".";
static pid_t other_end;

/* ---- errors ---- */

static void exit_if_child_failed(pid_t child)
{
	int status;
	if (waitpid(child, &status, 0) <= 0)
		return;
	if (WIFEXITED(status) && WEXITSTATUS(status))
		_exit(WEXITSTATUS(status));
}

void tree_stop(enum volume_exit status, const char *format, ...)
{
	if (status == VOLUME_EXIT_CUT && other_end)
		exit_if_child_failed(other_end);

	char text[600];
	FORMAT_ARGS(text, format);
	for (char *p = text; *p; p++) /* Names of files may have control characters. */
		if ((unsigned char)*p < ' ' || *p == 0x7f)
			*p = '?';

	dprintf(STDERR_FILENO, "error %s\n", text);
	_exit((int)status);
}

void tree_fail(const char *what)
{
	bool full = errno == ENOSPC || errno == EDQUOT;
	tree_stop(full ? VOLUME_EXIT_FULL : VOLUME_EXIT_FAILED, "%.300s: %s: %s", path, what, strerror(errno));
}

void tree_wait_for(pid_t child)
{
	other_end = child;
}

void *tree_alloc(void *old, size_t bytes)
{
	void *p = realloc(old, bytes);
	if (!p)
		tree_fail("memory");
	return p;
}

size_t tree_enter(const char *name)
{
	size_t mark = strlen(path);
	snprintf(path + mark, sizeof(path) - mark, "/%s", name);
	return mark;
}

void tree_leave(size_t mark)
{
	path[mark] = 0;
}

const char *tree_path(void)
{
	return path;
}

/* ---- directories ---- */

#define AROUND_FILE "/sys" /* Every machine has this directory, and no data is below it. */

int tree_make_dir(int dir, const char *name)
{
	if (mkdirat(dir, name, 0700) && errno != EEXIST)
		tree_fail(name);

	int fd = openat(dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		tree_fail(name);
	return fd;
}

int tree_open_jail(int dir, const char *name, unsigned flags)
{
	int fd = jail_open(dir, name, flags);
	if (fd < 0)
		tree_fail(name);
	return fd;
}

/* Returns a directory that has only this file, in a mount namespace of the process's own. */
static int open_around_file(const char *file)
{
	const char *name = strrchr(file, '/');
	char inside[PATH_MAX];
	snprintf(inside, sizeof(inside), AROUND_FILE "%s", name ? name : "/file");

	if (unshare(CLONE_NEWNS) || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) ||
	    mount("tmpfs", AROUND_FILE, "tmpfs", 0, "mode=0755") || mknod(inside, S_IFREG | 0600, 0) ||
	    mount(file, inside, NULL, MS_BIND, NULL))
		tree_fail(file);
	return tree_open_jail(AT_FDCWD, AROUND_FILE, JAIL_READ_ONLY | JAIL_MOUNTS);
}

int tree_open_data(const char *data)
{
	struct stat st;
	if (!stat(data, &st) && S_ISREG(st.st_mode))
		return open_around_file(data);
	return tree_open_jail(AT_FDCWD, data, JAIL_READ_ONLY | JAIL_MOUNTS);
}

int tree_lock(int dir)
{
	if (flock(dir, LOCK_EX))
		tree_fail("lock");
	return dir;
}

int tree_open_work(const char *work, unsigned flags)
{
	int plain = tree_make_dir(AT_FDCWD, work);
	int fd = tree_open_jail(plain, ".", flags);
	close(plain);
	return tree_lock(fd);
}

static int by_name(const void *a, const void *b)
{
	return strcmp(*(char *const *)a, *(char *const *)b);
}

struct tree_names tree_list(int dir)
{
	struct tree_names names = { 0 };
	size_t cap = 0;
	int fd = dup(dir);
	DIR *d = fd < 0 ? NULL : fdopendir(fd);
	if (!d)
		tree_fail("open");

	rewinddir(d);
	for (;;) {
		errno = 0;
		const struct dirent *e = readdir(d);
		if (!e)
			break;
		if (!strcmp(e->d_name, ".") || !strcmp(e->d_name, ".."))
			continue;

		if (names.n == cap) {
			cap = 2 * cap + 16;
			names.v = tree_alloc(names.v, cap * sizeof(*names.v));
		}
		char *name = tree_alloc(NULL, strlen(e->d_name) + 1);
		strcpy(name, e->d_name);
		names.v[names.n++] = name;
	}
	if (errno && errno != ENOENT)
		tree_fail("read");
	closedir(d);

	if (names.n)
		qsort(names.v, names.n, sizeof(*names.v), by_name);
	return names;
}

void tree_names_free(struct tree_names *names)
{
	for (size_t i = 0; i < names->n; i++)
		free(names->v[i]);
	free(names->v);
}

int tree_find(int dir, const char *name, struct stat *st)
{
	int fd = openat(dir, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0 && errno == ENOENT)
		return -1;
	if (fd < 0 || fstat(fd, st))
		tree_fail("open");
	return fd;
}

const char *tree_fd_path(int fd)
{
	static char text[32];
	snprintf(text, sizeof(text), "/%d", fd);
	return text;
}

int tree_open(int found, int flags)
{
	int fd = open(tree_fd_path(found), flags | O_CLOEXEC | O_NOATIME);
	if (fd < 0)
		tree_fail("open");
	return fd;
}

void tree_remove(int dir, const char *name)
{
	if (!unlinkat(dir, name, 0) || errno == ENOENT)
		return;
	if (errno != EISDIR)
		tree_fail("remove");

	int fd = openat(dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		tree_fail("remove");

	struct tree_names names = tree_list(fd);
	for (size_t i = 0; i < names.n; i++)
		tree_remove(fd, names.v[i]);
	tree_names_free(&names);
	close(fd);

	if (unlinkat(dir, name, AT_REMOVEDIR))
		tree_fail("remove");
}

uint64_t tree_file_bytes(const struct stat *st)
{
	return (uint64_t)MIN(st->st_blocks * S_BLKSIZE, st->st_size);
}

static uint64_t bytes_below(int dir, int depth)
{
	struct tree_names names = tree_list(dir);
	uint64_t sum = 0;

	for (size_t i = 0; i < names.n; i++) {
		struct stat st;
		if (fstatat(dir, names.v[i], &st, AT_SYMLINK_NOFOLLOW))
			continue;
		if (S_ISREG(st.st_mode) && st.st_nlink)
			sum += tree_file_bytes(&st) / st.st_nlink;

		if (!S_ISDIR(st.st_mode) || depth == TREE_DEPTH_MAX)
			continue;
		int fd = openat(dir, names.v[i], O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
		if (fd >= 0) {
			sum += bytes_below(fd, depth + 1);
			close(fd);
		}
	}

	tree_names_free(&names);
	return sum;
}

uint64_t tree_bytes(int dir)
{
	return bytes_below(dir, 0);
}

/* ---- data ---- */

bool tree_extent(int fd, int64_t size, int64_t *from, int64_t *to)
{
	if (*from >= size)
		return false;

	*from = lseek(fd, *from, SEEK_DATA);
	*to = *from < 0 ? -1 : lseek(fd, *from, SEEK_HOLE);
	if (*to < 0 && errno != ENXIO)
		tree_fail("seek");
	if (*to < 0 || *from >= size)
		return false;

	if (*to > size)
		*to = size;
	if (*to <= *from) /* A hole was punched between the two calls. */
		*to = *from + 1;
	return true;
}

void tree_read(int fd, void *to, size_t n, int64_t offset)
{
	char *p = to;
	while (n) {
		ssize_t got = pread(fd, p, n, offset);
		if (got < 0)
			tree_fail("read");
		if (!got) {
			memset(p, 0, n);
			return;
		}

		p += got;
		n -= (size_t)got;
		offset += got;
	}
}

/* ---- extended attributes ---- */

size_t tree_xattrs_get(int fd, uint8_t out[TREE_XATTRS_MAX])
{
	static char names[XATTR_LIST_MAX];
	static uint8_t value[XATTR_SIZE_MAX];
	const char *file = tree_fd_path(fd);
	size_t used = 0;

	ssize_t n = listxattr(file, NULL, 0);
	if (n > 0)
		n = listxattr(file, names, sizeof(names));
	if (n < 0 && errno != ENOTSUP)
		tree_fail("list extended attributes");
	if (n <= 0)
		return 0;

	for (const char *name = names; name < names + n; name += strlen(name) + 1) {
		if (!xattr_is_portable(name))
			continue;

		ssize_t size = getxattr(file, name, value, sizeof(value));
		if (size < 0 && errno == ENODATA)
			continue;
		if (size < 0)
			tree_fail(name);

		if (!xattr_add(out, &used, TREE_XATTRS_MAX, &(struct xattr){ name, value, (uint32_t)size }))
			tree_stop(VOLUME_EXIT_FAILED, "%.300s: has more than %d kB of extended attributes", path,
			          TREE_XATTRS_MAX >> 10);
	}
	return used;
}

bool tree_xattrs_set(int fd, const uint8_t *list, size_t n)
{
	static uint8_t old[TREE_XATTRS_MAX];
	size_t old_n = tree_xattrs_get(fd, old);
	const char *file = tree_fd_path(fd);
	struct xattr x, other;
	bool changed = false;

	for (size_t at = 0; xattr_next(old, old_n, &at, &x);) {
		if (xattr_find(list, n, x.name, &other))
			continue;
		if (removexattr(file, x.name))
			tree_fail(x.name);
		changed = true;
	}

	for (size_t at = 0; xattr_next(list, n, &at, &x);) {
		bool exists = xattr_find(old, old_n, x.name, &other);
		if (exists && other.size == x.size && !memcmp(other.value, x.value, x.size))
			continue;
		if (setxattr(file, x.name, x.value, x.size, 0))
			tree_fail(x.name);
		changed = true;
	}
	return changed;
}

/* ---- a tree that must not change ---- */

static int64_t ns_of(struct timespec t)
{
	return (int64_t)t.tv_sec * NS_PER_SEC + t.tv_nsec;
}

static int64_t now_ns(clockid_t clock)
{
	struct timespec t;
	(void)clock_gettime(clock, &t);
	return ns_of(t);
}

static int64_t still_since; /* It is 0 while the tree may change. */

/* Files get their times from a clock that moves in ticks. After the next tick, later changes differ from earlier ones. */
void tree_begin_still(void)
{
	int64_t begin = now_ns(CLOCK_REALTIME);
	for (int waited_ms = 0; waited_ms < TICK_WAIT_MS; waited_ms++) {
		still_since = now_ns(CLOCK_REALTIME_COARSE);
		if (still_since > begin)
			return;
		(void)usleep(1000);
	}
}

void tree_vanished(void)
{
	if (still_since)
		tree_stop(VOLUME_EXIT_CHANGED, "%.300s: something has changed it while it was read", path);
}

/* In a Btrfs snapshot an empty directory stands for each inner subvolume. Its ctime is the time of its lookup. */
static bool is_subvolume_stub(int fd, const struct stat *st)
{
	struct statfs fs;
	return st->st_ino == BTRFS_STUB_INODE && !fstatfs(fd, &fs) && fs.f_type == BTRFS_SUPER_MAGIC;
}

void tree_check_still(int fd)
{
	if (!still_since)
		return;

	struct stat st;
	if (fstat(fd, &st))
		tree_fail("stat");

	/* A time in the future is from before the clock was set back. */
	int64_t changed_at = ns_of(st.st_ctim);
	if (changed_at >= still_since && changed_at <= now_ns(CLOCK_REALTIME) && !is_subvolume_stub(fd, &st))
		tree_vanished();
}

/* ---- room and progress ---- */

/* Returns 0 or less if the bytes fit, or if the size of the disk is unknown. */
static double lacking_bytes(int dir, uint64_t bytes, double *free_bytes)
{
	struct statvfs fs;
	if (fstatvfs(dir, &fs) || !fs.f_blocks)
		return 0;

	uint64_t reserve = (uint64_t)fs.f_blocks * fs.f_frsize / RESERVE_DIVISOR;
	*free_bytes = (double)fs.f_bavail * (double)fs.f_frsize;
	return (double)bytes + (double)MIN(reserve, RESERVE_MAX) - *free_bytes;
}

bool tree_has_room(int dir, uint64_t bytes)
{
	double free_bytes = 0;
	return lacking_bytes(dir, bytes, &free_bytes) <= 0;
}

void tree_check_room(int dir, uint64_t bytes)
{
	double free_bytes = 0;
	double more = lacking_bytes(dir, bytes, &free_bytes);
	if (more > 0)
		tree_stop(VOLUME_EXIT_FULL, "no space on the disk: %.1f MB are free, and %.1f MB more are needed",
		          free_bytes / 1e6, more / 1e6);
}

bool tree_progress_due(void)
{
	static int64_t last;
	int64_t now = now_ns(CLOCK_MONOTONIC_COARSE);
	if (now - last < PROGRESS_EVERY_NS)
		return false;

	last = now;
	return true;
}

void tree_progress(uint64_t done, uint64_t total, uint64_t sent)
{
	dprintf(STDERR_FILENO, "progress %llu %llu %llu\n", (unsigned long long)done,
	        (unsigned long long)MAX(total, done), (unsigned long long)sent);
}
