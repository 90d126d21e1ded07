/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/fuzz/fuzz_httpd.c"
#include "tests/fuzz/replay.h"

#define CORPUS "tests/fuzz/corpus/httpd"

static void test_seeds_pass_each_kind_of_signature(void **)
{
	accepted = 0;
	replay_file(CORPUS "/signed-github", 0);
	replay_file(CORPUS "/signed-gitea", 0);
	replay_file(CORPUS "/signed-gitlab", 0);
	assert_int_equal(accepted, 3);
}

static void test_corpus_is_survived(void **)
{
	assert_true(replay_corpus(CORPUS, 2000) >= 9);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_seeds_pass_each_kind_of_signature),
		cmocka_unit_test(test_corpus_is_survived),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
