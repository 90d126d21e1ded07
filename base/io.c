/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/io.h"

#include <errno.h>
#include <unistd.h>

int write_all(int fd, const void *p, size_t n)
{
	for (size_t done = 0; done < n;) {
		ssize_t w = write(fd, (const char *)p + done, n - done);
		if (w == 0)
			errno = ENOSPC;
		if (w > 0)
			done += (size_t)w;
		else if (errno != EINTR)
			return -errno;
	}
	return 0;
}
