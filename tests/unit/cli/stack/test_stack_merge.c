/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/core/api.c"
#include "cli/core/http.c"
#include "tests/support/no_daemon.h"
#include "cli/stack/release/steps.c"
#include "cli/stack/merge.c"
#include "tests/support/test.h"

/* JSON with ' for ". */
static json_t *parse(const char *text)
{
	CLEAN_FREE char *copy = xstrdup(text);
	for (char *p = copy; (p = strchr(p, '\''));)
		*p = '"';
	json_t *v = json_loads(copy, 0, NULL);
	assert_non_null(v);
	return v;
}

static void assert_json(const json_t *got, const char *text)
{
	JSON_CLEAN want = parse(text);
	CLEAN_FREE char *a = json_dumps(got, JSON_SORT_KEYS);
	CLEAN_FREE char *b = json_dumps(want, JSON_SORT_KEYS);
	assert_string_equal(a, b);
}

#define RUNS(image, placement) "{'TaskTemplate':{'ContainerSpec':{'Image':'" image "'},'Placement':{" placement "}}}"

static void only_the_edit_is_applied(void **)
{
	/* opened, edited, live, result */
	static const char *const rows[][4] = {
		{ "{'Replicas':1,'User':'a'}", "{'Replicas':1,'User':'b'}", "{'Replicas':5,'User':'c'}",
		  "{'Replicas':5,'User':'b'}" },
		{ "{'Env':['A=1','B=1','C=1']}", "{'Env':['A=2','C=1','D=1']}", "{'Env':['A=3','B=1','E=1']}",
		  "{'Env':['A=2','D=1','E=1']}" },
		{ "{'Env':['A=1']}", "{}", "{'Env':['A=1','B=1']}", "{'Env':['B=1']}" },
		{ "{'Env':['A=1']}", "{'Env':['A=2']}", "{'Env':['A=0','A=1']}", "{'Env':['A=2']}" },
		{ "{'Args':['a']}", "{'Args':['b']}", "{'Args':['a','c']}", "{'Args':['b']}" },
		{ "{'Limits':{'Pids':1}}", "{}", "{'Limits':{'Pids':1,'NanoCPUs':2}}", "{'Limits':{'NanoCPUs':2}}" },
		{ "{'UpdateConfig':{'Parallelism':2}}", "{}", "{'UpdateConfig':{'Parallelism':2,'Order':'stop-first'}}",
		  "{}" },
		{ "{'Mounts':[{'Target':'/a'}]}", "{'Mounts':[{'Target':'/a','ReadOnly':true}]}",
		  "{'Mounts':[{'Target':'/a','X':1}]}", "{'Mounts':[{'Target':'/a','ReadOnly':true,'X':1}]}" },
		{ "{'Mounts':[{'Type':'bind'}]}", "{'Mounts':[{'Type':'tmpfs'}]}", "{'Mounts':[{'Type':'bind','X':1}]}",
		  "{'Mounts':[{'Type':'tmpfs'}]}" },
		{ "{'Secrets':[{'SecretName':'a'}]}", "{'Secrets':[{'SecretName':'b'}]}",
		  "{'Secrets':[{'SecretName':'a.2','SecretID':'i'}]}", "{'Secrets':[{'SecretName':'b'}]}" },
		{ RUNS("a", ""), RUNS("a", "'MaxReplicas':1"), RUNS("a:latest@d", "'Platforms':[1]"),
		  RUNS("a:latest@d", "'Platforms':[1],'MaxReplicas':1") },
		{ RUNS("a:1", ""), RUNS("a:2", ""), RUNS("a:1@d", "'Platforms':[1]"), RUNS("a:2", "") },
		{ RUNS("a:1@d", ""), RUNS("a:1", ""), RUNS("a:1@d", ""), RUNS("a:1", "") },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		JSON_CLEAN opened = parse(rows[i][0]);
		JSON_CLEAN edited = parse(rows[i][1]);
		JSON_CLEAN live = parse(rows[i][2]);
		JSON_CLEAN merged = merge_service(opened, edited, live);
		assert_json(merged, rows[i][3]);
	}
}

static void a_removed_service_returns_only_if_it_is_edited(void **)
{
	JSON_CLEAN opened = parse("{'networks':[{'name':'n'}],'services':[{'key':'a','body':{'Name':'a'}},{'key':'b','"
	                          "body':{'Name':'b'}}]}");
	JSON_CLEAN edited = json_deep_copy(opened);
	JSON_CLEAN specs = json_object();
	jset(json_array_get(jo(edited, "services"), 1), "body.X", json_true());
	JSON_CLEAN plan = merge_plan(opened, edited, specs);
	assert_json(plan, "{'networks':[],'services':[{'key':'b','body':{'Name':'b','X':true}}]}");
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(only_the_edit_is_applied),
		                            cmocka_unit_test(a_removed_service_returns_only_if_it_is_edited) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
