/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Two checkouts of one commit are the same files, and a folder with anything of its own is not. */
#include "control/agent/volume/folder_compare.h"

#include "control/agent/volume/folder_digest.h"
#include "tests/support/shell.h"
#include "tests/support/test.h"

#define in_dir(command) assert_int_equal(shell("cd %s && { %s; }", dir, command), 0)

static char dir[32], folder[48], copy[48];

static int make_checkouts(void **)
{
	strcpy(dir, "/tmp/mesh-compare-XXXXXX");
	if (!mkdtemp(dir))
		return -1;

	snprintf(folder, sizeof(folder), "%s/folder", dir);
	snprintf(copy, sizeof(copy), "%s/copy", dir);
	return shell("cd %s && mkdir -p folder/lib && seq 100000 >folder/lib/main && ln -s lib folder/link && "
	             "cp -r folder copy",
	             dir);
}

static int remove_dir(void **)
{
	return shell("rm -r %s", dir);
}

/* name is the path below the folder, or NULL if nothing differs. */
static void assert_other(const char *name)
{
	CLEAN_FREE char *found = folder_find_other(folder, copy);
	if (!name) {
		assert_null(found);
		return;
	}

	CLEAN_FREE char *wanted = xasprintf("%s%s", folder, name);
	assert_non_null(found);
	assert_string_equal(found, wanted);
}

static void caches_and_times_do_not_count(void **)
{
	in_dir("mkdir folder/lib/__pycache__ && echo 1 >folder/lib/__pycache__/main.pyc && touch -d @1 copy/lib/main");
	assert_other(NULL);
	assert_int_equal(folder_digest(folder), folder_digest(copy));
}

static void the_copy_may_have_more(void **)
{
	in_dir("echo 1 >copy/more");
	assert_other(NULL);
	in_dir("echo 1 >folder/own");
	assert_other("/own");
}

static void the_last_byte_counts(void **)
{
	in_dir("sed -i '$s/100000/100001/' folder/lib/main");
	assert_other("/lib/main");
}

static void links_are_compared_and_not_followed(void **)
{
	in_dir("ln -sfn other copy/link");
	assert_other("/link");
	in_dir("ln -sfn lib copy/link && rm -r copy/lib && ln -s ../folder/lib copy/lib");
	assert_other("/lib");
}

static void a_single_file_is_compared_with_the_one_of_its_name(void **)
{
	in_dir("rm -r folder && echo 1 | tee folder >copy/folder");
	assert_other(NULL);
	in_dir("echo 2 >folder");
	assert_other("");
}

#define IN_DIR(test) cmocka_unit_test_setup_teardown(test, make_checkouts, remove_dir)

int main(void)
{
	const struct CMUnitTest tests[] = {
		IN_DIR(caches_and_times_do_not_count),
		IN_DIR(the_copy_may_have_more),
		IN_DIR(the_last_byte_counts),
		IN_DIR(links_are_compared_and_not_followed),
		IN_DIR(a_single_file_is_compared_with_the_one_of_its_name),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
