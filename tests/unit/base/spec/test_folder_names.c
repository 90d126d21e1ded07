/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The name of a folder's volume follows from its path. */
#include "base/spec/folders.h"

#include "base/core/mem.h"
#include "tests/support/test.h"

static void assert_name(const char *path, const char *expected)
{
	CLEAN_FREE char *name = folder_name(path);
	assert_string_equal(name, expected);
}

/* Stores and backups have these names, so they must never change. */
static void all_spellings_of_a_path_have_one_name(void **)
{
	assert_name("/srv/shop/data", "data.folder-85208f917e73");
	assert_name("/srv//shop/./x/../data/", "data.folder-85208f917e73");
	assert_name("/srv/blog/data", "data.folder-e78b7972ffa6");
}

static void each_name_is_valid_for_a_volume(void **)
{
	static const char *const cases[][2] = {
		{ "/", "files." },
		{ "/a/.hidden", "hidden." },
		{ "/a/-x_y-z", "x_y-z." },
		{ "/a/my \xc3\xa9 files", "myfiles." },
		{ "/a/b.folder-0123456789ab", "bfolder-0123456789ab." },
		{ "/0123456789012345678901234567890123456789cut", "0123456789012345678901234567890123456789." },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		CLEAN_FREE char *name = folder_name(cases[i][0]);
		if (!starts_with(name, cases[i][1]) || !folder_is_name(name))
			fail_msg("%s has the name %s", cases[i][0], name);
	}
}

static void other_names_are_no_folders(void **)
{
	static const char *const names[] = {
		NULL,
		"",
		"data",
		"a.folder-",
		"a.folder-0123456789a",
		"a.folder-0123456789abc",
		"a.folder-0123456789AB",
	};
	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		assert_false(folder_is_name(names[i]));
}

static void only_an_absolute_path_stands_for_a_folder(void **)
{
	CLEAN_FREE char *of_path = folder_name_or_word("/srv/shop/data");
	CLEAN_FREE char *of_word = folder_name_or_word("data");
	assert_string_equal(of_path, "data.folder-85208f917e73");
	assert_string_equal(of_word, "data");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(all_spellings_of_a_path_have_one_name),
		cmocka_unit_test(each_name_is_valid_for_a_volume),
		cmocka_unit_test(other_names_are_no_folders),
		cmocka_unit_test(only_an_absolute_path_stands_for_a_folder),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
