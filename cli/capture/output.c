/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/capture/output.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "base/core/mem.h"

constexpr mode_t PRIVATE = 0600;

static int open_file(struct output *o, struct mesh_err *err)
{
	o->fd = open(o->path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, PRIVATE);
	o->provisional = o->fd >= 0;
	if (o->fd < 0 && errno == EEXIST)
		o->fd = open(o->path, O_WRONLY | O_NOCTTY | O_CLOEXEC);
	return o->fd < 0 ? mesh_fail(err, -errno, "cannot write %s", o->path) : 0;
}

int output_open(struct output *o, const char *path, struct mesh_err *err)
{
	struct stat st;

	*o = (struct output){ .path = *path && !streq(path, "-") ? path : NULL, .fd = STDOUT_FILENO };
	int rc = o->path ? open_file(o, err) : 0;
	if (rc)
		return rc;
	if (isatty(o->fd))
		return mesh_fail(err, MESH_E_USAGE,
		                 "packets are not written to a terminal: add -w FILE, or \"| wireshark -k -i -\", or "
		                 "\"| tcpdump -nr -\"");
	if (fstat(o->fd, &st))
		return mesh_fail(err, -errno, "the output");
	o->regular = S_ISREG(st.st_mode);
	return 0;
}

int output_begin(struct output *o, struct mesh_err *err)
{
	struct stat st;

	o->provisional = false;
	if (!o->path || !o->regular)
		return 0;
	if (fstat(o->fd, &st) || (st.st_mode & (S_IRWXG | S_IRWXO) && fchmod(o->fd, PRIVATE)))
		return mesh_fail(err, -errno, "cannot make %s private, so name another file", o->path);
	return ftruncate(o->fd, 0) ? mesh_fail(err, -errno, "cannot empty %s", o->path) : 0;
}

/* Other processes may share standard output, so it stays blocking. A pipe that is writable takes PIPE_BUF bytes. */
ssize_t output_write(const struct output *o, const void *p, size_t n)
{
	struct pollfd room = { .fd = o->fd, .events = POLLOUT };
	size_t done = 0;

	while (done < n && poll(&room, 1, 0) == 1) {
		ssize_t took = write(o->fd, (const char *)p + done, o->regular ? n - done : MIN(n - done, PIPE_BUF));
		if (took < 0 && !done && errno != EAGAIN && errno != EINTR)
			return -errno;
		if (took <= 0)
			break;
		done += (size_t)took;
	}
	return (ssize_t)done;
}

void output_take_back(const struct output *o, size_t n)
{
	off_t end = o->regular ? lseek(o->fd, 0, SEEK_CUR) : -1;

	/* After a failure, readers report that the last block is cut. */
	if (n && end >= (off_t)n)
		(void)!ftruncate(o->fd, end - (off_t)n);
}

int output_close(struct output *o)
{
	if (!o->path || o->fd < 0)
		return 0;
	if (o->provisional)
		(void)unlink(o->path); /* An empty file stays otherwise. */
	return close(TAKE_FD(o->fd)) ? -errno : 0;
}
