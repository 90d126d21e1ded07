/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/tar/get.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "control/helpers/tar/tar.h"

/*
 * Of a file with several hard links, the first name is written with the data, later ones as links to it. Beyond this
 * many such files, every name has the data.
 */
#define LINKS_MAX 65536
#define LINKS_SLOTS (2 * LINKS_MAX)

static struct {
	struct {
		dev_t dev;
		ino_t ino;
		char *name;
	} *slot;
	size_t used;
} links;

static char path[PATH_MAX]; /* of the file that is being written */
static struct tar_entry entry;

[[noreturn]] static void give_up(const char *what)
{
	fprintf(stderr, "%s: %s\n", what, strerror(errno));
	_exit(1);
}

/* Returns the name under which the same file was written already, for a hard link; NULL: none. */
static const char *seen(const struct stat *st, const char *name)
{
	if (st->st_nlink < 2 || S_ISDIR(st->st_mode))
		return NULL;
	if (!links.slot)
		links.slot = calloc(LINKS_SLOTS, sizeof(*links.slot));
	if (!links.slot)
		return NULL;
	size_t i = (size_t)(st->st_ino * 0x9e3779b97f4a7c15ull ^ st->st_dev) % LINKS_SLOTS;
	for (; links.slot[i].name; i = (i + 1) % LINKS_SLOTS)
		if (links.slot[i].ino == st->st_ino && links.slot[i].dev == st->st_dev)
			return links.slot[i].name;
	if (links.used < LINKS_MAX && (links.slot[i].name = strdup(name))) {
		links.slot[i].ino = st->st_ino;
		links.slot[i].dev = st->st_dev;
		links.used++;
	}
	return NULL;
}

/* Writes as many bytes as the header says, even if the file changes meanwhile. */
static void put_data(int fd, int64_t size)
{
	static char chunk[64 << 10];
	for (int64_t left = size; left > 0;) {
		size_t want = left < (int64_t)sizeof(chunk) ? (size_t)left : sizeof(chunk);
		ssize_t n = read(fd, chunk, want);
		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			give_up(path);
		if (n == 0) {
			memset(chunk, 0, want);
			n = (ssize_t)want;
		}
		tar_data(chunk, (size_t)n);
		left -= n;
	}
	tar_pad(size);
}

static char type_of(mode_t mode)
{
	switch (mode & S_IFMT) {
	case S_IFREG:
		return '0';
	case S_IFLNK:
		return '2';
	case S_IFCHR:
		return '3';
	case S_IFBLK:
		return '4';
	case S_IFDIR:
		return '5';
	case S_IFIFO:
		return '6';
	default:
		return 0; /* archives have no sockets */
	}
}

static bool upper; /* the files are the upper directory of an overlay: what it hides is written as in a layer (put.h) */

/* Writes the empty file ".wh.NAME", which says that NAME is hidden. */
static void tell_hidden(const char *name)
{
	const char *slash = strrchr(name, '/');
	size_t dir = slash ? (size_t)(slash + 1 - name) : 0;
	entry = (struct tar_entry){ .type = '0', .mode = 0600 };
	snprintf(entry.name, sizeof(entry.name), "%.*s.wh.%s", (int)dir, name, name + dir);
	tar_put(&entry);
}

/* Does the directory path hide all that lower layers have in it? */
static bool hides_all(void)
{
	char value = 0;
	return upper && lgetxattr(path, "trusted.overlay.opaque", &value, 1) == 1 && value == 'y';
}

/* With metacopy or redirect_dir, an entry of an upper directory may stand for data that only a lower one has. */
static void need_whole(void)
{
	if (lgetxattr(path, "trusted.overlay.metacopy", NULL, 0) < 0 &&
	    lgetxattr(path, "trusted.overlay.redirect", NULL, 0) < 0)
		return;
	fprintf(stderr,
	        "the image would lack the data of %.200s: an earlier release ran this container with metacopy or "
	        "redirect_dir of overlayfs; use docker export and docker import, or make the container again\n",
	        path);
	_exit(1);
}

static void tell(const struct stat *st, const char *name)
{
	if (upper && S_ISCHR(st->st_mode) && !st->st_rdev) {
		tell_hidden(name);
		return;
	}
	memset(entry.link, 0, sizeof(entry.link));
	entry.caps_len = 0;
	entry.size = entry.major = entry.minor = 0;
	entry.type = type_of(st->st_mode);
	if (!entry.type)
		return;
	int fd = -1;
	snprintf(entry.name, sizeof(entry.name), "%s%s", name, entry.type == '5' ? "/" : "");
	entry.mode = st->st_mode & 07777;
	entry.uid = st->st_uid;
	entry.gid = st->st_gid;
	entry.mtime = st->st_mtim.tv_sec;
	if (entry.type == '3' || entry.type == '4') {
		entry.major = major(st->st_rdev);
		entry.minor = minor(st->st_rdev);
	}
	if (entry.type == '2' && readlink(path, entry.link, sizeof(entry.link) - 1) < 0)
		return; /* it was deleted meanwhile */
	const char *first = seen(st, name);
	if (first) {
		entry.type = '1';
		snprintf(entry.link, sizeof(entry.link), "%s", first);
	} else if (entry.type == '0') {
		fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
		if (fd < 0 && errno == ENOENT)
			return;
		if (fd < 0)
			give_up(path);
		entry.size = st->st_size;
		ssize_t n = fgetxattr(fd, "security.capability", entry.caps, sizeof(entry.caps));
		entry.caps_len = n > 0 ? (size_t)n : 0;
	}
	tar_put(&entry);
	if (fd >= 0) {
		put_data(fd, entry.size);
		close(fd);
	}
}

/* Is path /dev or a file system of the kernel's own (proc, sysfs, cgroup)? Its contents are not copied. */
static bool made_up(void)
{
	struct statfs fs;
	if (!strcmp(path, "/dev"))
		return true;
	if (statfs(path, &fs))
		return false;
	switch ((unsigned long)fs.f_type) {
	case PROC_SUPER_MAGIC:
	case SYSFS_MAGIC:
	case CGROUP_SUPER_MAGIC:
	case CGROUP2_SUPER_MAGIC:
	case DEVPTS_SUPER_MAGIC:
		return true;
	default:
		return false;
	}
}

static char *const *mounted; /* see get_changes */

static bool only_for_mount(const struct stat *st)
{
	if (!S_ISREG(st->st_mode) || st->st_size)
		return false;
	for (char *const *m = mounted; m && *m; m++)
		if (!strcmp(*m, path))
			return true;
	return false;
}

static int not_dots(const struct dirent *e)
{
	return strcmp(e->d_name, ".") && strcmp(e->d_name, "..");
}

/*
 * Writes path and all below it. name has room for PATH_MAX bytes; name and path are restored. relative: names do not
 * begin with "/".
 */
static void walk(char *name, bool top, bool relative)
{
	struct dirent **list;
	struct stat st;
	size_t path_len = strlen(path), name_len = strlen(name);
	if (lstat(path, &st)) {
		if (errno != ENOENT)
			give_up(path);
		return;
	}
	if (only_for_mount(&st))
		return;
	if (upper)
		need_whole();
	if (!top || !relative)
		tell(&st, name);
	if (S_ISDIR(st.st_mode) && hides_all()) {
		sprintf(name + name_len, "%s.wh..opq", name_len ? "/" : "");
		tell_hidden(name);
		name[name_len] = 0;
	}
	if (!S_ISDIR(st.st_mode) || (made_up() && !top))
		return;
	int n = scandir(path, &list, not_dots, alphasort);
	if (n < 0)
		give_up(path);
	for (int i = 0; i < n; i++) {
		size_t len = strlen(list[i]->d_name);
		if (path_len + len + 2 > PATH_MAX || name_len + len + 3 > PATH_MAX) {
			errno = ENAMETOOLONG;
			give_up(path);
		}
		sprintf(path + path_len, "%s%s", path[path_len - 1] == '/' ? "" : "/", list[i]->d_name);
		sprintf(name + name_len, "%s%s", name_len || !relative ? "/" : "", list[i]->d_name);
		walk(name, false, relative);
		path[path_len] = name[name_len] = 0;
		free(list[i]);
	}
	free(list);
}

void get_changes(char *const *mounts)
{
	upper = true;
	mounted = mounts;
	get_files("/", NULL);
}

void get_files(const char *from, const char *as)
{
	static char name[PATH_MAX];
	size_t n = strlen(from);
	bool inside = from[n - 1] == '/' || (n > 1 && from[n - 1] == '.' && from[n - 2] == '/');
	if (inside && !realpath(from, path))
		give_up(from);
	if (!inside)
		snprintf(path, sizeof(path), "%s", from);
	snprintf(name, sizeof(name), "%s", as ? as : "");
	walk(name, true, !as);
}
