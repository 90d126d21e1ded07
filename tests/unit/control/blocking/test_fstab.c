/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <stdio.h>
#include <unistd.h>

#include "base/os/fs.h"
#include "base/core/mem.h"
#include "control/blocking/fstab.h"
#include "tests/support/test.h"

static void finds_what_is_not_mounted(void **)
{
	static const struct {
		const char *path;
		bool inside;
		const char *missing;
	} table[] = {
		{ "/late", false, "/late" },
		{ "/late/db/../rows", false, "/late" },
		{ "/later", true, NULL },
		{ "/link/rows", false, "/late" },
		{ "/my disk/a", false, "/my disk" },
		{ "/there/a", false, NULL },
		{ "/there", true, "/there/deep" },
		{ "/there", false, NULL },
		{ "/there/deep/a", false, "/there/deep" },
		{ "/by-hand/a", true, NULL },
		{ "/real/a", true, NULL }, /* fstab names it by a link */
	};
	char top[] = "/tmp/mesh-fstab-XXXXXX";
	assert_non_null(mkdtemp(top));
	assert_int_equal(chdir(top), 0);
	CLEAN_FREE char *fstab = xasprintf("# a comment\n/dev/a / ext4 defaults 0 1\n/dev/b none swap sw\nbroken\n"
	                                   "/dev/c %1$s/late/ ext4 nofail\n/dev/d %1$s/my\\040disk ext4 defaults\n"
	                                   "/dev/e %1$s/there ext4 defaults\nnas:/ %1$s/there/deep nfs _netdev\n"
	                                   "/dev/f %1$s/by-hand ext4 user,noauto\n/dev/g %1$s/alias ext4 defaults\n",
	                                   top);
	CLEAN_FREE char *mounts = xasprintf("/dev/e %1$s/there ext4 rw 0 0\n/dev/g %1$s/real ext4 rw 0 0\n", top);
	assert_int_equal(fs_write("fstab", fstab, strlen(fstab), 0600, FS_CACHED, NULL), 0);
	assert_int_equal(fs_write("mounts", mounts, strlen(mounts), 0600, FS_CACHED, NULL), 0);
	assert_int_equal(symlink("late/db", "link") || symlink("real", "alias"), 0);

	for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
		CLEAN_FREE char *path = xasprintf("%s%s", top, table[i].path);
		CLEAN_FREE char *found = fstab_missing_in("fstab", "mounts", path, table[i].inside);
		if (!streq(found ? found + strlen(top) : NULL, table[i].missing))
			fail_msg("%s: %s", table[i].path, found ? found : "nothing");
	}
	assert_null(fstab_missing_in("fstab", "mounts", "/", true)); /* as monitors mount it */
	assert_null(fstab_missing_in("no such file", "mounts", top, true));
	fs_remove_tree(top);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(finds_what_is_not_mounted),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
