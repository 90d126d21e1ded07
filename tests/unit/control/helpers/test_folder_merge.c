/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The files of a release are written into a folder for data, and its manifest tells them from the files of tasks. */
#include "control/helpers/shim/merge.c"

#include "control/agent/volume/folder.h"
#include "tests/support/shell.h"
#include "tests/support/test.h"

#define assert_shell(command) assert_int_equal(shell("cd %s/folder && { %s; }", dir, command), 0)

static char dir[32];

static int make_dir(void **)
{
	strcpy(dir, "/tmp/mesh-merge-XXXXXX");
	return !mkdtemp(dir) || shell("mkdir %s/folder", dir);
}

static int remove_dir(void **)
{
	return shell("rm -r %s", dir);
}

/* Merges the files that the command makes. As on a node, they all have the time of the release. */
static void release(const char *command)
{
	static int time = 1000000000;
	char why[256] = "";
	CLEAN_FREE char *files = xasprintf("%s/files", dir);
	CLEAN_FREE char *folder = xasprintf("%s/folder", dir);
	assert_int_equal(shell("rm -rf %s && mkdir %s && cd %s && { %s; } && find . -exec touch -hd @%d {} +", files,
	                       files, files, command, time++),
	                 0);

	CLEAN_CLOSE int from = open(files, O_RDONLY | O_DIRECTORY);
	CLEAN_CLOSE int to = open(folder, O_RDONLY | O_DIRECTORY);
	if (merge_files(from, to, why, sizeof(why)))
		fail_msg("%s", why);
}

static bool is_empty(void)
{
	CLEAN_FREE char *folder = xasprintf("%s/folder", dir);
	return folder_is_empty(folder);
}

static void files_follow_the_releases_and_data_stays(void **)
{
	release("mkdir -p a/b && echo 1 | tee page a/b/gone >x && ln -s page link");
	assert_true(is_empty());
	assert_shell("echo row >rows");
	assert_false(is_empty());

	release("echo 2 >page && ln -s page link && mkdir x && echo 2 >x/y");
	assert_shell("test \"$(echo *) $(cat link rows x/y | xargs)\" = 'link page rows x 2 row 2'");
}

static void a_file_that_a_task_has_changed_is_kept(void **)
{
	release("echo 1 | tee same changed >dropped");
	assert_shell("echo a | tee same changed dropped added >folder");
	release("echo 1 >same && echo 2 | tee changed >added && mkdir folder");
	assert_shell("test \"$(cat same dropped changed added *.mesh-old | xargs)\" = 'a a 2 2 a a a'");

	assert_shell("echo b >changed");
	release("echo 3 >changed");
	assert_shell("test \"$(cat changed changed.mesh-old changed.mesh-old.2 | xargs)\" = '3 a b'");
}

static void a_write_in_the_second_of_the_release_is_seen(void **)
{
	release("echo 1 >count");
	assert_shell("t=$(stat -c %Y count) && echo 2 >count && touch -d @$t.5 count");
	assert_false(is_empty());
	release("true");
	assert_shell("grep -q 2 count");
}

static void a_file_with_the_same_contents_is_not_set_aside(void **)
{
	assert_shell("echo 1 >page");
	release("echo 1 >page");
	assert_shell("test \"$(echo *)\" = page");
	assert_true(is_empty());
}

static void a_manifest_that_is_no_file_counts_as_empty(void **)
{
	assert_shell("mkfifo " MANIFEST_NAME " page");
	release(": >page");
	assert_shell("test -f " MANIFEST_NAME " -a -f page -a -p page.mesh-old");
}

static void damaged_entries_are_passed_over(void **)
{
	static const char text[] = "ff 3 7 a b\0"
				   "zz 1 1 hash\0"
				   "1 2 time\0"
				   "1 2 3\0"
				   "1 2 3 cut";
	struct map read = { 0 };
	manifest_parse(text, sizeof(text) - 1, &read);

	const struct manifest_entry expected = { 0xff, 3, 7 };
	assert_int_equal(read.count, 1);
	assert_memory_equal(map_get(&read, "a b"), &expected, sizeof(expected));
	map_free_values(&read);
}

/* Merges a single file with this text into folder/users. */
static void release_single(const char *text)
{
	char why[256] = "";
	CLEAN_FREE char *folder = xasprintf("%s/folder", dir);
	assert_int_equal(shell("cd %s && echo %s >file && touch -d @1000000000 file", dir, text), 0);

	CLEAN_CLOSE int from = open(dir, O_RDONLY | O_DIRECTORY);
	CLEAN_CLOSE int to = open(folder, O_RDONLY | O_DIRECTORY);
	if (merge_single(from, "file", to, "users", why, sizeof(why)))
		fail_msg("%s", why);
}

static void a_single_file_keeps_its_writes_also_after_a_restore(void **)
{
	CLEAN_FREE char *file = xasprintf("%s/folder/users", dir);
	assert_shell("touch users");
	release_single("root");
	assert_true(folder_is_empty(file));

	assert_shell("echo ann >>users && rm .mesh-files.users");
	for (int i = 0; i < 2; i++)
		release_single("root");
	assert_false(folder_is_empty(file));
	assert_shell("test \"$(echo *) $(xargs <users)\" = 'users root ann'");

	release_single("admin");
	assert_shell("test \"$(cat users users.mesh-old | xargs)\" = 'admin root ann'");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(files_follow_the_releases_and_data_stays, make_dir, remove_dir),
		cmocka_unit_test_setup_teardown(a_file_that_a_task_has_changed_is_kept, make_dir, remove_dir),
		cmocka_unit_test_setup_teardown(a_write_in_the_second_of_the_release_is_seen, make_dir, remove_dir),
		cmocka_unit_test_setup_teardown(a_file_with_the_same_contents_is_not_set_aside, make_dir, remove_dir),
		cmocka_unit_test_setup_teardown(a_manifest_that_is_no_file_counts_as_empty, make_dir, remove_dir),
		cmocka_unit_test_setup_teardown(a_single_file_keeps_its_writes_also_after_a_restore, make_dir,
		                                remove_dir),
		cmocka_unit_test(damaged_entries_are_passed_over),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
