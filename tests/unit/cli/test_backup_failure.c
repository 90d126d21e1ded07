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

static void the_sentence_is_restics_own(void **)
{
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

#define ERRORS_FOUND "Fatal: repository contains errors\n"
#define INDEX_NOT_LOADED "Fatal: LoadIndex returned errors\n"
#define INDEX_ADVICE                                                                                                   \
	"\nThe repository index is damaged and must be repaired. You must run `restic repair index' to correct "       \
	"this.\n\n"
#define ADVICE "\nThe repository is damaged and must be repaired. Please follow the troubleshooting guide.\n\n"
#define BUSY "unexpected HTTP response (503): 503 Service Unavailable"
#define PACK_RETRY "Load(<data/cca85ad626>, 1048804, 0) returned error, retrying after 552.330144ms: " BUSY "\n"
#define PACK_FAILED "Load(<data/cca85ad626>, 1048804, 0) failed: " BUSY "\n"
#define INDEX_RETRY "Load(<index/7d973424cb>, 0, 0) returned error, retrying after 552.330144ms: " BUSY "\n"
#define LIST_RETRY "List(data) returned error, retrying after 552.330144ms: " BUSY "\n"
#define MISSING "pack cca85ad6: does not exist"

/* restic has written the line `named` between the two other texts, and the sentence must quote it. */
struct check {
	const char *before, *named, *after;
};

static void assert_check(const struct check *c, const char *verdict, enum restic_failure kind)
{
	CLEAN_FREE char *errors = xasprintf("%s%s\n%s", c->before, c->named, c->after);
	CLEAN_FREE char *want = xasprintf("%s: %s", verdict, c->named);
	assert_failure(errors, want, kind);
}

static void a_failed_download_is_no_damage(void **)
{
	static const struct check checks[] = {
		/* These are of version 0.14. */
		{ PACK_RETRY, "pack cca85ad6 failed to download: StreamPack: " BUSY, ERRORS_FOUND },
		{ PACK_RETRY "error for tree cdbfed1b:\n  ", "ReadFull(<data/9ed124f12d>): " BUSY, ERRORS_FOUND },
		{ INDEX_RETRY, "error: error loading index 7d973424: " BUSY, INDEX_NOT_LOADED },
		{ LIST_RETRY, "List failed, server response: 503 Service Unavailable (503)",
		  MISSING "\n" ERRORS_FOUND },
		/* These are of version 0.18. */
		{ PACK_RETRY PACK_FAILED, "download error: " BUSY, ADVICE ERRORS_FOUND },
		{ PACK_RETRY, "Load(<data/cca85ad626>, 1048804, 0) failed: " BUSY,
		  "download error: circuit breaker open for file <data/cca85ad626>\n" ADVICE ERRORS_FOUND },
		{ PACK_FAILED, "check successful on second attempt, original error download error: " BUSY,
		  ADVICE ERRORS_FOUND },
		{ "",
		  "check successful on second attempt, original error pack cca85ad6 contains 1 errors: [unexpected "
		  "pack id 13c7aa8b]",
		  ADVICE ERRORS_FOUND },
		{ "Load(<data/cca85ad626>, 1048804, 0) failed: readFull: unexpected EOF\n",
		  "pack cca85ad6 contains 1 errors: [partial download error: readFull: unexpected EOF]",
		  "\nThe repository contains damaged pack files.\n\nrestic repair packs cca85ad6\n" ERRORS_FOUND },
		{ INDEX_RETRY, "error: error loading index 7d973424: " BUSY, INDEX_ADVICE ERRORS_FOUND },
		{ "List(data) failed: " BUSY "\n", BUSY, MISSING "\n" ADVICE ERRORS_FOUND },
	};

	for (size_t i = 0; i < ARRAY_SIZE(checks); i++)
		assert_check(&checks[i], "a part of the repository cannot be read", RESTIC_FAILURE_OTHER);
}

static void wrong_or_missing_data_is_damage(void **)
{
	static const struct check checks[] = {
		/* These are of version 0.14. */
		{ "", "error: error loading index 7d973424: load <index/7d973424cb>: invalid data returned",
		  INDEX_NOT_LOADED },
		{ PACK_RETRY, "Pack ID does not match, want cca85ad6, got f8ab31ba", ERRORS_FOUND },
		{ "", "pack cca85ad6: unexpected file size: got 50, expected 1048804", PACK_RETRY ERRORS_FOUND },
		{ INDEX_RETRY "error for tree cdbfed1b:\n  ", "id cdbfed1b not found in repository", ERRORS_FOUND },
		{ LIST_RETRY, MISSING, PACK_RETRY ERRORS_FOUND },
		/* These are of version 0.18. */
		{ "", "error: error loading index 7d973424: LoadRaw(<index/7d973424cb>): invalid data returned",
		  INDEX_ADVICE ERRORS_FOUND },
		{ PACK_FAILED "download error: " BUSY "\n",
		  "pack 9ed124f1 contains 1 errors: [unexpected pack id 13c7aa8b]", ERRORS_FOUND },
		{ LIST_RETRY "List(data) operation successful after 1 retries\n", MISSING, ADVICE ERRORS_FOUND },
		/* Where all requests have succeeded, any error is one of the data. */
		{ "error for tree cdbfed1b:\n  ", "tree cdbfed1b: node with empty name", ERRORS_FOUND },
	};

	for (size_t i = 0; i < ARRAY_SIZE(checks); i++)
		assert_check(&checks[i], "repository contains errors", RESTIC_FAILURE_DAMAGED);
}

static void a_retry_has_its_reason(void **)
{
	CLEAN_FREE char *reason =
		failure_retried("Save(<data/1f>) returned error, retrying after 552ms: reset\n"
	                        "Save(<data/1f>) returned error, retrying after 1s: dial tcp: refused\n");
	assert_string_equal(reason, "dial tcp: refused");
	assert_null(failure_retried("Save(<data/1f>) returned error, retrying after 1s\nFatal: no\n"));
}

static void only_some_retries_are_in_vain(void **)
{
	assert_true(failure_is_lasting("Remove(<snapshot/1f>) returned error, retrying after 1s: 403 Forbidden\n"));
	assert_true(
		failure_is_lasting("Save(<data/1f>) returned error, retrying after 1s: 507 Insufficient Storage\n"));
	assert_false(failure_is_lasting("Save(<data/1f>) returned error, retrying after 1s: 403 Forbidden\n"));
	assert_true(
		failure_may_be_full("Save(<data/1f>) returned error, retrying after 1s: 500 Internal Server Error\n"));
	assert_false(
		failure_may_be_full("Load(<data/1f>) returned error, retrying after 1s: 500 Internal Server Error\n"));
}

static void assert_cap(const char *request, const char *reason, enum restic_failure kind)
{
	CLEAN_FREE char *errors = xasprintf("%s returned error, retrying after 552ms: %s\n", request, reason);
	assert_true(failure_is_lasting(errors));
	assert_int_equal(failure_kind(errors, reason), kind);
}

/* The reasons come from B2's own API, from its S3 API, and through rclone. */
static void only_the_cap_on_storage_is_a_full_repository(void **)
{
	assert_cap("Save(<data/1f>)", "b2_upload_file: 403: Cannot upload files, storage cap exceeded.",
	           RESTIC_FAILURE_FULL);
	assert_cap("Save(<data/1f>)", "client.PutObject: Cannot upload files, storage cap exceeded.",
	           RESTIC_FAILURE_FULL);
	assert_cap("Save(<data/1f>)", "403 storage_cap_exceeded", RESTIC_FAILURE_FULL);

	assert_cap("Load(<index/1f>, 0, 0)",
	           "Cannot download file, download bandwidth or transaction (Class B) cap exceeded.",
	           RESTIC_FAILURE_OTHER);
	assert_cap("Load(<index/1f>, 0, 0)", "403 download_cap_exceeded", RESTIC_FAILURE_OTHER);
	assert_cap("List(index)", "b2_list_file_names: 403: Transaction cap exceeded", RESTIC_FAILURE_OTHER);
	assert_cap("Save(<data/1f>)", "403 transaction_cap_exceeded", RESTIC_FAILURE_OTHER);
	assert_cap("Load(<data/1f>, 0, 0)", "googleapi: Error 403: downloadQuotaExceeded", RESTIC_FAILURE_OTHER);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_sentence_is_restics_own),
		cmocka_unit_test(a_failed_download_is_no_damage),
		cmocka_unit_test(wrong_or_missing_data_is_damage),
		cmocka_unit_test(a_retry_has_its_reason),
		cmocka_unit_test(only_some_retries_are_in_vain),
		cmocka_unit_test(only_the_cap_on_storage_is_a_full_repository),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
