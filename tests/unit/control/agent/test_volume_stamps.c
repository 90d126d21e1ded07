/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A copy knows on its disk what it is, and is filled once. The disk is a small tmpfs in this process's own namespace. */
#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>

#include "base/os/fs.h"
#include "base/core/mem.h"
#include "control/agent/volume/fill.h"
#include "control/agent/volume/volume_disk.h"
#include "control/model/volumes/standby.h"
#include "tests/support/test.h"

#define VOLUMES "volumes"
#define ID 7

static char rows[] = "rows";

static int on_a_new_disk(void **)
{
	return unshare(CLONE_NEWNS) || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) ||
	       mount("tmpfs", "/mnt", "tmpfs", 0, "size=256k") || chdir("/mnt") ||
	       volume_make(VOLUMES, &(struct agent_volume){ rows, .created_at = ID }, NULL);
}

static void put(const char *path)
{
	assert_int_equal(fs_write(path, "x", 1, 0644, FS_CACHED, NULL), 0);
}

/* Returns the generation on the disk. */
static uint64_t stamp(struct md_stamp s)
{
	SCH_LOCAL(wire_volume, found);
	s.name = rows;
	assert_int_equal(volume_write_stamp(VOLUMES, &s, NULL), 0);
	return volume_find(VOLUMES, rows, &found) ? found.stamp.generation : 0;
}

static bool is_usable(const struct md_stamp *expected)
{
	SCH_LOCAL(wire_volume, found);
	return !md_copy_usable(rows, volume_find(VOLUMES, rows, &found), expected, NULL);
}

static void only_a_later_stamp_for_this_copy_is_written(void **)
{
	assert_int_equal(stamp((struct md_stamp){ .id = ID, .generation = 5, .role = COPY_GIVEN_UP }), 5);
	assert_int_equal(stamp((struct md_stamp){ .id = ID, .generation = 4 }), 5);
	assert_int_equal(stamp((struct md_stamp){ .id = ID + 1, .generation = 9 }), 5);
	assert_int_equal(stamp((struct md_stamp){ .id = ID, .least = 6, .generation = 9 }), 5);
	assert_int_equal(stamp((struct md_stamp){ .generation = 9 }), 5);
	assert_false(is_usable(NULL) || is_usable(&(struct md_stamp){ .id = ID, .generation = 4 }));
	assert_true(is_usable(&(struct md_stamp){ .id = ID, .generation = 6 }));
}

static bool has_made(uint64_t series, uint64_t number)
{
	return is_usable(&(struct md_stamp){ .id = ID, .pass = { series, number } });
}

static void make_pass(uint64_t series, uint64_t number)
{
	assert_int_equal(volume_write_pass(VOLUMES, rows, ID, (struct md_pass){ series, number }, NULL), 0);
}

static void a_disk_has_the_passes_that_it_made(void **)
{
	make_pass(10, 3);
	make_pass(10, 2);
	make_pass(20, 9);
	assert_int_equal(volume_write_pass(VOLUMES, rows, ID + 1, (struct md_pass){ 10, 4 }, NULL), MESH_E_CONFLICT);
	assert_int_equal(stamp((struct md_stamp){ .id = ID, .generation = 5 }), 5);
	assert_true(has_made(10, 3) && has_made(20, 1));
	assert_false(has_made(10, 4) || has_made(15, 1) || has_made(5, 1));
	for (uint64_t series = 21; series < 20 + MD_SERIES_MAX; series++)
		make_pass(series, 1);
	assert_true(has_made(10, 3) && !has_made(20, 10));

	put(VOLUMES "/rows/_data/table");
	volume_forget_passes(VOLUMES, rows);
	assert_true(has_made(20, 9));
	assert_int_equal(unlink(VOLUMES "/rows/_data/table"), 0);
	volume_forget_passes(VOLUMES, rows);
	assert_false(has_made(20, 1));
}

static void a_full_disk_takes_a_stamp(void **)
{
	static const char page[4096];
	CLEAN_CLOSE int fd = open("full", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	while (write(fd, page, sizeof(page)) > 0)
		;
	assert_int_equal(stamp((struct md_stamp){ .id = ID, .generation = 5, .role = COPY_GIVEN_UP }), 5);
}

static void a_volume_of_an_earlier_release_is_missed_too(void **)
{
	fs_remove_tree(VOLUMES ".known");
	volumes_recover(VOLUMES);
	assert_int_equal(rename(VOLUMES, "unmounted"), 0);
	(void)stamp((struct md_stamp){ .id = ID, .generation = 5, .role = COPY_DIVERGED });
	assert_false(is_usable(NULL));
	(void)stamp((struct md_stamp){ .id = ID, .generation = 6, .role = COPY_GIVEN_UP });
	assert_true(is_usable(NULL));
	assert_false(is_usable(&(struct md_stamp){ .id = ID }));
}

static int make_other(void)
{
	return volume_make(VOLUMES, &(struct agent_volume){ (char[]){ "other" }, .created_at = ID }, NULL);
}

static void no_volume_is_made_where_the_disk_would_hide_it(void **)
{
	assert_int_equal(rename(VOLUMES, "unmounted"), 0);
	assert_int_equal(mkdir(VOLUMES, 0700), 0);
	assert_int_equal(make_other(), MESH_E_CONFLICT);
	assert_true(volume_empty(VOLUMES));

	assert_int_equal(rename("unmounted", VOLUMES), 0);
	assert_int_equal(make_other(), 0);
}

static void a_lost_disk_is_not_awaited_once_its_volumes_are_removed(void **)
{
	fs_remove_tree(VOLUMES);
	assert_int_equal(make_other(), MESH_E_CONFLICT);
	assert_true(volume_disown(VOLUMES, rows));
	assert_int_equal(make_other(), 0);
}

static void the_loss_of_the_only_volume_is_no_absent_disk(void **)
{
	fs_remove_tree(VOLUMES "/rows");
	assert_int_equal(make_other(), 0);
}

static void a_disk_without_the_marker_is_known_by_its_volumes(void **)
{
	assert_int_equal(rename(VOLUMES, "former"), 0);
	assert_int_equal(mkdir(VOLUMES, 0700), 0);
	assert_int_equal(rename("former/rows", VOLUMES "/rows"), 0);
	assert_int_equal(make_other(), 0);
}

static void a_fill_that_was_cut_off_goes_on(void **)
{
	const struct oci_copy copy = { (char[]){ VOLUMES "/rows/_data" }, (char[]){ "." }, (char[]){ "/app" } };
	assert_int_equal(fs_make_dirs("image/app", 0750, NULL) | mkdir(VOLUMES "/rows/filling", 0700), 0);
	put("image/app/a");
	put("image/app/b");
	put(VOLUMES "/rows/filling/half");
	assert_int_equal(volume_fill(VOLUMES, "image", &copy, NULL), 0);
	assert_int_equal(fs_tree_bytes(copy.path), 2);
	assert_int_equal(access(VOLUMES "/rows/filling", F_OK), -1);
	assert_int_equal(
		mkdir(VOLUMES "/rows/filled", 0750) || rename(VOLUMES "/rows/_data/b", VOLUMES "/rows/filled/b"), 0);
	assert_int_equal(volume_fill(VOLUMES, "image", &copy, NULL), 0);
	assert_int_equal(fs_tree_bytes(copy.path), 2);
}

static void labels_of_standbys(void **)
{
	static const struct {
		const char *copies, *every, *failover, *error;
	} cases[] = {
		{ "2", "1m", "auto", "" },
		{ "1", "1m", NULL, "" },
		{ "2", NULL, NULL, "reserved for synchronous" },
		{ "3", "1m", NULL, "must be 2" },
		{ NULL, "1m", NULL, "must be 2" },
		{ "2", "0s", NULL, "from 1s" },
		{ "2", "often", NULL, "from 1s" },
		{ "2", "1m", "yes", "neither" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		CLEAN_SMAP struct str_map labels = { 0 };
		struct mesh_err err = { 0 };
		struct md_standby wish;
		if (cases[i].copies)
			smap_set(&labels, MD_LABEL_COPIES, cases[i].copies);
		if (cases[i].every)
			smap_set(&labels, MD_LABEL_COPIES_EVERY, cases[i].every);
		if (cases[i].failover)
			smap_set(&labels, MD_LABEL_COPIES_FAILOVER, cases[i].failover);
		assert_int_equal(md_standby_parse(&labels, &wish, &err), *cases[i].error ? MESH_E_INVALID : 0);
		assert_non_null(strstr(err.msg, cases[i].error));
		assert_int_equal(wish.every_ns, i ? 0 : 60 * NS_PER_SEC);
	}
}

static void the_age_of_a_standby_is_limited(void **)
{
	CLEAN_SMAP struct str_map labels = { 0 };
	struct md_standby wish;
	smap_set(&labels, MD_LABEL_COPIES, "2");
	smap_set(&labels, MD_LABEL_COPIES_EVERY, "1m");
	assert_int_equal(md_standby_parse(&labels, &wish, NULL), 0);
	assert_int_equal(md_standby_max_age(&wish), 190 * NS_PER_SEC);
	smap_set(&labels, MD_LABEL_COPIES_MAX_AGE, "1h");
	assert_int_equal(md_standby_parse(&labels, &wish, NULL), 0);
	assert_int_equal(md_standby_max_age(&wish), 3600 * NS_PER_SEC);
	smap_set(&labels, MD_LABEL_COPIES_MAX_AGE, "1m");
	assert_int_equal(md_standby_parse(&labels, &wish, NULL), MESH_E_INVALID);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(only_a_later_stamp_for_this_copy_is_written, on_a_new_disk),
		cmocka_unit_test_setup(a_disk_has_the_passes_that_it_made, on_a_new_disk),
		cmocka_unit_test_setup(a_full_disk_takes_a_stamp, on_a_new_disk),
		cmocka_unit_test_setup(a_volume_of_an_earlier_release_is_missed_too, on_a_new_disk),
		cmocka_unit_test_setup(no_volume_is_made_where_the_disk_would_hide_it, on_a_new_disk),
		cmocka_unit_test_setup(a_lost_disk_is_not_awaited_once_its_volumes_are_removed, on_a_new_disk),
		cmocka_unit_test_setup(the_loss_of_the_only_volume_is_no_absent_disk, on_a_new_disk),
		cmocka_unit_test_setup(a_disk_without_the_marker_is_known_by_its_volumes, on_a_new_disk),
		cmocka_unit_test_setup(a_fill_that_was_cut_off_goes_on, on_a_new_disk),
		cmocka_unit_test(labels_of_standbys),
		cmocka_unit_test(the_age_of_a_standby_is_limited),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
