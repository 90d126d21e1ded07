/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   mounts the parts of volumes that a container has (volume-subpath). Containers write the links in a volume, so
 *         the runtime must not resolve such a path on the host. It is opened here without leaving the volume, and what
 *         was opened is mounted.
 * Files:  TASK/subpaths has "VOLUME\0SUBPATH\0" for each. The nth is mounted at TASK/subpath-N, which config.json names.
 */
#pragma once

#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/os/syscalls.h"

#define SUBPATH_LIST "subpaths"
#define SUBPATH_MOUNT "subpath-%zu"

/* Opens path below the directory volume with O_PATH. -1 and errno; EXDEV: it leads out of the volume. */
static inline int subpath_open(const char *volume, const char *path)
{
	struct open_how how = { .flags = O_PATH | O_CLOEXEC, .resolve = RESOLVE_BENEATH };
	int fd, tries = 1000, top = open(volume, O_PATH | O_DIRECTORY | O_CLOEXEC);
	if (top < 0)
		return -1;
	do /* EAGAIN: something was renamed or mounted on this machine meanwhile */
		fd = sys_openat2(top, path, &how);
	while (fd < 0 && errno == EAGAIN && --tries);
	int code = errno;
	close(top);
	errno = code;
	return fd;
}

/* Says from errno why a subpath could not be opened or mounted. */
static inline void subpath_why(const char *path, char *why, size_t cap)
{
	if (errno == EXDEV)
		snprintf(why, cap,
		         "volume subpath '%.100s': a link leads out of the volume (path concatenation escapes the base "
		         "directory)",
		         path);
	else
		snprintf(why, cap, "cannot access path of volume subpath '%.100s': %s", path, strerror(errno));
}

/* The caller has a mount namespace of its own, and TASK as its working directory. 0, or -1 with why. */
int subpaths_mount(char *why, size_t cap);
