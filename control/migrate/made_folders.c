/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Earlier versions left no mark for a folder that they made, but they noted the bind mount just before (agent/volume/binds.h). */
#include <fcntl.h>
#include <limits.h>
#include <time.h>
#include <unistd.h>

#include "base/core/mem.h"
#include "base/os/clock.h"
#include "base/os/fs.h"
#include "control/agent/volume/binds.h"
#include "control/agent/volume/folder.h"
#include "control/migrate/disk_conversions.h"

constexpr double MAKING_S = 2; /* from the note of a source until its task has made it */

static bool follows_note(int dir, const char *name, const char *source)
{
	struct stat link;
	struct statx st;
	if (fstatat(dir, name, &link, AT_SYMLINK_NOFOLLOW) ||
	    statx(AT_FDCWD, source, 0, STATX_TYPE | STATX_BTIME, &st) || !(st.stx_mask & STATX_BTIME) ||
	    !S_ISDIR(st.stx_mode))
		return false;
	double later = difftime(st.stx_btime.tv_sec, link.st_mtim.tv_sec) +
	               ((double)st.stx_btime.tv_nsec - (double)link.st_mtim.tv_nsec) / NS_PER_SEC;
	return later >= 0 && later < MAKING_S;
}

int migrate_made_folders(const char *state_dir, struct mesh_err *)
{
	CLEAN_FREE char *path = xasprintf("%s/binds", state_dir);
	CLEAN_DIR DIR *dir = opendir(path);

	for (const struct dirent *e; dir && (e = readdir(dir));) {
		char text[PATH_MAX] = "";
		if (readlinkat(dirfd(dir), e->d_name, text, sizeof(text) - 1) <= 0)
			continue;
		const char *colon = strchr(text, ':');
		if (!colon || colon == text) /* The folders of standalone containers belong to no service. */
			continue;

		/* A share is not touched, because it may not answer. */
		const char *source = colon + 1;
		if (binds_made(state_dir, source) || folder_is_shared(source))
			continue;
		if (follows_note(dirfd(dir), e->d_name, source))
			binds_mark_made(state_dir, source);
	}
	return 0;
}
