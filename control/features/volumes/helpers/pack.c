/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Writes a volume as a tar archive, as "tar --format=posix --sparse --xattrs --acls --numeric-owner -c ." would. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/sysmacros.h>
#include <tar.h>
#include <unistd.h>

#include "control/features/volumes/helpers/acl.h"
#include "control/features/volumes/helpers/index.h"
#include "control/features/volumes/helpers/rights.h"
#include "control/features/volumes/helpers/settled.h"
#include "control/features/volumes/helpers/tree.h"
#include "control/features/volumes/helpers/verbs.h"
#include "control/features/volumes/helpers/xattrs.h"
#include "control/helpers/shared/jail.h"
#include "control/helpers/tar/tar.h"

static_assert(TAR_XATTRS_MAX >= TREE_XATTRS_MAX, "an entry has room for all attributes of a file");

static struct tar_entry entry;
static struct index_table links; /* It maps the device and inode of a file with several names to the first name. */

/* Returns the name under which the archive has this file already. Otherwise remembers its name, and returns NULL. */
static const char *first_name(const struct stat *st)
{
	if (st->st_nlink < 2 || S_ISDIR(st->st_mode))
		return NULL;

	struct index_key key = { st->st_dev, st->st_ino };
	const char *first = index_get(&links, key);
	if (first)
		return first;

	char *name = tree_alloc(NULL, strlen(entry.name) + 1);
	strcpy(name, entry.name);
	if (!index_put(&links, key, name))
		tree_fail("memory");
	return NULL;
}

static void add_acl(const char *xattr, const char *key)
{
	static char text[ACL_TEXT_MAX];
	struct xattr x;
	if (xattr_find(entry.xattrs, entry.xattrs_len, xattr, &x))
		tar_record(key, text, acl_format(x.value, x.size, text));
}

/* The map ends with an empty extent at the end of the file, from which GNU tar takes the size. */
static void find_extents(int fd)
{
	static struct tar_extent extents[TAR_EXTENTS_MAX];
	size_t n = 0;

	for (int64_t from = 0, to; tree_extent(fd, entry.size, &from, &to); from = to) {
		if (n == TAR_EXTENTS_MAX - 2) /* The map is full, so later holes become zeros. */
			to = entry.size;
		extents[n++] = (struct tar_extent){ from, to - from };
		entry.stored += to - from;
	}
	extents[n++] = (struct tar_extent){ entry.size, 0 };

	entry.sparse = entry.stored < entry.size;
	entry.extents = extents;
	entry.extents_len = n;
}

static void put_extent(int fd, struct tar_extent x)
{
	static char chunk[256 << 10];
	while (x.size) {
		size_t n = (size_t)MIN(x.size, (int64_t)sizeof(chunk));
		tree_read(fd, chunk, n, x.offset);
		tar_data(chunk, n);
		x.offset += (int64_t)n;
		x.size -= (int64_t)n;
	}
}

static void put_file(int found, const struct stat *st)
{
	int fd = tree_open(found, O_RDONLY);
	entry.size = st->st_size;
	find_extents(fd);
	tar_put(&entry);

	for (size_t i = 0; i < entry.extents_len; i++)
		put_extent(fd, entry.extents[i]);
	tar_pad(entry.stored);
	close(fd);
}

static char type_of(mode_t mode)
{
	switch (mode & S_IFMT) {
	case S_IFREG:
		return REGTYPE;
	case S_IFLNK:
		return SYMTYPE;
	case S_IFCHR:
		return CHRTYPE;
	case S_IFBLK:
		return BLKTYPE;
	case S_IFDIR:
		return DIRTYPE;
	default:
		return FIFOTYPE;
	}
}

static void put_entry(int found, const struct stat *st)
{
	mode_t mode = st->st_mode;
	if (strlen(tree_path()) >= PATH_MAX - 2)
		tree_stop(VOLUME_EXIT_FAILED, "%.300s: the path is too long for an archive", tree_path());

	memset(&entry, 0, offsetof(struct tar_entry, xattrs));
	snprintf(entry.name, sizeof(entry.name), "%s%s", tree_path(), S_ISDIR(mode) ? "/" : "");
	entry.type = type_of(mode);
	entry.mode = mode & 07777;
	entry.uid = st->st_uid;
	entry.gid = st->st_gid;
	entry.mtime = st->st_mtim.tv_sec;
	entry.mtime_nsec = (uint32_t)st->st_mtim.tv_nsec;
	entry.major = major(st->st_rdev);
	entry.minor = minor(st->st_rdev);

	const char *first = first_name(st);
	if (first) {
		entry.type = LNKTYPE;
		strcpy(entry.link, first);
		tar_put(&entry);
		return;
	}

	if (S_ISLNK(mode) && readlinkat(found, "", entry.link, sizeof(entry.link) - 1) < 0)
		tree_fail("read");
	entry.xattrs_len = tree_xattrs_get(found, entry.xattrs);
	add_acl(XATTR_ACL, "SCHILY.acl.access");
	add_acl(XATTR_DEFAULT_ACL, "SCHILY.acl.default");

	if (S_ISREG(mode))
		put_file(found, st);
	else
		tar_put(&entry);
}

static void put_tree(int dir, const char *name)
{
	struct stat st;
	int found = tree_find(dir, name, &st);
	if (found < 0) {
		tree_vanished();
		return;
	}

	if (!S_ISSOCK(st.st_mode)) /* Archives have no sockets. */
		put_entry(found, &st);
	if (S_ISDIR(st.st_mode)) {
		int fd = tree_open(found, O_RDONLY | O_DIRECTORY);
		struct tree_names names = tree_list(fd);
		for (size_t i = 0; i < names.n; i++) {
			size_t mark = tree_enter(names.v[i]);
			put_tree(fd, names.v[i]);
			tree_leave(mark);
		}
		tree_names_free(&names);
		close(fd);
	}

	tree_check_still(found);
	close(found);
}

void archive_pack(const char *data, enum read_mode mode, const char *folder)
{
	int top = tree_open_data(data);
	rights_for_reading();
	if (mode == READ_STILL)
		tree_begin_still();

	if (folder)
		(void)tree_enter(folder);
	put_tree(top, ".");
	tar_end();
}

/* ---- a snapshot and the files that it has left out ---- */

struct item {
	char *path;               /* It is relative to the top directory. */
	struct settled_file file; /* An item of the snapshot has only mtime_ns. */
	bool is_settled, is_directory;
};
static struct {
	struct item *v;
	size_t n, cap;
} items;

static void add_item(struct item item)
{
	if (items.n == items.cap) {
		items.cap = 2 * items.cap + 1024;
		items.v = tree_alloc(items.v, items.cap * sizeof(*items.v));
	}
	items.v[items.n++] = item;
}

static void add_settled(const struct settled_file *f, char *path)
{
	add_item((struct item){ .path = path, .file = *f, .is_settled = true });
}

static void add_copied(int dir)
{
	struct tree_names names = tree_list(dir);

	for (size_t i = 0; i < names.n; i++) {
		struct stat st;
		size_t mark = tree_enter(names.v[i]);
		int found = tree_find(dir, names.v[i], &st);
		if (found < 0)
			tree_fail("open");
		if (strlen(tree_path()) >= PATH_MAX - 2)
			tree_stop(VOLUME_EXIT_FAILED, "%.300s: the path is too long for an archive", tree_path());

		char *path = tree_alloc(NULL, strlen(tree_path()));
		strcpy(path, tree_path() + strlen("./"));
		add_item((struct item){
			.path = path, .file.mtime_ns = settled_time(st.st_mtim), .is_directory = S_ISDIR(st.st_mode) });

		if (S_ISDIR(st.st_mode)) {
			int fd = tree_open(found, O_RDONLY | O_DIRECTORY);
			add_copied(fd);
			close(fd);
		}
		close(found);
		tree_leave(mark);
	}
	tree_names_free(&names);
}

/*
 * restic stores a piece of about 1 MB again if one byte of it differs. So the oldest files come first, and what has changed
 * is together at the end. Directories are last, each after those in it, which lets tar give them their times.
 */
static int oldest_first(const void *x, const void *y)
{
	const struct item *a = x;
	const struct item *b = y;

	if (a->is_directory != b->is_directory)
		return a->is_directory ? 1 : -1;
	if (a->is_directory)
		return strcmp(b->path, a->path);
	if (a->file.mtime_ns != b->file.mtime_ns)
		return a->file.mtime_ns < b->file.mtime_ns ? -1 : 1;
	return strcmp(a->path, b->path);
}

/* Returns what tree_find does for the last name of the path, which it cuts into its names. */
static int find_below(int top, char *path, struct stat *st)
{
	int dir = top;

	for (char *rest = path;;) {
		const char *name = strsep(&rest, "/");
		int found = strcmp(name, "..") ? tree_find(dir, name, st) : -1;
		if (dir != top)
			close(dir);
		if (found < 0 || !rest)
			return found;

		if (!S_ISDIR(st->st_mode)) {
			close(found);
			return -1;
		}
		dir = found;
	}
}

[[noreturn]] static void stop_changed(void)
{
	tree_stop(VOLUME_EXIT_CHANGED, "%.300s has changed since the snapshot", tree_path());
}

static void put_item(struct item *item, int top)
{
	struct stat st;
	size_t mark = tree_enter(item->path);
	int found = find_below(top, item->path, &st);
	if (found < 0 || (item->is_settled && !settled_is_same(&item->file, &st)))
		stop_changed();

	if (!S_ISSOCK(st.st_mode))
		put_entry(found, &st);
	if (item->is_settled && (fstat(found, &st) || !settled_is_same(&item->file, &st)))
		stop_changed();

	close(found);
	free(item->path);
	tree_leave(mark);
}

void archive_pack_settled(const char *work_path, const char *data, const char *folder)
{
	int work = tree_open_jail(AT_FDCWD, work_path, JAIL_READ_ONLY);
	int live = tree_open_data(data);
	rights_for_reading();

	struct stat st;
	int copy = openat(work, VOLUME_TREE, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	int sender = openat(work, VOLUME_SENDER, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (copy < 0 || sender < 0 || fstat(copy, &st))
		tree_fail("open the snapshot");

	settled_each(sender, add_settled);
	add_copied(copy);
	if (items.n)
		qsort(items.v, items.n, sizeof(*items.v), oldest_first);

	/* The first entry tells a reader the name of a top folder. */
	if (folder) {
		(void)tree_enter(folder);
		put_entry(copy, &st);
	}
	for (size_t i = 0; i < items.n; i++)
		put_item(&items.v[i], items.v[i].is_settled ? live : copy);
	put_entry(copy, &st);
	tar_end();
}
