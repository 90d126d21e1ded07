/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/blocking/fstab.h"

#include <mntent.h>
#include <stdio.h>

#include "base/core/mem.h"
#include "base/text/path.h"
#include "control/blocking/remote.h"
#include "base/core/schema.h"

static bool mounts_at_boot(const struct mntent *m)
{
	return m->mnt_dir[0] == '/' && !streq(m->mnt_type, "swap") && !streq(m->mnt_type, "ignore") &&
	       !hasmntopt(m, "noauto");
}

static void read_points(const char *table, bool at_boot, struct str_list *out)
{
	char line[16384];
	struct mntent m;
	FILE *f = setmntent(table, "re");
	if (!f)
		return;
	while (getmntent_r(f, &m, line, sizeof(line))) {
		CLEAN_FREE char *dir = path_clean(m.mnt_dir);
		if (!streq(dir, "/") && (!at_boot || mounts_at_boot(&m)))
			strs_add(out, dir);
	}
	endmntent(f);
}

char *fstab_missing_in(const char *fstab, const char *mounts, const char *path, bool inside)
{
	CLEAN_STRS struct str_list wanted = { 0 }, mounted = { 0 };
	read_points(fstab, true, &wanted);
	if (wanted.n)
		read_points(mounts, false, &mounted);

	for (size_t i = 0; i < wanted.n; i++) {
		if (strs_has(&mounted, wanted.v[i]))
			continue;
		CLEAN_FREE char *dir = remote_resolve(wanted.v[i]), *real = remote_resolve(path);
		if (!strs_has(&mounted, dir) && (path_below(real, dir) || (inside && path_below(dir, real))))
			return xstrdup(wanted.v[i]);
	}
	return NULL;
}

char *fstab_missing(const char *path, bool inside)
{
	return fstab_missing_in(FSTAB, "/proc/self/mounts", path, inside);
}
