/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/layer/share.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/openat2.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

static struct {
	int fd[SHARE_LAYERS]; /* newest first */
	int n;
} others;

/* The highest number of a layer's directory below limit; 0: there is none. Directory 0 is empty. */
static unsigned long newest_below(DIR *d, unsigned long limit)
{
	unsigned long best = 0;
	rewinddir(d);
	for (struct dirent *e; (e = readdir(d));) {
		char *end;
		unsigned long n = strtoul(e->d_name, &end, 10);
		if (!*end && n < limit && n > best)
			best = n;
	}
	return best;
}

void share_open(const char *layer)
{
	const char *name = strrchr(layer, '/');
	char parent[PATH_MAX], number[24];
	snprintf(parent, sizeof(parent), "%.*s", name ? (int)(name - layer) : 0, layer);
	unsigned long at = name ? strtoul(name + 1, NULL, 10) : 0;
	DIR *d = at ? opendir(parent) : NULL;
	while (d && others.n < SHARE_LAYERS && (at = newest_below(d, at)) > 0) {
		snprintf(number, sizeof(number), "%lu", at);
		int fd = openat(dirfd(d), number, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
		if (fd >= 0)
			others.fd[others.n++] = fd;
	}
	if (d)
		closedir(d);
}

/* Another process may still unpack the other layer. It sets a file's time last. */
static bool looks_equal(int a, int b)
{
	struct stat x, y;
	return !fstat(a, &x) && !fstat(b, &y) && S_ISREG(y.st_mode) && x.st_dev == y.st_dev && x.st_size == y.st_size &&
	       x.st_mode == y.st_mode && x.st_uid == y.st_uid && x.st_gid == y.st_gid &&
	       x.st_mtim.tv_sec == y.st_mtim.tv_sec && x.st_mtim.tv_nsec == y.st_mtim.tv_nsec &&
	       flistxattr(a, NULL, 0) <= 0 && flistxattr(b, NULL, 0) <= 0;
}

static bool has_equal_bytes(int a, int b, int64_t size)
{
	static char x[128 << 10], y[128 << 10];
	for (int64_t at = 0; at < size;) {
		ssize_t n = pread(a, x, sizeof(x), at);
		if (n <= 0 || pread(b, y, (size_t)n, at) != n || memcmp(x, y, (size_t)n) != 0)
			return false;
		at += n;
	}
	return true;
}

/* A link cannot replace a file, so it gets a name of its own first. */
static void replace(const char *path, int by)
{
	char tmp[PATH_MAX + 16];
	const char *base = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
	snprintf(tmp, sizeof(tmp), "%.*s.wh..mesh-share", (int)(base - path), path);
	if (linkat(by, "", AT_FDCWD, tmp, AT_EMPTY_PATH))
		return;
	(void)rename(tmp, path);
	(void)unlink(tmp); /* if it is still there */
}

void share_file(const char *path, int64_t size)
{
	struct open_how how = { .flags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC,
		                .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS };
	int own = size < SHARE_MIN ? -1 : open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	bool found = false;
	for (int i = 0; own >= 0 && i < others.n && !found; i++) {
		int other = (int)syscall(SYS_openat2, others.fd[i], path, &how, sizeof(how));
		found = other >= 0 && looks_equal(own, other) && has_equal_bytes(own, other, size);
		if (found)
			replace(path, other);
		if (other >= 0)
			close(other);
	}
	if (own >= 0)
		close(own);
}
