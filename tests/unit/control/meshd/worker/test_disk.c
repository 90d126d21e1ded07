/* SPDX-License-Identifier: GPL-2.0-or-later */
/* When a disk is nearly full. */
#include "base/core/mem.h"
#include "control/meshd/worker/disk.h"
#include "tests/support/test.h"

#define MB UINT64_C(1000000)
#define GB (1000 * MB)

static const struct min_free automatic;

static struct disk_verdict assess(uint64_t bytes, uint64_t free, const struct min_free *min, enum md_disk_state was)
{
	return disk_assess(&(struct disk_usage){ bytes, free, free }, min, was);
}

static void the_limit_follows_the_size_of_the_disk(void **)
{
	assert_int_equal(assess(20 * GB, 1001 * MB, &automatic, MD_DISK_OK).state, MD_DISK_OK);
	assert_int_equal(assess(20 * GB, 1001 * MB, &automatic, MD_DISK_OK).room, MB);
	assert_int_equal(assess(20 * GB, 999 * MB, &automatic, MD_DISK_OK).state, MD_DISK_NEARLY_FULL);
	assert_int_equal(assess(4000 * GB, 6 * GB, &automatic, MD_DISK_OK).state, MD_DISK_OK);
	assert_int_equal(assess(4000 * GB, 4 * GB, &automatic, MD_DISK_OK).state, MD_DISK_NEARLY_FULL);
	assert_int_equal(assess(20 * GB, 15 * MB, &automatic, MD_DISK_OK).state, MD_DISK_FULL);
	/* meshd can still write to the blocks that ext4 keeps for root. */
	assert_int_equal(disk_assess(&(struct disk_usage){ 20 * GB, 0, GB }, &automatic, MD_DISK_OK).state,
	                 MD_DISK_NEARLY_FULL);
	assert_true(disk_assess(&(struct disk_usage){ 20 * GB, 0, GB }, &automatic, MD_DISK_OK).exhausted);
	assert_false(assess(20 * GB, 999 * MB, &automatic, MD_DISK_OK).exhausted);
}

static void a_disk_at_the_limit_does_not_flap(void **)
{
	assert_int_equal(assess(20 * GB, 1300 * MB, &automatic, MD_DISK_NEARLY_FULL).state, MD_DISK_NEARLY_FULL);
	assert_int_equal(assess(20 * GB, 1300 * MB, &automatic, MD_DISK_NEARLY_FULL).room, 0);
	assert_int_equal(assess(20 * GB, 1500 * MB, &automatic, MD_DISK_NEARLY_FULL).state, MD_DISK_OK);
	assert_int_equal(assess(20 * GB, 20 * MB, &automatic, MD_DISK_FULL).state, MD_DISK_FULL);
	assert_int_equal(assess(20 * GB, 40 * MB, &automatic, MD_DISK_FULL).state, MD_DISK_NEARLY_FULL);
}

static void images_go_before_tasks_are_refused(void **)
{
	assert_int_equal(assess(20 * GB, 3 * GB, &automatic, MD_DISK_OK).wanted, 0);
	assert_int_equal(assess(20 * GB, 2 * GB, &automatic, MD_DISK_OK).wanted, GB);
}

static void a_disk_is_filling_before_it_refuses_tasks(void **)
{
	assert_false(assess(20 * GB, 2001 * MB, &automatic, MD_DISK_OK).filling);
	assert_true(assess(20 * GB, 1999 * MB, &automatic, MD_DISK_OK).filling);
	assert_false(assess(4000 * GB, 11 * GB, &automatic, MD_DISK_OK).filling);

	struct disk_verdict v =
		disk_assess(&(struct disk_usage){ 20 * GB, 9 * GB, 9 * GB, 1000000, 90000 }, &automatic, MD_DISK_OK);
	assert_true(v.state == MD_DISK_OK && v.filling && v.by_inodes);
}

static void inodes_count_too(void **)
{
	struct disk_usage u = { 20 * GB, 10 * GB, 10 * GB, 1000000, 100000 };
	struct disk_verdict v = disk_assess(&u, &automatic, MD_DISK_OK);
	assert_true(v.state == MD_DISK_OK && v.wanted == UINT64_MAX);
	u.inodes_free = 40000;
	v = disk_assess(&u, &automatic, MD_DISK_OK);
	assert_int_equal(v.state, MD_DISK_NEARLY_FULL);
	CLEAN_FREE char *text = disk_explain(&u, &v, "/d");
	assert_string_equal(text, "40000 of 1000000 inodes are free in /d");
	u.inodes_free = 10;
	v = disk_assess(&u, &automatic, MD_DISK_OK);
	assert_true(v.state == MD_DISK_FULL && v.by_inodes);
}

static void the_user_sets_the_limit(void **)
{
	const struct min_free tenth = { true, 10 }, size = { true, 0, 100 * MB }, off = { true };
	assert_int_equal(assess(4000 * GB, 399 * GB, &tenth, MD_DISK_OK).state, MD_DISK_NEARLY_FULL);
	assert_int_equal(assess(20 * GB, 101 * MB, &size, MD_DISK_OK).state, MD_DISK_OK);
	assert_int_equal(assess(20 * GB, 0, &off, MD_DISK_OK).state, MD_DISK_OK);
	assert_int_equal(assess(20 * GB, 0, &off, MD_DISK_OK).wanted, 0);
	assert_int_equal(assess(0, 0, &automatic, MD_DISK_OK).state, MD_DISK_OK); /* ramfs has no size */
}

static void sizes_have_three_digits(void **)
{
	char text[16];
	assert_string_equal(disk_size_format(0, text), "0B");
	assert_string_equal(disk_size_format(999999, text), "1MB");
	assert_string_equal(disk_size_format(1540 * MB, text), "1.54GB");
	assert_string_equal(disk_size_format(UINT64_MAX, text), "18.4EB");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_limit_follows_the_size_of_the_disk),
		cmocka_unit_test(a_disk_at_the_limit_does_not_flap),
		cmocka_unit_test(images_go_before_tasks_are_refused),
		cmocka_unit_test(inodes_count_too),
		cmocka_unit_test(a_disk_is_filling_before_it_refuses_tasks),
		cmocka_unit_test(the_user_sets_the_limit),
		cmocka_unit_test(sizes_have_three_digits),
	};
	return cmocka_run_group_tests_name("disk", tests, NULL, NULL);
}
