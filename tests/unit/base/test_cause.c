/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <errno.h>

#include "base/core/err.h"
#include "base/core/mem.h"
#include "tests/support/test.h"

/* Tasks and certificates are stored with these numbers. */
_Static_assert(CAUSE_DISK_FULL == 5 && CAUSE_MOUNT == 13 && CAUSE_AWAITS_PATH == 31 && CAUSE_ACME_OFF == 42 &&
                       CAUSE_DNS_RECORD == 58,
               "a new cause goes to the end");

static void the_first_to_know_names_the_cause(void **state)
{
	struct mesh_err err = { 0 };
	(void)state;
	mesh_because(&err, CAUSE_MOUNT, mesh_wrap(&err, mesh_fail(&err, -ENOSPC, "write"), "volume data"));
	assert_int_equal(err.cause, CAUSE_DISK_FULL);
	mesh_because(&err, CAUSE_MOUNT, mesh_fail(&err, MESH_E_RUNTIME, "the server says: no space left on device"));
	assert_int_equal(err.cause, CAUSE_MOUNT);

	err = (struct mesh_err){ 0 };
	assert_int_equal(mesh_because(&err, CAUSE_MOUNT, 0), 0);
	assert_int_equal(err.cause, CAUSE_NONE);
}

static void names_of_users_do_not_count_in_the_text_of_a_runtime(void **state)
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
	(void)state;
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
		if (cause_of_runtime(rows[i].text) != rows[i].cause)
			fail_msg("%s: cause %d", rows[i].text, cause_of_runtime(rows[i].text));
}

static void only_a_whole_line_of_a_child_names_a_cause(void **state)
{
	(void)state;
	assert_int_equal(cause_in_output("progress\n" CAUSE_LINE "12\nerror -1 text\n"), CAUSE_REGISTRY_ERROR);
	assert_int_equal(cause_in_output("error -1 the registry says " CAUSE_LINE "5\n"), CAUSE_NONE);
}

static void texts_of_older_nodes_are_translated(void **state)
{
	static const struct {
		const char *err, *image;
		enum cause cause;
	} rows[] = {
		{ "task: non-zero exit (137): out of memory", "a", CAUSE_OUT_OF_MEMORY },
		{ "task: non-zero exit (1): dockerexec: unhealthy container", "container", CAUSE_UNHEALTHY },
		{ "No such image: r.test/tls/unauthorized:1", "r.test/tls/unauthorized:1@sha256:0", CAUSE_NO_IMAGE },
		{ "No such image: registry (registry docker.io: Could not resolve host)", "registry",
		  CAUSE_REGISTRY_UNREACHABLE },
		{ "cannot pull a: registry r: HTTP status 500: no space left on device", "a", CAUSE_REGISTRY_ERROR },
		{ "waits for volume d, which is moving to n2", "volume", CAUSE_AWAITS_MOVE },
		{ "waits for volume d on n2, which is down", "a", CAUSE_AWAITS_VOLUME },
		{ "starting container failed: chdir to `/x`: Not a directory", "a", CAUSE_WORKDIR },
		{ "", "a", CAUSE_NONE },
	};
	(void)state;
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
		if (legacy_task_cause(rows[i].err, NULL, rows[i].image) != rows[i].cause)
			fail_msg("%s: cause %d", rows[i].err, legacy_task_cause(rows[i].err, NULL, rows[i].image));
	assert_int_equal(legacy_task_cause("outcome unknown", "node removed", "a"), CAUSE_NODE_REMOVED);
	assert_int_equal(legacy_api_cause("No such image: a:latest"), CAUSE_NO_IMAGE);
	assert_int_equal(legacy_api_cause("network images not found"), CAUSE_OTHER);
	assert_int_equal(legacy_api_cause("service a: the tasks of a pod stay together"), CAUSE_TASKS_STAY);
	assert_int_equal(legacy_api_cause("rpc error: code = Unknown desc = update out of sequence"),
	                 CAUSE_OUT_OF_SEQUENCE);
}

static void the_name_of_an_image_asks_for_no_login(void **state)
{
	(void)state;
	assert_false(legacy_wants_login("No such image: r.test/denied:1", "r.test/denied:1"));
	assert_true(legacy_wants_login("pull access denied for r.test/denied:1", "r.test/denied:1"));
	assert_true(legacy_wants_login("denied: requested access", "e"));
}

static void a_subject_lasts_as_long_as_its_error(void **state)
{
	struct mesh_err err = { 0 };
	(void)state;

	mesh_wrap(&err, mesh_about(&err, "/data", mesh_fail(&err, -EIO, "read")), "mount");
	assert_string_equal(err.subject, "/data");
	mesh_fail(&err, -EIO, "write");
	assert_string_equal(err.subject, "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_first_to_know_names_the_cause),
		cmocka_unit_test(the_name_of_an_image_asks_for_no_login),
		cmocka_unit_test(a_subject_lasts_as_long_as_its_error),
		cmocka_unit_test(names_of_users_do_not_count_in_the_text_of_a_runtime),
		cmocka_unit_test(only_a_whole_line_of_a_child_names_a_cause),
		cmocka_unit_test(texts_of_older_nodes_are_translated),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
