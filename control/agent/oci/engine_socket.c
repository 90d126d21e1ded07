/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/oci/engine_socket.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "base/core/mem.h"

bool engine_socket_parse(const char *text, enum engine_socket_mode *out)
{
	static const char *const names[] = { "auto", "tasks", "off" };
	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		if (!strcmp(text, names[i])) {
			*out = (enum engine_socket_mode)i;
			return true;
		}
	return false;
}

bool engine_socket_foreign(const char *at, const char *own)
{
	char to[PATH_MAX];
	ssize_t n = readlink(at, to, sizeof(to) - 1);
	if (n < 0)
		return errno != ENOENT;
	to[n] = 0;
	return strcmp(to, own) != 0;
}

int engine_socket_link(const char *at, const char *own)
{
	if (!symlink(own, at))
		return 0;
	if (errno != EEXIST)
		return -errno;
	return engine_socket_foreign(at, own) ? 1 : 0;
}
