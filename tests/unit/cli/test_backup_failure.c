/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The texts have the forms that restic 0.14 and 0.18 write. */
#include "tests/support/test.h"
#include "cli/backup/failure.c"

static void assert_failure(const char *errors, const char *want, enum restic_failure kind)
{
	CLEAN_FREE char *sentence = failure_sentence(errors);
	assert_string_equal(sentence, want);
	assert_int_equal(failure_kind(errors, sentence), kind);
}

static void the_sentence_is_restics_own(void **state)
{
	(void)state;
	assert_null(failure_sentence("\n"));
	assert_failure("Fatal: wrong password or no key found\n", "wrong password or no key found",
	               RESTIC_FAILURE_WRONG_PASSWORD);
	assert_failure(
		"{\"message_type\":\"exit_error\",\"code\":10,\"message\":\"Fatal: repository does not exist\\nIs "
		"there a repository at the following location?\\n/origin\"}\n",
		"repository does not exist", RESTIC_FAILURE_OTHER);
	assert_failure("write /origin/locks/1: no space left on device\n"
	               "github.com/restic/restic/internal/backend/local.(*Local).Save\n"
	               "\tgithub.com/restic/restic/internal/backend/local/local.go:160\n"
	               "runtime.goexit\n\truntime/asm_amd64.s:1594\n",
	               "write /origin/locks/1: no space left on device", RESTIC_FAILURE_FULL);
	assert_failure("pack 1f: does not exist\nFatal: repository contains errors\n",
	               "repository contains errors: pack 1f: does not exist", RESTIC_FAILURE_DAMAGED);
}

static void a_retry_has_its_reason(void **state)
{
	(void)state;
	CLEAN_FREE char *reason =
		failure_retried("Save(<data/1f>) returned error, retrying after 552ms: reset\n"
	                        "Save(<data/1f>) returned error, retrying after 1s: dial tcp: refused\n");
	assert_string_equal(reason, "dial tcp: refused");
	assert_null(failure_retried("Save(<data/1f>) returned error, retrying after 1s\nFatal: no\n"));
}

static void only_some_retries_are_in_vain(void **state)
{
	(void)state;
	assert_true(failure_is_lasting("Remove(<snapshot/1f>) returned error, retrying after 1s: 403 Forbidden\n"));
	assert_true(
		failure_is_lasting("Save(<data/1f>) returned error, retrying after 1s: 507 Insufficient Storage\n"));
	assert_false(failure_is_lasting("Save(<data/1f>) returned error, retrying after 1s: 403 Forbidden\n"));
	assert_true(
		failure_may_be_full("Save(<data/1f>) returned error, retrying after 1s: 500 Internal Server Error\n"));
	assert_false(
		failure_may_be_full("Load(<data/1f>) returned error, retrying after 1s: 500 Internal Server Error\n"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_sentence_is_restics_own),
		cmocka_unit_test(a_retry_has_its_reason),
		cmocka_unit_test(only_some_retries_are_in_vain),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
