/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/layer/share.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/os/syscalls.h"
#include "control/helpers/shared/jail.h"

#define PIECE (16u << 20) /* the most that Btrfs takes in one call */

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

static bool can_share(const char *dir)
{
	struct statfs fs;
	return !statfs(dir, &fs) &&
	       ((uint32_t)fs.f_type == XFS_SUPER_MAGIC || (uint32_t)fs.f_type == BTRFS_SUPER_MAGIC);
}

void share_open(const char *layer)
{
	const char *name = strrchr(layer, '/');
	char parent[PATH_MAX], number[24];
	snprintf(parent, sizeof(parent), "%.*s", name ? (int)(name - layer) : 0, layer);
	unsigned long at = name ? strtoul(name + 1, NULL, 10) : 0;
	DIR *d = at && can_share(parent) ? opendir(parent) : NULL;
	while (d && others.n < SHARE_LAYERS && (at = newest_below(d, at)) > 0) {
		snprintf(number, sizeof(number), "%lu", at);
		int fd = jail_open(dirfd(d), number, JAIL_READ_ONLY);
		if (fd >= 0)
			others.fd[others.n++] = fd;
	}
	if (d)
		closedir(d);
}

/* Returns whether own has the blocks of other now. */
static bool share_blocks(int own, int other, int64_t size)
{
	union {
		struct file_dedupe_range range;
		char room[sizeof(struct file_dedupe_range) + sizeof(struct file_dedupe_range_info)];
	} u;
	struct file_dedupe_range_info *to = u.range.info;
	for (uint64_t at = 0; at < (uint64_t)size; at += to->bytes_deduped) {
		uint64_t left = (uint64_t)size - at;
		memset(&u, 0, sizeof(u));
		u.range.src_offset = to->dest_offset = at;
		u.range.src_length = left < PIECE ? left : PIECE;
		u.range.dest_count = 1;
		to->dest_fd = own;
		int rc = ioctl(other, FIDEDUPERANGE, &u.range) ? -errno : to->status;
		if (rc == -EOPNOTSUPP || rc == -EXDEV)
			others.n = 0; /* it cannot be done for any file */
		if (rc != FILE_DEDUPE_RANGE_SAME || !to->bytes_deduped)
			return false;
	}
	return true;
}

/* Opens the file at path in another layer, if it is a regular one of that size. */
static int open_other(int layer, const char *path, int64_t size)
{
	struct open_how how = { .flags = O_PATH | O_NOFOLLOW | O_CLOEXEC,
		                .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS };
	struct stat st;
	int fd = sys_openat2(layer, path, &how);
	bool fits = fd >= 0 && !fstat(fd, &st) && S_ISREG(st.st_mode) && st.st_size == size;
	if (fd >= 0)
		close(fd);
	how.flags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
	return fits ? sys_openat2(layer, path, &how) : -1;
}

void share_file(const char *path, int64_t size)
{
	int own = size < SHARE_MIN || !others.n ? -1 : open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	bool found = false;
	for (int i = 0; own >= 0 && i < others.n && !found; i++) {
		int other = open_other(others.fd[i], path, size);
		found = other >= 0 && share_blocks(own, other, size);
		if (other >= 0)
			close(other);
	}
	if (own >= 0)
		close(own);
}
