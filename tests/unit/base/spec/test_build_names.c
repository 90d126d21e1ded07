/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Each stack has its own names for the images that it builds. */
#include "base/spec/build_names.h"

#include "base/core/mem.h"
#include "control/distribution/ref.h"
#include "tests/support/test.h"

static void spellings_give_one_name(void **)
{
	static const char *const spellings[] = { "shop", "shop:latest", "library/shop", "docker.io/library/shop" };

	for (size_t i = 0; i < ARRAY_SIZE(spellings); i++) {
		CLEAN_FREE char *name = build_name("staging", spellings[i]);
		assert_string_equal(name, "localhost/staging/shop:latest");
	}
	assert_false(image_names_equal("shop:1", "shop"));
	assert_false(build_name_is_of("localhost/staging/shop:1@sha256:0", "shop"));
}

static void names_are_valid_and_differ(void **)
{
	static const char *const stacks[] = { "shop", "Shop", "shop_", "shop-2", "a___b" };
	const char *image = "[::1]:5000/team/web:V1";
	char normal[512];

	for (size_t i = 0; i < ARRAY_SIZE(stacks); i++) {
		CLEAN_FREE char *name = build_name(stacks[i], image);
		assert_int_equal(image_ref_normalize(name, normal, NULL), 0);
		assert_true(build_name_is_of(name, image));
		for (size_t k = 0; k < ARRAY_SIZE(stacks); k++)
			assert_int_equal(build_name_is_in(name, stacks[k]), i == k);
	}
}

static void a_build_stands_for_the_repository_of_its_file(void **)
{
	assert_true(build_name_shares_repository("shop:1@sha256:0", "staging", "shop:2"));
	assert_true(build_name_shares_repository("localhost/staging/shop:1@sha256:0", "staging", "shop:2"));
	assert_false(build_name_shares_repository("localhost/production/shop:1", "staging", "shop:2"));
	assert_false(build_name_shares_repository("localhost/staging/shop:1", "staging", "blog:1"));
	assert_false(
		build_name_shares_repository("localhost/staging/shop:1", "staging", "localhost/production/shop:1"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(spellings_give_one_name),
		cmocka_unit_test(names_are_valid_and_differ),
		cmocka_unit_test(a_build_stands_for_the_repository_of_its_file),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
