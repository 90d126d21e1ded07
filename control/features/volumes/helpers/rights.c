/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/helpers/rights.h"

#include <fcntl.h>
#include <unistd.h>

#include "control/features/volumes/helpers/tree.h"
#include "control/helpers/layer/feed.h"
#include "control/helpers/shared/jail.h"

#define CALLS JAIL_WRITE_CALLS FEED_CALLS "fallocate fsync syncfs sync_file_range fchown fchmod renameat renameat2"

static void enter(int root)
{
	if (root < 0 || !jail_enter(root))
		tree_fail("chroot");
}

/* A reader needs CAP_FOWNER for O_NOATIME, and writes its index. Its mount of the volume is read-only. */
static void drop_rights(bool writes)
{
	jail_forget_environment();
	confine(&(struct confine){ .name = VOLUME_PROGRAM,
	                           .caps = JAIL_TRUSTED_CAP |
	                                   (writes ? JAIL_WRITE_CAPS : JAIL_READ_CAPS | CONFINE_CAP(CAP_FOWNER)),
	                           .has_root = true,
	                           .calls = CALLS,
	                           .threads = true });
}

void rights_for_copy(bool writes)
{
	int own = open("/proc/self/fd", O_PATH | O_DIRECTORY | O_CLOEXEC);
	enter(own);
	close(own);
	drop_rights(writes);
}

void rights_for_archive(int top)
{
	if (top >= 0) {
		enter(top);
		drop_rights(true);
		return;
	}
	jail_forget_environment();
	confine(&(struct confine){
		.name = "mesh-archive", .user = CONFINE_FILES, .calls = FEED_CALLS, .threads = true });
}
