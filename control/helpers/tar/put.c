/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/tar/put.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <sys/time.h>
#include <sys/xattr.h>
#include <unistd.h>

/* Times of directories are set at the end, because unpacking files changes them. Beyond this many they stay changed. */
#define DIRS_MAX 100000

static struct {
	struct {
		char *path;
		struct timespec mtime;
	} *v;
	size_t n, cap;
} dirs;

static int fail(char *why, const char *name)
{
	int code = errno;
	snprintf(why, TAR_WHY, "%.150s: %s", name, strerror(code));
	return code ? code : EIO;
}

static int refuse(char *why, int code, const char *name, const char *text)
{
	snprintf(why, TAR_WHY, "\"%.150s\" %s", name, text);
	return code;
}

bool put_clean(const char *name, char out[PATH_MAX])
{
	size_t len = 0;
	int depth = 0;
	for (const char *p = name; *p;) {
		p += strspn(p, "/");
		size_t n = strcspn(p, "/");
		if (n == 2 && !strncmp(p, "..", 2)) {
			if (--depth < 0)
				return false;
			while (len && out[--len] != '/')
				;
		} else if (n && !(n == 1 && *p == '.')) {
			if (len)
				out[len++] = '/';
			memcpy(out + len, p, n);
			len += n;
			depth++;
		}
		p += n;
	}
	out[len] = 0;
	return true;
}

static int remove_one(const char *path, const struct stat *, int, struct FTW *)
{
	return remove(path);
}

/*
 * A directory of the layer that exists, as do its parents. Most entries of an archive are in the directory of the one
 * before. Unused outside of layers, where other programs may remove it.
 */
static char known[PATH_MAX];

static bool is_whiteout(int dir, const char *path)
{
	struct stat st;
	return !fstatat(dir, path, &st, AT_SYMLINK_NOFOLLOW) && S_ISCHR(st.st_mode) && !st.st_rdev;
}

static int opaque(const char *dir, char *why)
{
	return lsetxattr(*dir ? dir : ".", "trusted.overlay.opaque", "y", 1, 0) ? fail(why, dir) : 0;
}

/* path: of the directory; name: its last part; above: the directory that it is in. */
static int make_parent(const struct put_rules *r, int above, const char *name, const char *path, char *why)
{
	if (!mkdirat(above, name, 0755)) {
		if (r->directory)
			r->directory(path, true);
		return 0;
	}
	if (errno != EEXIST)
		return fail(why, path);
	if (!r->layer || !is_whiteout(above, name))
		return 0;
	return unlink(path) || mkdir(path, 0755) ? fail(why, path) : opaque(path, why);
}

/* Each directory is looked up in the one above it, because whole paths would take quadratic time. */
static int make_directories(const struct put_rules *r, char *path, char *why)
{
	int above = AT_FDCWD, rc = 0;
	for (char *name = path, *slash; !rc && (slash = strchr(name, '/')); name = slash + 1) {
		*slash = 0;
		rc = make_parent(r, above, name, path, why);
		int below = rc ? -1 : openat(above, name, O_PATH | O_DIRECTORY | O_CLOEXEC);
		if (!rc && below < 0)
			rc = fail(why, path);
		*slash = '/';

		if (above >= 0)
			close(above);
		above = below;
	}
	if (above >= 0)
		close(above);
	return rc;
}

static int make_parents(const struct put_rules *r, char *path, char *why)
{
	struct stat st;
	size_t n = strrchr(path, '/') ? (size_t)(strrchr(path, '/') - path) : 0;
	if (!n || (r->layer && !strncmp(known, path, n) && (!known[n] || known[n] == '/')))
		return 0;

	snprintf(known, sizeof(known), "%.*s", (int)n, path);
	return !stat(known, &st) && S_ISDIR(st.st_mode) ? 0 : make_directories(r, path, why);
}

/* Removes what exists at path. *merge: the entry and what exists are both directories, and nothing was removed. */
static int make_room(struct put_rules *r, const struct tar_entry *e, const char *path, bool *merge, char *why)
{
	struct stat st;
	*merge = false;
	if (lstat(path, &st))
		return errno == ENOENT ? 0 : fail(why, path);
	bool is = S_ISDIR(st.st_mode), wants = e->type == '5';
	r->twice |= S_ISREG(st.st_mode);
	if (r->keep && is && !wants)
		return refuse(why, EINVAL, path, "is a directory: cannot overwrite directory with non-directory");
	if (r->keep && !is && wants)
		return refuse(why, EINVAL, path, "is no directory: cannot overwrite non-directory with directory");
	*merge = is && wants;
	if (!*merge)
		known[0] = 0;
	return *merge || !nftw(path, remove_one, 32, FTW_DEPTH | FTW_PHYS | FTW_MOUNT) ? 0 : fail(why, path);
}

static int put_extent(const struct tar_entry *e, struct tar_extent x, int fd, int64_t base, char *why)
{
	const char *p;
	while (x.size) {
		ssize_t n = tar_read(&p, x.size);
		if (n <= 0)
			return refuse(why, EINVAL, e->name, "is cut off: unexpected EOF");
		x.size -= n;
		for (ssize_t put; n > 0; p += put, n -= put, x.offset += put) {
			put = pwrite(fd, p, (size_t)n, base + x.offset);
			if (put < 0 && errno != EINTR)
				return fail(why, e->name);
			put = put < 0 ? 0 : put;
		}
	}
	return 0;
}

int put_extents(const struct tar_entry *e, int fd, int64_t base, char why[TAR_WHY])
{
	int rc = e->sparse && ftruncate(fd, base + e->size) ? fail(why, e->name) : 0;
	for (size_t i = 0; i < e->extents_len && !rc; i++)
		rc = put_extent(e, e->extents[i], fd, base, why);
	return rc;
}

static int put_file(struct put_rules *r, const struct tar_entry *e, const char *path, char *why)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
	if (fd < 0)
		return fail(why, path);
	for (size_t i = 0; r->stored && i < e->extents_len; i++)
		if (e->extents[i].size)
			r->stored(path, e->extents[i].offset, e->extents[i].size);
	int rc = put_extents(e, fd, 0, why);
	r->bytes += rc ? 0 : e->stored;
	if (close(fd) && !rc)
		rc = fail(why, path);
	return rc;
}

static int make(struct put_rules *r, const struct tar_entry *e, const char *path, char *why)
{
	char target[PATH_MAX];
	dev_t dev = makedev(e->major, e->minor);
	switch (e->type) {
	case '0':
		return put_file(r, e, path, why);
	case '1':
		if (!put_clean(e->link, target))
			return refuse(why, EINVAL, e->link, "is outside of the place to copy to");
		if (r->select && !r->select(NULL, target))
			return refuse(why, EINVAL, e->name, "is a hard link to a file that is left out");
		return link(target, path) ? fail(why, path) : 0;
	case '2':
		return symlink(e->link, path) ? fail(why, path) : 0;
	case '3':
		return mknod(path, S_IFCHR | 0600, dev) ? fail(why, path) : 0;
	case '4':
		return mknod(path, S_IFBLK | 0600, dev) ? fail(why, path) : 0;
	case '5':
		return mkdir(path, 0700) ? fail(why, path) : 0;
	case '6':
		return mkfifo(path, 0600) ? fail(why, path) : 0;
	default:
		return EINVAL; /* put_one has refused it */
	}
}

static void note_dir(const char *path, struct timespec mtime)
{
	if (dirs.n == DIRS_MAX)
		return;
	if (dirs.n == dirs.cap) {
		size_t cap = dirs.cap ? 2 * dirs.cap : 64;
		void *v = realloc(dirs.v, cap * sizeof(*dirs.v));
		if (!v)
			return;
		dirs.v = v;
		dirs.cap = cap;
	}
	dirs.v[dirs.n].mtime = mtime;
	if ((dirs.v[dirs.n].path = strdup(path)))
		dirs.n++;
}

static void set_time(const char *path, struct timespec mtime)
{
	const struct timespec t[2] = { mtime, mtime };
	(void)utimensat(AT_FDCWD, path, t, AT_SYMLINK_NOFOLLOW); /* a wrong time is no reason to fail */
}

/* Outside of layers only attributes "user.*" are set. The kernel has them for files and directories alone. */
static bool keeps_xattr(const struct put_rules *r, const struct tar_entry *e, const char *name)
{
	if (!strncmp(name, "user.", 5))
		return e->type == '0' || e->type == '5';
	return r->layer && strncmp(name, "trusted.overlay.", 16);
}

static int set_xattrs(const struct put_rules *r, const struct tar_entry *e, const char *path)
{
	for (size_t at = 0; at < e->xattrs_len;) {
		const char *name = (const char *)e->xattrs + at;
		uint32_t n;
		at += strlen(name) + 1;
		memcpy(&n, e->xattrs + at, sizeof(n));
		at += sizeof(n);
		if (keeps_xattr(r, e, name) && lsetxattr(path, name, e->xattrs + at, n, 0) && errno != ENOTSUP)
			return -1;
		at += n;
	}
	return 0;
}

/* Sets owner, mode, attributes and time. The owner comes first: chown clears set-user-ID bits and capabilities. */
static int dress(const struct put_rules *r, const struct tar_entry *e, const char *path, char *why)
{
	struct timespec mtime = { .tv_sec = r->mtime ?: e->mtime, .tv_nsec = e->mtime_nsec };
	if (e->type == '1')
		return 0;
	if (lchown(path, r->own ? r->uid : e->uid, r->own ? r->gid : e->gid))
		return fail(why, path);
	if (e->type != '2' && chmod(path, e->mode))
		return fail(why, path);
	if (r->xattrs)
		r->xattrs(e, path);
	else if ((e->caps_len && setxattr(path, "security.capability", e->caps, e->caps_len, 0)) ||
	         set_xattrs(r, e, path))
		return fail(why, path);
	if (e->type == '5')
		note_dir(path, mtime);
	else
		set_time(path, mtime);
	return 0;
}

/* ---- whiteouts: what a layer hides of the layers below ---- */

/*
 * path: of an entry ".wh.NAME"; base: its last part. If the layer itself has NAME, that stays, and a directory becomes
 * opaque.
 */
static int put_whiteout(char *path, char *base, char *why)
{
	struct stat st;
	if (!strcmp(base, ".wh..wh..opq")) {
		base[base > path ? -1 : 0] = 0;
		return opaque(path, why);
	}
	if (!strncmp(base, ".wh..wh.", 8))
		return 0; /* aufs uses these names for its own data */
	memmove(base, base + 4, strlen(base + 4) + 1);
	if (!lstat(path, &st))
		return S_ISDIR(st.st_mode) ? opaque(path, why) : 0;
	return mknod(path, S_IFCHR, makedev(0, 0)) ? fail(why, path) : 0;
}

static int put_one(struct put_rules *r, const struct tar_entry *e, char *why)
{
	char path[PATH_MAX];
	bool merge;
	if (!put_clean(e->name, path))
		return refuse(why, EINVAL, e->name, "is outside of the place to copy to");
	if (e->type < '0' || e->type > '6')
		return refuse(why, EINVAL, e->name, "is of a kind that is not supported");
	if (r->select && !r->select(e, path))
		return 0;
	if (!*path)
		return r->layer || (r->xattrs && e->type == '5') ? dress(r, e, ".", why)
		                                                 : 0; /* the entry is the working directory */
	int rc = make_parents(r, path, why);
	char *base = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
	if (!rc && r->layer && !strncmp(base, ".wh.", 4))
		return put_whiteout(path, base, why);
	bool hides = r->layer && e->type == '5' && is_whiteout(AT_FDCWD, path);
	if (!rc)
		rc = make_room(r, e, path, &merge, why);
	if (!rc && !merge)
		rc = make(r, e, path, why);
	if (!rc && hides)
		rc = opaque(path, why);
	if (!rc)
		rc = dress(r, e, path, why);
	if (!rc && r->directory && e->type == '5')
		r->directory(path, false);
	if (!rc && r->whole && e->type == '0' && !e->sparse)
		r->whole(path, e->size);
	return rc;
}

int put_archive(struct put_rules *r, char why[TAR_WHY])
{
	static struct tar_entry e;
	int next, rc = 0;
	for (; !rc && (next = tar_next(&e, why)) != 0; r->entries++)
		rc = next < 0 ? EINVAL : put_one(r, &e, why);
	for (size_t i = dirs.n; i-- > 0;)
		set_time(dirs.v[i].path, dirs.v[i].mtime);
	return rc;
}
