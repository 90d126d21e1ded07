/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <libgen.h>
#include <mntent.h>
#include <stdio.h>

#include "base/os/fs.h"
#include "base/core/mem.h"
#include "base/core/schema.h"

/* Only the parent is resolved, because dir may be on a file server that does not answer. */
static char *as_the_kernel_names(const char *dir)
{
	CLEAN_FREE char *parent = xstrdup(dir), *name = xstrdup(dir);
	CLEAN_FREE char *real = realpath(dirname(parent), NULL);
	if (!real)
		return xstrdup(dir);
	return xasprintf("%s/%s", streq(real, "/") ? "" : real, basename(name));
}

void fs_mounts_below(const char *dir, struct str_list *out)
{
	CLEAN_FREE char *real = as_the_kernel_names(dir);
	size_t n = strlen(real);
	char line[16384];
	struct mntent m;
	FILE *f = setmntent("/proc/self/mounts", "re");
	if (!f)
		return;

	while (getmntent_r(f, &m, line, sizeof(line)))
		if (!strncmp(m.mnt_dir, real, n) && (m.mnt_dir[n] == '/' || !m.mnt_dir[n]))
			strs_addf(out, "%s%s", dir, m.mnt_dir + n);
	endmntent(f);
}
