/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/checkout/beneath.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "base/core/mem.h"
#include "base/os/syscalls.h"

int beneath_open(int dir, const char *path, struct mesh_err *err)
{
	const struct open_how how = { .flags = O_RDONLY | O_CLOEXEC | O_NONBLOCK,
		                      .resolve = RESOLVE_BENEATH | RESOLVE_NO_XDEV };
	int fd;

	/* A path with ".." gets EAGAIN if anything on the machine was renamed or mounted meanwhile. */
	while ((fd = sys_openat2(dir, path, &how)) < 0 && errno == EAGAIN)
		;
	if (fd < 0 && errno == EXDEV)
		return mesh_fail(err, MESH_E_FORBIDDEN, "%.300s leads out of the repository", path);
	return fd < 0 ? mesh_fail(err, -errno, "%.300s, in the repository", path) : fd;
}

int beneath_read(int dir, const char *path, size_t max, struct buf *out, struct mesh_err *err)
{
	CLEAN_CLOSE int fd = beneath_open(dir, path, err);
	struct stat st;

	if (fd < 0)
		return fd;
	if (fstat(fd, &st))
		return mesh_fail(err, -errno, "read %.300s", path);
	if (!S_ISREG(st.st_mode) || (size_t)st.st_size > max) {
		int rc = mesh_fail(err, MESH_E_INVALID, "%.300s: expected a regular file of at most %zu KiB", path,
		                   max / 1024);
		return S_ISDIR(st.st_mode) ? -EISDIR : rc;
	}
	if (read(fd, buf_reserve(out, (size_t)st.st_size + 1), (size_t)st.st_size) != st.st_size)
		return mesh_fail(err, -EIO, "read %.300s", path);
	out->len += (size_t)st.st_size;
	return 0;
}
