/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Writes a volume as a tar archive, as "tar --format=posix --sparse --xattrs --acls --numeric-owner -c ." would. */
#include <fcntl.h>
#include <string.h>
#include <sys/sysmacros.h>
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
static struct index_table links; /* device and inode -> the first name of a file that has several */

static const char *first_name(const struct stat *st)
{
	struct index_key key = { st->st_dev, st->st_ino };
	if (st->st_nlink < 2 || S_ISDIR(st->st_mode))
		return NULL;
	const char *first = index_get(&links, key);
	if (!first && !index_put(&links, key, strcpy(tree_alloc(NULL, strlen(entry.name) + 1), entry.name)))
		tree_fail("memory");
	return first;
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
		if (n == TAR_EXTENTS_MAX - 2) /* the holes after it become zeros */
			to = entry.size;
		extents[n++] = (struct tar_extent){ from, to - from };
		entry.stored += to - from;
	}
	extents[n++] = (struct tar_extent){ entry.size, 0 };
	entry.sparse = entry.stored < entry.size;
	entry.extents = extents;
	entry.extents_len = n;
}

static void put_file(int found, const struct stat *st)
{
	static char chunk[256 << 10];
	int fd = tree_open(found, O_RDONLY);
	entry.size = st->st_size;
	find_extents(fd);
	tar_put(&entry);
	for (size_t i = 0; i < entry.extents_len; i++) {
		for (struct tar_extent x = entry.extents[i]; x.size;) {
			size_t n = x.size < (int64_t)sizeof(chunk) ? (size_t)x.size : sizeof(chunk);
			tree_read(fd, chunk, n, x.offset);
			tar_data(chunk, n);
			x.offset += (int64_t)n;
			x.size -= (int64_t)n;
		}
	}
	tar_pad(entry.stored);
	close(fd);
}

static void put_entry(int found, const struct stat *st)
{
	mode_t m = st->st_mode;
	if (strlen(tree_path()) >= PATH_MAX - 2)
		tree_stop(VOLUME_EXIT_FAILED, "%.300s: the path is too long for an archive", tree_path());
	memset(&entry, 0, offsetof(struct tar_entry, xattrs));
	snprintf(entry.name, sizeof(entry.name), "%s%s", tree_path(), S_ISDIR(m) ? "/" : "");
	entry.type = S_ISREG(m) ? '0' : S_ISLNK(m) ? '2' : S_ISCHR(m) ? '3' : S_ISBLK(m) ? '4' : S_ISDIR(m) ? '5' : '6';
	entry.mode = m & 07777;
	entry.uid = st->st_uid;
	entry.gid = st->st_gid;
	entry.mtime = st->st_mtim.tv_sec;
	entry.mtime_nsec = (uint32_t)st->st_mtim.tv_nsec;
	entry.major = major(st->st_rdev);
	entry.minor = minor(st->st_rdev);
	const char *first = first_name(st);
	if (first) {
		entry.type = '1';
		strcpy(entry.link, first);
		tar_put(&entry);
		return;
	}
	if (S_ISLNK(m) && readlinkat(found, "", entry.link, sizeof(entry.link) - 1) < 0)
		tree_fail("read");
	entry.xattrs_len = tree_xattrs_get(found, entry.xattrs);
	add_acl(XATTR_ACL, "SCHILY.acl.access");
	add_acl(XATTR_DEFAULT_ACL, "SCHILY.acl.default");
	if (S_ISREG(m))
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
	if (!S_ISSOCK(st.st_mode)) /* archives have no sockets */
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

void archive_pack(const char *data, bool still, const char *folder)
{
	int top = tree_open_data(data);
	rights_for_copy(false);
	if (still)
		tree_begin_still();
	if (folder)
		(void)tree_enter(folder);
	put_tree(top, ".");
	tar_end();
}
