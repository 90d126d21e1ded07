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

static void enter_own_descriptors(void)
{
	int fds = open("/proc/self/fd", O_PATH | O_DIRECTORY | O_CLOEXEC);
	enter(fds);
	close(fds);
}

static void drop_rights(uint64_t kept_caps)
{
	jail_forget_environment();
	confine(&(struct confine){
		.name = VOLUME_PROGRAM,
		.caps = JAIL_TRUSTED_CAP | kept_caps,
		.has_root = true,
		.calls = CALLS,
		.threads = true,
	});
}

/* A reader needs CAP_FOWNER for O_NOATIME, and writes its index. Its mount of the volume is read-only. */
void rights_for_reading(void)
{
	enter_own_descriptors();
	drop_rights(JAIL_READ_CAPS | CONFINE_CAP(CAP_FOWNER));
}

void rights_for_receiving(void)
{
	enter_own_descriptors();
	drop_rights(JAIL_WRITE_CAPS);
}

void rights_for_unpacking(int top)
{
	enter(top);
	drop_rights(JAIL_WRITE_CAPS);
}

void rights_for_listing(void)
{
	jail_forget_environment();
	confine(&(struct confine){
		.name = "mesh-archive",
		.user = CONFINE_FILES,
		.calls = FEED_CALLS,
		.threads = true,
	});
}
