// SPDX-License-Identifier: GPL-2.0-or-later
#include "control/meshd/worker/mount_disks.h"

#include <sys/stat.h>
#include <sys/statvfs.h>

#include "base/core/mem.h"
#include "control/agent/volume/folder.h"
#include "control/meshd/worker/disk.h"

/* The node has a finding of its own about these directories. */
static bool is_nodes_disk(const char *state, dev_t device)
{
	static const char *const below[] = { "", "/volumes" };

	for (size_t i = 0; i < ARRAY_SIZE(below); i++) {
		CLEAN_FREE char *path = xasprintf("%s%s", state, below[i]);
		struct stat st;
		if (!stat(path, &st) && st.st_dev == device)
			return true;
	}
	return false;
}

static bool is_writable(const char *path)
{
	struct statvfs fs;
	return !statvfs(path, &fs) && !(fs.f_flag & ST_RDONLY);
}

void mount_disks_measure(const struct str_map *mounts, const char *state, struct why_task *out)
{
	for (size_t i = 0; i < mounts->n; i++) {
		const char *source = mounts->v[i].value;
		struct disk_usage usage;
		dev_t device;
		if (!folder_is_local(source) || !is_writable(source))
			continue;
		if (!disk_measure(source, &usage, &device) || is_nodes_disk(state, device))
			continue;

		struct disk_verdict v = disk_assess(&usage, &(struct min_free){ 0 }, MD_DISK_OK);
		if (v.state || v.filling)
			*LIST_ADD(&out->disks) = (struct why_disk){ .target = xstrdup(mounts->v[i].key),
				                                    .room = disk_explain(&usage, &v, source),
				                                    .full = v.exhausted };
	}
}
