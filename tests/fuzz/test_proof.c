/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/fuzz/fuzz_proof.c"
#include "tests/fuzz/replay.h"

static void corpus_is_survived_and_gets_past_the_signatures(void **)
{
	assert_true(replay_corpus("tests/fuzz/corpus/proof", 1500) >= 4);
	for (enum use use = CERTIFICATE; use < USES; use++)
		assert_true(passed[use]);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(corpus_is_survived_and_gets_past_the_signatures) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
