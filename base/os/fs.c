/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/os/fs.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/io.h"
#include "base/core/mem.h"

#define CHUNK 65536

int fs_sync_dir(const char *path, struct mesh_err *err)
{
	CLEAN_CLOSE int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	return fd < 0 || fsync(fd) ? mesh_fail(err, -errno, "cannot write '%s'", path) : 0;
}

/* Syncs the directory of path, so that the file's name is on disk too. */
static int sync_dir_of(const char *path)
{
	CLEAN_FREE char *copy = xstrdup(path);
	return fs_sync_dir(dirname(copy), NULL);
}

/* Replacing a file by a rename makes ext4 write the new one to disk and free the old one; exchanging them does not. */
static int put_in_place(const char *tmp, const char *path, enum fs_sync sync)
{
	if (sync == FS_OFTEN && !renameat2(AT_FDCWD, tmp, AT_FDCWD, path, RENAME_EXCHANGE))
		return 0;
	return rename(tmp, path) ? -errno : 0;
}

int fs_write(const char *path, const void *p, size_t n, unsigned mode, enum fs_sync sync, struct mesh_err *err)
{
	CLEAN_FREE char *tmp = xasprintf("%s.tmp", path);
	int trunc = sync == FS_OFTEN ? 0 : O_TRUNC;
	CLEAN_CLOSE int fd = open(tmp, O_WRONLY | O_CREAT | trunc | O_CLOEXEC | O_NOFOLLOW, mode);
	if (fd < 0)
		return mesh_fail(err, -errno, "cannot create '%s'", tmp);
	int rc = fchmod(fd, mode) ? -errno : write_all(fd, p, n);
	if (!rc && sync == FS_SYNC && fdatasync(fd))
		rc = -errno;
	if (!rc && !trunc && ftruncate(fd, (off_t)n))
		rc = -errno;
	if (!rc)
		rc = put_in_place(tmp, path, sync);
	if (rc)
		(void)unlink(tmp); /* the first error is reported */
	else if (sync == FS_SYNC)
		rc = sync_dir_of(path);
	return rc ? mesh_fail(err, rc, "cannot write '%s'", path) : 0;
}

int fs_read(const char *path, size_t max, struct buf *out, struct mesh_err *err)
{
	CLEAN_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return mesh_fail(err, -errno, "cannot open '%s'", path);
	for (size_t got = 0;;) {
		ssize_t n = read(fd, buf_reserve(out, CHUNK), CHUNK);
		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return mesh_fail(err, -errno, "cannot read '%s'", path);
		if (!n)
			return 0;
		out->len += (size_t)n;
		got += (size_t)n;
		if (got > max)
			return mesh_fail(err, -EFBIG, "'%s' is larger than %zu bytes", path, max);
	}
}

int fs_make_dirs(const char *path, unsigned mode, struct mesh_err *err)
{
	CLEAN_FREE char *p = xstrdup(path);
	for (char *s = p + 1; (s = strchr(s, '/')); s++) {
		*s = 0;
		if (mkdir(p, 0755) && errno != EEXIST)
			return mesh_fail(err, -errno, "cannot make '%s'", p);
		*s = '/';
	}
	if (mkdir(p, mode) && errno != EEXIST)
		return mesh_fail(err, -errno, "cannot make '%s'", p);
	return 0;
}

/*
 * Opens path and what is below it in the same file system. Only directories are compared: on overlayfs, files have other
 * device numbers than their directory.
 */
static FTS *open_tree(const char *path)
{
	char *paths[] = { (char *)(uintptr_t)path, NULL };
	return fts_open(paths, FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV, NULL);
}

void fs_remove_tree(const char *path)
{
	FTS *tree = open_tree(path);
	for (FTSENT *e; tree && (e = fts_read(tree));)
		if (e->fts_info != FTS_D)
			(void)remove(e->fts_path);
	if (tree)
		(void)fts_close(tree);
}

#define LOCK_TRIES 100
#define LOCK_EVERY_US 10000
int fs_lock(int fd)
{
	for (int i = 0; flock(fd, LOCK_EX | LOCK_NB); i++) {
		if (errno != EWOULDBLOCK)
			return -errno;
		if (i == LOCK_TRIES)
			return -EBUSY;
		usleep(LOCK_EVERY_US);
	}
	return 0;
}

int64_t fs_tree_bytes(const char *path)
{
	int64_t bytes = 0;
	FTS *tree = open_tree(path);
	for (FTSENT *e; tree && (e = fts_read(tree));)
		if (e->fts_info == FTS_F)
			bytes += e->fts_statp->st_size;
	if (tree)
		(void)fts_close(tree);
	return bytes;
}

void fs_identity(const struct stat *st, char out[FS_IDENTITY])
{
	snprintf(out, FS_IDENTITY, "%llx-%llx-%llx-%llx-%lx", (unsigned long long)st->st_dev,
	         (unsigned long long)st->st_ino, (unsigned long long)st->st_size,
	         (unsigned long long)st->st_ctim.tv_sec, (unsigned long)st->st_ctim.tv_nsec);
}
