/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/core/task_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

char *text_read(const char *dir, const char *file)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", dir, file);
	CLEAN_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
	char text[1024];
	ssize_t n = fd >= 0 ? read(fd, text, sizeof(text) - 1) : -1;
	return n > 0 ? xstrndup(text, (size_t)n) : NULL;
}

bool lock_held(const char *dir)
{
	CLEAN_FREE char *path = xasprintf("%s/lock", dir);
	CLEAN_CLOSE int fd = open(path, O_RDWR | O_CLOEXEC);
	return fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) && errno == EWOULDBLOCK;
}

int shim_dial(const char *task_dir, const char *name)
{
	struct sockaddr_un a = { .sun_family = AF_UNIX };
	CLEAN_CLOSE int dir = open(task_dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	/* Through /proc: the path itself may be longer than sun_path. */
	snprintf(a.sun_path, sizeof(a.sun_path), "/proc/self/fd/%d/%s", dir, name);
	if (dir < 0 || fd < 0 || connect(fd, (struct sockaddr *)&a, sizeof(a))) {
		if (fd >= 0)
			close(fd);
		return -1;
	}
	return fd;
}
