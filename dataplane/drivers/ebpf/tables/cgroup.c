// SPDX-License-Identifier: GPL-2.0-or-later
#include "dataplane/drivers/ebpf/tables/cgroup.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/core/mem.h"
#include "base/os/fs.h"

#define TEXT_MAX 65536

/* A file without a limit has the word "max", or is missing. */
static uint64_t limit_in(const char *dir, const char *name)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", dir, name);
	CLEAN_BUF struct buf text = { 0 };

	if (fs_read(path, TEXT_MAX, &text, NULL))
		return UINT64_MAX;

	char *end;
	uint64_t limit = strtoull(buf_str(&text), &end, 10);

	return end == buf_str(&text) ? UINT64_MAX : limit;
}

/* In a container, the folders of the path's lower parts may be missing. */
static uint64_t least_upwards(const char *mount, const char *path, const char *name)
{
	CLEAN_FREE char *dir = xasprintf("%s%s", mount, path);
	uint64_t least = limit_in(dir, name);

	for (char *slash; (slash = strrchr(dir + strlen(mount), '/'));) {
		*slash = '\0';
		uint64_t limit = limit_in(dir, name);
		least = MIN(least, limit);
	}
	return least;
}

uint64_t cgroup_memory_limit_of(const char *membership, const char *root)
{
	CLEAN_FREE char *text = xstrdup(membership), *v1 = xasprintf("%s/memory", root);
	const char *unified = NULL;

	for (char *rest = text, *line; (line = strsep(&rest, "\n"));) {
		const char *after_number = line + strcspn(line, ":");
		if (starts_with(after_number, ":memory:"))
			return least_upwards(v1, after_number + strlen(":memory:"), "memory.limit_in_bytes");
		if (starts_with(line, "0::"))
			unified = line + strlen("0::");
	}
	if (!unified)
		return UINT64_MAX;

	uint64_t most = least_upwards(root, unified, "memory.max"), high = least_upwards(root, unified, "memory.high");

	return MIN(most, high);
}

uint64_t cgroup_memory_limit(void)
{
	CLEAN_BUF struct buf text = { 0 };

	return fs_read("/proc/self/cgroup", TEXT_MAX, &text, NULL)
	               ? UINT64_MAX
	               : cgroup_memory_limit_of(buf_str(&text), "/sys/fs/cgroup");
}
