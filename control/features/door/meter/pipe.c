/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/meter/pipe.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/core/mem.h"

int door_requests_open(const char *run_dir)
{
	CLEAN_FREE char *path = xasprintf("%s/" DOOR_REQUESTS_FILE, run_dir);
	if (mkfifo(path, 0600) && errno != EEXIST)
		return -errno;

	/* With both directions, a writer gets no SIGPIPE and a reader no end of file while the other is away. */
	int fd = open(path, O_RDWR | O_NONBLOCK | O_CLOEXEC | O_NOFOLLOW);
	if (fd < 0)
		return -errno;

	(void)fcntl(fd, F_SETPIPE_SZ, DOOR_REQUESTS_BYTES); /* A smaller pipe works, too. */
	return fd;
}

bool door_requests_exist(const char *run_dir)
{
	CLEAN_FREE char *path = xasprintf("%s/" DOOR_REQUESTS_FILE, run_dir);
	return !access(path, F_OK);
}
