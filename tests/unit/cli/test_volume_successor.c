/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which volume a service has in place of a saved one. */
#include "tests/support/test.h"
#include "cli/core/api.c"
#include "cli/core/args.c"
#include "cli/core/help.c"
#include "cli/core/http.c"
#include "tests/support/no_daemon.h"
#include "cli/core/units.c"
#include "cli/volume/successor.c"

static json_t *service(const char *name, const char *source)
{
	return json_pack("{s:{s:s,s:{s:{s:[{s:s,s:s}]}}}}", "Spec", "Name", name, "TaskTemplate", "ContainerSpec",
	                 "Mounts", "Source", source, "Target", "/data");
}

/* /new/data has moved from /old/data. mount may be NULL. The answer is "SOURCE moved", "SOURCE other" or "". */
static void expect(const char *saved, const char *mount, const char *of_db, const char *of_web, const char *answer)
{
	CLEAN_FREE char *name = folder_name("/new/data");
	JSON_CLEAN volumes = json_pack("[{s:s,s:[{s:s}]}]", "Name", name, "Copies", "MovedFrom", "/old/data");
	JSON_CLEAN services = json_pack("[o,o]", service("db", of_db), service("web", of_web));
	CLEAN_STRS struct str_list mounts = { 0 };
	if (mount)
		strs_add(&mounts, mount);

	const struct successor now = successor_find(services, volumes, saved, &mounts);
	const char *kind = now.is_same_data ? "moved" : "other";
	CLEAN_FREE char *got = now.source ? xasprintf("%s %s", now.source, kind) : xstrdup("");
	assert_string_equal(got, answer);
}

static void a_volume_that_its_service_still_sees_has_none(void **)
{
	expect("rows", "db /data", "rows", "pages", "");
	expect("rows", "db /data", "rows{{.Task.Slot}}", "pages", "");
	expect("/old/data", "db /data", "/old", "pages", "");
	expect("rows", "removed /data", "other", "pages", "");
	expect("/old/data", NULL, "/new/data", "/old/data", "");
}

static void only_a_move_that_the_service_has_followed_is_the_same_data(void **)
{
	expect("/old/data", "db /data", "/new/data", "pages", "/new/data moved");
	expect("/old/data", "db /data", "/new/data", "/old/data", "/new/data other");
	expect("/old/data", NULL, "/new/data", "pages", "/new/data other");
	expect("/old/data", "db /data", "/third/data", "/new/data", "/third/data other");
	expect("rows", "db /data", "rows2", "pages", "rows2 other");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_volume_that_its_service_still_sees_has_none),
		cmocka_unit_test(only_a_move_that_the_service_has_followed_is_the_same_data),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
