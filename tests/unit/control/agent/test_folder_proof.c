/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A node tells the data of a folder from other files at its path, and puts nothing into the folder. */
#include "control/agent/volume/folder_proof.h"

#include "control/agent/volume/folder.h"
#include "control/agent/volume/folder_walk.h"
#include "tests/support/shell.h"
#include "tests/support/test.h"

#define in_dir(command) assert_int_equal(shell("cd %s && { %s; }", dir, command), 0)

static char dir[32], data[48], other[48];
static struct folder_proof proof;

static int make_dir(void **)
{
	strcpy(dir, "/tmp/mesh-proof-XXXXXX");
	if (!mkdtemp(dir))
		return -1;

	snprintf(data, sizeof(data), "%s/data", dir);
	snprintf(other, sizeof(other), "%s/other", dir);
	return 0;
}

static int remove_dir(void **)
{
	sch_clear(&folder_proof_schema, &proof);
	return shell("rm -r %s", dir);
}

static void prove(const char *command, bool written)
{
	in_dir(command);
	proof.written = written;
	folder_proof_update(&proof, data, 0);
	assert_false(folder_proof_missing(&proof, data));
}

static void a_renamed_folder_is_missing_and_is_found(void **)
{
	prove("mkdir data && echo 1 >data/rows", true);
	in_dir("test $(ls -A data) = rows && mv data other");
	assert_true(folder_proof_missing(&proof, data));
	assert_true(folder_proof_deleted(&proof, data));
	assert_true(folder_proof_matches(&proof, other));

	in_dir("mkdir data && echo another checkout >data/rows");
	assert_true(folder_proof_missing(&proof, data));
	in_dir("rm -r data && mv other data");
	assert_false(folder_proof_missing(&proof, data));
}

static void a_copy_that_keeps_times_is_the_same_data(void **)
{
	prove("mkdir data && echo 1 >data/rows && touch -d @1000000000 data/rows", true);
	in_dir("cp -r data other");
	assert_false(folder_proof_matches(&proof, other));
	in_dir("rm -r other && cp -a data other && rm -r data && mv other data");
	assert_false(folder_proof_missing(&proof, data));
}

#define DATABASE                                                                                                       \
	"mkdir data && echo 15 >data/version && touch -d @1000 data/version && echo 1 >data/rows && touch -d @2000 "   \
	"data/rows"

static void an_older_copy_is_not_the_data(void **)
{
	prove(DATABASE " && cp -a data other", true);
	assert_true(folder_proof_matches(&proof, other));
	prove("echo 2 >>data/rows && touch -d @3000 data/rows", true);
	assert_false(folder_proof_matches(&proof, other));

	in_dir("mv data disk && mv other data && echo stray >data/log");
	assert_true(folder_proof_missing(&proof, data));
	in_dir("cp -a disk/rows data/rows");
	assert_false(folder_proof_missing(&proof, data));
}

static void a_copy_without_the_newest_file_needs_a_later_one(void **)
{
	prove(DATABASE " && cp -a data other && echo 7 >data/pid && touch -d @3000 data/pid", true);
	assert_false(folder_proof_matches(&proof, other));
	in_dir("touch -d @4000 other/rows");
	assert_true(folder_proof_matches(&proof, other));

	prove("touch -d @2000 other/rows && rm data/pid", true);
	assert_true(folder_proof_matches(&proof, other));
}

static void a_file_from_the_future_hides_no_write(void **)
{
	prove(DATABASE " && touch -d tomorrow data/lock && cp -a data other && touch -d @3000 data/rows", true);
	assert_false(folder_proof_matches(&proof, other));
}

static void the_own_directory_may_lose_writes_in_a_power_cut(void **)
{
	prove(DATABASE, true);
	in_dir("touch -d @1500 data/rows");
	assert_false(folder_proof_missing(&proof, data));
}

static void a_new_directory_with_the_same_inode_is_another_one(void **)
{
	prove("mkdir data && echo 1 >data/rows", true);
	in_dir("until touch now && [ now -nt data/rows ]; do :; done && rm -r data && mkdir data");
	assert_true(folder_proof_missing(&proof, data));

	folder_proof_reset(&proof);
	assert_false(folder_proof_missing(&proof, data));
}

static void a_task_may_empty_its_folder(void **)
{
	prove("mkdir data && echo 1 >data/rows", true);
	in_dir("rm data/rows");
	assert_false(folder_proof_missing(&proof, data));
}

static void the_owner_may_replace_what_no_task_has_written(void **)
{
	prove("mkdir data && echo 1 >data/page", false);
	in_dir("mv data other && mkdir data && touch data/.gitkeep");
	assert_true(folder_proof_missing(&proof, data));
	in_dir("echo 2 >data/index");
	assert_false(folder_proof_missing(&proof, data));
}

static void a_folder_that_never_had_files_is_not_missed(void **)
{
	prove("mkdir data", false);
	in_dir("rmdir data");
	assert_false(folder_proof_missing(&proof, data));
}

static void a_folder_of_another_file_system_is_not_deleted(void **)
{
	prove("mkdir data && echo 1 >data/rows", true);
	in_dir("rm -r data");
	proof.file_system++;
	assert_true(folder_proof_missing(&proof, data));
	assert_false(folder_proof_deleted(&proof, data));
}

static void a_link_leads_to_the_same_directory_and_a_copy_does_not(void **)
{
	prove("mkdir data && echo 1 >data/rows", true);
	in_dir("ln -s data other");
	assert_true(folder_proof_is_at(&proof, other));
	in_dir("rm other && cp -a data other");
	assert_false(folder_proof_is_at(&proof, other));
}

static void an_inner_disk_is_missed_until_its_mount_point_has_files(void **)
{
	prove("mkdir -p data/disk && echo 1 >data/rows", true);
	strs_add(&proof.disks, "/disk");
	assert_true(folder_proof_missing(&proof, data));
	assert_false(folder_proof_deleted(&proof, data));
	in_dir("echo 1 >data/disk/file");
	assert_false(folder_proof_missing(&proof, data));
}

static void a_single_file_may_be_saved_anew(void **)
{
	SCH_LOCAL(wire_path, look);
	prove("echo 12 >data", true);
	folder_look(data, &look);
	assert_true(proof.file && look.file && look.has_files);

	in_dir("echo 2 >other && mv other data");
	assert_false(folder_proof_missing(&proof, data));
	in_dir("rm data && mkdir data");
	assert_true(folder_proof_missing(&proof, data));
}

static void caches_and_special_files_are_no_data(void **)
{
	in_dir("mkdir -p data/lib/__pycache__ data/build && echo 1 | tee data/lib/__pycache__/a.pyc >data/build/a.o");
	in_dir("mkfifo data/fifo && echo Signature: other >data/build/CACHEDIR.TAG");
	assert_true(folder_has_files(data));
	assert_false(folder_file_is_cached(data, "/build/a.o"));

	in_dir("echo Signature: 8a477f597d28d172789f06886806bc55 >data/build/CACHEDIR.TAG");
	assert_true(folder_is_empty(data) && folder_is_scratch(data));
	assert_true(folder_file_is_cached(data, "/build/a.o") && folder_file_is_cached(data, "/lib/__pycache__/a.pyc"));

	in_dir("echo 1 >data/lib/rows");
	assert_false(folder_is_empty(data) || folder_is_scratch(data) || folder_file_is_cached(data, "/lib/rows"));
}

static void links_to_the_system_and_the_state_directory_are_no_folders(void **)
{
	CLEAN_FREE char *volumes = xasprintf("%s/volumes/rows", other);
	CLEAN_FREE char *stack = xasprintf("%s/shop/data", other);
	in_dir("ln -s /etc data");
	assert_true(folder_is_system(other, data) && folder_is_system(other, dir) && folder_is_system(other, volumes));
	assert_false(folder_is_system(other, stack));
}

#define IN_DIR(test) cmocka_unit_test_setup_teardown(test, make_dir, remove_dir)

int main(void)
{
	const struct CMUnitTest tests[] = {
		IN_DIR(a_renamed_folder_is_missing_and_is_found),
		IN_DIR(a_copy_that_keeps_times_is_the_same_data),
		IN_DIR(an_older_copy_is_not_the_data),
		IN_DIR(a_copy_without_the_newest_file_needs_a_later_one),
		IN_DIR(a_file_from_the_future_hides_no_write),
		IN_DIR(the_own_directory_may_lose_writes_in_a_power_cut),
		IN_DIR(a_new_directory_with_the_same_inode_is_another_one),
		IN_DIR(a_task_may_empty_its_folder),
		IN_DIR(the_owner_may_replace_what_no_task_has_written),
		IN_DIR(a_folder_that_never_had_files_is_not_missed),
		IN_DIR(a_folder_of_another_file_system_is_not_deleted),
		IN_DIR(a_link_leads_to_the_same_directory_and_a_copy_does_not),
		IN_DIR(an_inner_disk_is_missed_until_its_mount_point_has_files),
		IN_DIR(a_single_file_may_be_saved_anew),
		IN_DIR(caches_and_special_files_are_no_data),
		IN_DIR(links_to_the_system_and_the_state_directory_are_no_folders),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
