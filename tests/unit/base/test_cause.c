/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <errno.h>

#include "base/core/err.h"
#include "base/core/mem.h"
#include "tests/support/test.h"

/* Tasks and certificates are stored with these numbers. */
static_assert(CAUSE_DISK_FULL == 5 && CAUSE_MOUNT == 13 && CAUSE_AWAITS_PATH == 31 && CAUSE_ACME_OFF == 42 &&
                      CAUSE_DNS_RECORD == 58,
              "a new cause goes to the end");

static void the_first_to_know_names_the_cause(void **)
{
	struct mesh_err err = { 0 };
	mesh_because(&err, CAUSE_MOUNT, mesh_wrap(&err, mesh_fail(&err, -ENOSPC, "write"), "volume data"));
	assert_int_equal(err.cause, CAUSE_DISK_FULL);
	mesh_because(&err, CAUSE_MOUNT, mesh_fail(&err, MESH_E_RUNTIME, "the server says: no space left on device"));
	assert_int_equal(err.cause, CAUSE_MOUNT);

	err = (struct mesh_err){ 0 };
	assert_int_equal(mesh_because(&err, CAUSE_MOUNT, 0), 0);
	assert_int_equal(err.cause, CAUSE_NONE);
}

static void names_of_users_do_not_count_in_the_text_of_a_runtime(void **)
{
	static const struct {
		const char *text;
		enum cause cause;
	} rows[] = {
		{ "executable file `sysctl` not found in $PATH: No such file or directory", CAUSE_NO_PROGRAM },
		{ "executable file `permission denied` not found in $PATH", CAUSE_NO_PROGRAM },
		{ "open executable: Permission denied", CAUSE_NOT_EXECUTABLE },
		{ "unable to start container process: exec: \"mount\": executable file not found in $PATH",
		  CAUSE_NO_PROGRAM },
		{ "mount `/srv/executable` to `no space left`: Not a directory", CAUSE_MOUNT },
		{ "chdir to `/mount/rlimit`: Permission denied", CAUSE_WORKDIR },
		{ "open `/proc/sys/net/x`: No such file or directory", CAUSE_SYSCTL },
		{ "setrlimit `RLIMIT_NOFILE`: Operation not permitted", CAUSE_ULIMIT },
		{ "write `mount`: No space left on device", CAUSE_DISK_FULL },
		{ "a quote ` that never ends", CAUSE_OTHER },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
		if (cause_of_runtime(rows[i].text) != rows[i].cause)
			fail_msg("%s: cause %d", rows[i].text, cause_of_runtime(rows[i].text));
}

static void only_a_whole_line_of_a_child_names_a_cause(void **)
{
	assert_int_equal(cause_in_output("progress\n" CAUSE_LINE "12\nerror -1 text\n"), CAUSE_REGISTRY_ERROR);
	assert_int_equal(cause_in_output("error -1 the registry says " CAUSE_LINE "5\n"), CAUSE_NONE);
}

static void a_subject_lasts_as_long_as_its_error(void **)
{
	struct mesh_err err = { 0 };

	mesh_wrap(&err, mesh_about(&err, "/data", mesh_fail(&err, -EIO, "read")), "mount");
	assert_string_equal(err.subject, "/data");
	mesh_fail(&err, -EIO, "write");
	assert_string_equal(err.subject, "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_first_to_know_names_the_cause),
		cmocka_unit_test(a_subject_lasts_as_long_as_its_error),
		cmocka_unit_test(names_of_users_do_not_count_in_the_text_of_a_runtime),
		cmocka_unit_test(only_a_whole_line_of_a_child_names_a_cause),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
