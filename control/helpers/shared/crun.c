/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/shared/crun.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

/* Writes the program's path as execvp would find it. */
static void find_program(const char *name, char *out, size_t n)
{
	const char *p = getenv("PATH");
	snprintf(out, n, "%s", name);
	for (p = strchr(name, '/') || !p ? "" : p; *p; p += *p == ':') {
		int len = (int)strcspn(p, ":");
		char path[512];
		snprintf(path, sizeof(path), "%.*s/%s", len, p, name);
		if (!access(path, X_OK)) {
			snprintf(out, n, "%s", path);
			return;
		}
		p += len;
	}
}

/* A script is read again by its interpreter, which needs its path. */
static bool is_elf(const char *path)
{
	char magic[4] = "";
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	bool yes = fd >= 0 && read(fd, magic, 4) == 4 && !memcmp(magic, "\177ELF", 4);
	if (fd >= 0)
		close(fd);
	return yes;
}

int crun_open(const char *name, char link[32])
{
	struct mount_attr a = { .attr_set = MOUNT_ATTR_RDONLY };
	char path[512];
	find_program(name, path, sizeof(path));
	int fd = is_elf(path) ? open_tree(AT_FDCWD, path, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC) : -1;
	if (fd >= 0 && mount_setattr(fd, "", AT_EMPTY_PATH, &a, sizeof(a))) {
		close(fd);
		fd = -1;
	}
	snprintf(link, 32, "/proc/self/fd/%d", fd);
	return fd;
}
