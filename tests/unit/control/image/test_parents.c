/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Directories for which a layer has no entry keep the mode that a lower layer gave them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdlib.h>
#include <sys/stat.h>

#include "base/core/mem.h"
#include "base/os/fs.h"
#include "control/helpers/layer/layer.h"
#include "control/image/parents.h"

static void make_both(const char *path, mode_t lower_mode)
{
	CLEAN_FREE char *upper = xasprintf("upper/%s", path), *lower = xasprintf("lower/%s", path);
	assert_int_equal(fs_make_dirs(upper, 0755, NULL) | fs_make_dirs(lower, 0755, NULL), 0);
	assert_int_equal(chmod(lower, lower_mode), 0);
}

static mode_t mode_of(const char *path)
{
	struct stat st;
	return stat(path, &st) ? 0 : st.st_mode & 07777;
}

static void each_directory_gets_its_own_mode(void **)
{
	static const char implied[] = "a\0a-b\0a/b\0a/b/c\0a/bc\0a/new\0a/new/b\0ab";
	char dir[] = "/tmp/mesh-parents-XXXXXX";
	umask(022);
	assert_int_equal(mkdtemp(dir) ? chdir(dir) : -1, 0);
	make_both("a", 0750);
	make_both("a-b", 0751);
	make_both("a/b", 0755);
	make_both("a/b/c", 01777);
	make_both("a/bc", 0700);
	make_both("ab", 0755);
	assert_int_equal(fs_make_dirs("upper/a/new/b", 0755, NULL), 0);
	assert_int_equal(fs_write("upper" LAYER_IMPLIED, implied, sizeof(implied), 0600, FS_CACHED, NULL), 0);

	CLEAN_STRS struct str_list layers = { 0 };
	strs_add(&layers, "upper");
	strs_add(&layers, "lower");
	assert_int_equal(parents_make(".", &layers), 0);

	assert_int_equal(mode_of(PARENTS_DIR "/a"), 0750);
	assert_int_equal(mode_of(PARENTS_DIR "/a-b"), 0751);
	assert_int_equal(mode_of(PARENTS_DIR "/a/b"), 0755);
	assert_int_equal(mode_of(PARENTS_DIR "/a/b/c"), 01777);
	assert_int_equal(mode_of(PARENTS_DIR "/a/bc"), 0700);
	assert_int_equal(mode_of(PARENTS_DIR "/a/new"), 0);
	assert_int_equal(mode_of(PARENTS_DIR "/ab"), 0);
	fs_remove_tree(dir);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(each_directory_gets_its_own_mode) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
