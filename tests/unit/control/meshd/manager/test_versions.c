/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which versions a manager and a worker refuse, and in which words. */
#include "control/meshd/manager/versions.h"
#include "control/meshd/worker/manager_version.h"
#include "control/model/wire/hello.h"
#include "tests/support/test.h"

static void assert_names_the_way(const struct mesh_err *err, const char *beginning)
{
	assert_int_equal(err->code, MESH_E_VERSION);
	assert_true(starts_with(err->msg, beginning));
	assert_non_null(strstr(err->msg, "upgrade that node to 0.5.0 first"));
	assert_null(strstr(err->msg, "install"));
}

static void a_session_needs_the_level_of_the_oldest_version(void **)
{
	struct wire_hello h = { .description.hostname = (char[]){ "n2" }, .meshd_version = (char[]){ "0.4.0+1" } };
	struct mesh_err err = { 0 };
	for (h.description.level = 0; h.description.level < STORE_LEVEL_OLDEST; h.description.level++) {
		assert_int_equal(versions_check_node(&h, "id", &err), MESH_E_VERSION);
		assert_names_the_way(&err, "node n2 runs meshd 0.4.0+1, which is older than 0.5.0");
	}
	for (; h.description.level <= store_level_known + 1; h.description.level++)
		assert_int_equal(versions_check_node(&h, "id", &err), 0);

	assert_int_equal(versions_check_node(&(struct wire_hello){ 0 }, "id", &err), MESH_E_VERSION);
	assert_names_the_way(&err, "node id runs a meshd older than 0.5.0");
}

/* An empty store has level 1, like one of an earlier version before its conversion. */
static void a_manager_is_refused_whatever_the_level_of_the_store(void **)
{
	struct store *s = store_new();
	struct mesh_err err = { 0 };
	struct peer_hello h = { .level = STORE_LEVEL_OLDEST - 1 };
	assert_int_equal(versions_check_manager(s, &h, "id", &err), MESH_E_VERSION);
	assert_names_the_way(&err, "node id runs");

	h.level = STORE_LEVEL_OLDEST;
	assert_int_equal(versions_check_manager(s, &h, "id", &err), 0);
	store_free(s);
}

static int judge(struct manager_version *v, const char *node, const char *version, struct mesh_err *err)
{
	CLEAN_FREE char *answer = xasprintf("this node's meshd %s does not know \"version\": upgrade it", version);
	return manager_version_judge(v, node, answer, err);
}

static void a_worker_goes_by_the_last_answer_of_each_manager(void **)
{
	struct manager_version v = { 0 };
	struct mesh_err err = { 0 };
	assert_int_equal(manager_version_judge(&v, "a", NULL, &err), 0);
	assert_int_equal(manager_version_judge(&v, "a", "forbidden", &err), 0);

	assert_int_equal(judge(&v, "a", "0.4.0+20270104084136.ge356c54", &err), MESH_E_VERSION);
	assert_names_the_way(&err, "manager a runs meshd 0.4.0+");
	assert_int_equal(manager_version_judge(&v, "a", NULL, &err), MESH_E_VERSION);
	assert_int_equal(manager_version_judge(&v, "b", NULL, &err), 0);

	static const char *const accepted[] = { "0.5.0", "0.5.0+20270109000000.gcdb616c", "0.10.0", "1.0.0" };
	for (size_t i = 0; i < ARRAY_SIZE(accepted); i++)
		assert_int_equal(judge(&v, "a", accepted[i], &err), 0);
	assert_int_equal(manager_version_judge(&v, "a", NULL, &err), 0);
	manager_version_fini(&v);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_session_needs_the_level_of_the_oldest_version),
		cmocka_unit_test(a_manager_is_refused_whatever_the_level_of_the_store),
		cmocka_unit_test(a_worker_goes_by_the_last_answer_of_each_manager),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
