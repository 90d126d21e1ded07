/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/os/fs.h"
#include "base/core/mem.h"
#include "base/text/path.h"
#include "tests/support/test.h"

static char dir[64];

static int make_dir(void **)
{
	snprintf(dir, sizeof(dir), "/tmp/mesh-fs-XXXXXX");
	return mkdtemp(dir) ? 0 : -1;
}

static int drop_dir(void **)
{
	fs_remove_tree(dir);
	return access(dir, F_OK) ? 0 : -1;
}

static void a_file_is_replaced_whole(void **)
{
	CLEAN_FREE char *path = xasprintf("%s/f", dir);
	CLEAN_FREE char *tmp = xasprintf("%s/f.tmp", dir);
	struct buf b = { 0 };
	struct stat st;
	assert_int_equal(fs_write(path, "older and longer", 16, 0644, FS_CACHED, NULL), 0);
	assert_int_equal(fs_write(path, "new", 3, 0600, FS_SYNC, NULL), 0);
	assert_int_equal(fs_read(path, 100, &b, NULL), 0);
	assert_string_equal(buf_str(&b), "new");
	assert_int_equal(stat(path, &st), 0);
	assert_int_equal(st.st_mode & 0777, 0600);
	assert_int_equal(access(tmp, F_OK), -1);
	buf_fini(&b);
}

static void a_file_that_changes_often_is_whole(void **)
{
	static const char *const texts[] = { "first", "second, longer", "3rd", "", "the fifth" };
	CLEAN_FREE char *path = xasprintf("%s/often", dir);
	for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
		struct buf b = { 0 };
		assert_int_equal(fs_write(path, texts[i], strlen(texts[i]), 0600, FS_OFTEN, NULL), 0);
		assert_int_equal(fs_read(path, 100, &b, NULL), 0);
		assert_string_equal(buf_str(&b), texts[i]);
		buf_fini(&b);
	}
}

static void a_lock_waits_for_what_a_dead_process_forked(void **)
{
	CLEAN_FREE char *path = xasprintf("%s/lock", dir);
	CLEAN_CLOSE int one = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	CLEAN_CLOSE int two = open(path, O_RDWR | O_CLOEXEC);
	assert_int_equal(fs_lock(one), 0);
	assert_int_equal(fs_lock(two), -EBUSY);
	pid_t child = fork();
	if (!child) {
		usleep(50000);
		_exit(0);
	}
	close(TAKE_FD(one));
	assert_int_equal(fs_lock(two), 0);
	assert_int_equal(waitpid(child, NULL, 0), child);
}

static void a_failed_write_leaves_the_old_file(void **)
{
	CLEAN_FREE char *path = xasprintf("%s/f", dir);
	CLEAN_FREE char *tmp = xasprintf("%s/f.tmp", dir);
	struct mesh_err err = { 0 };
	struct buf b = { 0 };
	assert_int_equal(fs_write(path, "old", 3, 0600, FS_CACHED, NULL), 0);
	assert_int_equal(mkdir(tmp, 0700), 0); /* blocks the temporary file's name */
	assert_true(fs_write(path, "new", 3, 0600, FS_CACHED, &err) < 0);
	assert_non_null(strstr(err.msg, tmp));
	assert_int_equal(fs_read(path, 100, &b, NULL), 0);
	assert_string_equal(buf_str(&b), "old");
	buf_fini(&b);
}

static void reading_is_bounded_and_says_what_is_missing(void **)
{
	CLEAN_FREE char *path = xasprintf("%s/f", dir);
	struct mesh_err err = { 0 };
	struct buf b = { 0 };
	assert_int_equal(fs_read(path, 10, &b, &err), -ENOENT);
	assert_non_null(strstr(err.msg, path));
	assert_int_equal(fs_write(path, "0123456789a", 11, 0600, FS_CACHED, NULL), 0);
	assert_int_equal(fs_read(path, 10, &b, NULL), -EFBIG);
	buf_clear(&b);
	assert_int_equal(fs_read(path, 11, &b, NULL), 0);
	assert_int_equal(b.len, 11);
	buf_fini(&b);
}

static void trees_are_made_measured_and_removed(void **)
{
	CLEAN_FREE char *deep = xasprintf("%s/a/b/c", dir);
	CLEAN_FREE char *file = xasprintf("%s/a/b/c/f", dir);
	CLEAN_FREE char *top = xasprintf("%s/a", dir);
	struct stat st;
	assert_int_equal(fs_make_dirs(deep, 0700, NULL), 0);
	assert_int_equal(fs_make_dirs(deep, 0700, NULL), 0);
	assert_int_equal(stat(deep, &st), 0);
	assert_int_equal(st.st_mode & 0777, 0700);
	assert_int_equal(fs_write(file, "12345", 5, 0600, FS_CACHED, NULL), 0);
	assert_int_equal(fs_tree_bytes(top), 5);
	fs_remove_tree(top);
	assert_int_equal(access(top, F_OK), -1);
	assert_true(fs_make_dirs("/proc/mesh/x", 0700, NULL) < 0);
}

/* In a process of its own, with mounts of its own. Two file systems below it are what gives files other device numbers. */
static int on_overlayfs(const char *low, const char *options, const char *merged)
{
	CLEAN_FREE char *there = xasprintf("%s/x", low), *file = xasprintf("%s/x/f", low),
			*x = xasprintf("%s/x", merged);
	if (unshare(CLONE_NEWNS) || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) ||
	    mount("t", low, "tmpfs", 0, NULL) || fs_make_dirs(there, 0700, NULL) ||
	    fs_write(file, "12345", 5, 0600, FS_CACHED, NULL) || mount("o", merged, "overlay", 0, options))
		return 1;
	int64_t n = fs_tree_bytes(merged);
	fs_remove_tree(x);
	return n != 5 ? 2 : access(x, F_OK) ? 0 : 3;
}

static void files_on_overlayfs_are_seen(void **)
{
	static const char *const dirs[] = { "low", "up", "work", "merged" };
	for (size_t i = 0; i < ARRAY_SIZE(dirs); i++) {
		CLEAN_FREE char *d = xasprintf("%s/%s", dir, dirs[i]);
		assert_int_equal(fs_make_dirs(d, 0700, NULL), 0);
	}
	CLEAN_FREE char *low = xasprintf("%s/low", dir), *merged = xasprintf("%s/merged", dir);
	CLEAN_FREE char *options = xasprintf("lowerdir=%s,upperdir=%s/up,workdir=%s/work,xino=off", low, dir, dir);
	int status;
	pid_t pid = fork();
	if (!pid)
		_exit(on_overlayfs(low, options, merged));
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_int_equal(status, 0);
}

static void paths_are_cleaned(void **)
{
	static const char *const cases[][2] = {
		{ "", "." },
		{ "/", "/" },
		{ "//a//b/", "/a/b" },
		{ "/a/./b/../c", "/a/c" },
		{ "/../a", "/a" },
		{ "a/..", "." },
		{ "a/../../b", "../b" },
		{ "../../a/..", "../.." },
		{ "a..b/...", "a..b/..." },
		{ "/a/..", "/" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		CLEAN_FREE char *clean = path_clean(cases[i][0]);
		assert_string_equal(clean, cases[i][1]);
	}
	assert_true(path_same("data/", "/data") && !path_same("/data", "/data2"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(paths_are_cleaned),
		cmocka_unit_test_setup_teardown(a_file_is_replaced_whole, make_dir, drop_dir),
		cmocka_unit_test_setup_teardown(a_file_that_changes_often_is_whole, make_dir, drop_dir),
		cmocka_unit_test_setup_teardown(a_lock_waits_for_what_a_dead_process_forked, make_dir, drop_dir),
		cmocka_unit_test_setup_teardown(a_failed_write_leaves_the_old_file, make_dir, drop_dir),
		cmocka_unit_test_setup_teardown(reading_is_bounded_and_says_what_is_missing, make_dir, drop_dir),
		cmocka_unit_test_setup_teardown(trees_are_made_measured_and_removed, make_dir, drop_dir),
		cmocka_unit_test_setup_teardown(files_on_overlayfs_are_seen, make_dir, drop_dir),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
