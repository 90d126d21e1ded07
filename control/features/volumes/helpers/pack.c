/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Writes a volume as a tar archive, as "tar --format=posix --sparse --xattrs --acls --numeric-owner -c ." would. */
#include <fcntl.h>
#include <string.h>
#include <sys/param.h>
#include <sys/sysmacros.h>
#include <tar.h>
#include <unistd.h>

#include "control/features/volumes/helpers/acl.h"
#include "control/features/volumes/helpers/index.h"
#include "control/features/volumes/helpers/rights.h"
#include "control/features/volumes/helpers/tree.h"
#include "control/features/volumes/helpers/verbs.h"
#include "control/features/volumes/helpers/xattrs.h"
#include "control/helpers/tar/tar.h"

_Static_assert(TAR_XATTRS_MAX >= TREE_XATTRS_MAX, "an entry has room for all attributes of a file");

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

	if (fstat(found, &st))
		tree_fail("stat");
	tree_check_still(&st);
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
