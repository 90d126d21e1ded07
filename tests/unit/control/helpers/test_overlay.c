/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The root of a container on a kernel whose overlayfs has metacopy and redirect_dir on by default. */
#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/xattr.h>

#include "base/core/mem.h"
#include "tests/support/shell.h"
#include "tests/support/test.h"

/* The defaults are those of the whole machine, so they are given as options. Later options override them. */
static int mount_with_defaults(const char *source, const char *target, const char *type, unsigned long flags,
                               const char *options)
{
	CLEAN_FREE char *all = xasprintf("metacopy=on,redirect_dir=on,%s", options);
	return mount(source, target, type, flags, all);
}
#define mount mount_with_defaults
#include "control/helpers/shared/overlay.c"
#undef mount

/* Changes a container's files, and returns whether its upper directory has their data. */
static bool upper_is_whole(bool marked)
{
	char dir[] = "/tmp/mesh-overlay-XXXXXX";
	if (unshare(CLONE_NEWNS) || mount(NULL, "/", NULL, MS_PRIVATE | MS_REC, NULL)) {
		print_message("probed for a mount namespace: %s\n", strerror(errno));
		skip();
	}
	assert_true(mkdtemp(dir) && !chdir(dir));
	assert_int_equal(shell("mkdir -p lower/old upper work rootfs && echo data | tee lower/file >lower/old/file"),
	                 0);
	assert_true(!marked || !setxattr("upper", OVERLAY_WHOLE, "y", 1, 0));
	assert_int_equal(overlay_mount_root("lower"), 0);
	assert_int_equal(shell("chmod 600 rootfs/file && mv rootfs/old rootfs/new && umount rootfs"), 0);
	int whole = !shell("grep -qs data upper/file") + !shell("grep -qs data upper/new/file");
	assert_int_equal(chdir("/") || shell("rm -rf %s", dir), 0);
	assert_int_not_equal(whole, 1);
	return whole;
}

static void the_upper_directory_has_all_that_was_changed(void **)
{
	assert_true(upper_is_whole(true));
}

static void a_container_of_an_earlier_release_keeps_the_defaults(void **)
{
	assert_false(upper_is_whole(false));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_upper_directory_has_all_that_was_changed),
		cmocka_unit_test(a_container_of_an_earlier_release_keeps_the_defaults),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
