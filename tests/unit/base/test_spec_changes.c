/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What differs between two specs, and which tasks that replaces. */
#include "base/go/gojson.h"
#include "base/core/mem.h"
#include "base/spec/changes.h"
#include "tests/support/test.h"

#define CONTAINER(members) "{'TaskTemplate':{'ContainerSpec':{" members "}}}"
#define C "TaskTemplate.ContainerSpec."

static json_t *parse(const char *text)
{
	CLEAN_FREE char *json = xstrdup(text);
	for (char *c = json; *c; c++)
		*c = *c == '\'' ? '"' : *c;
	json_t *j = json_loads(json, 0, NULL);
	assert_non_null(j);
	return j;
}

static void changes(void **)
{
	static const struct {
		const char *from, *to, *changes; /* "field|from|to;" for each */
		enum spec_restart restarts;
	} t[] = {
		{ CONTAINER("'Image':'a:1'"), CONTAINER("'Image':'a:2'"), C "Image|a:1|a:2;", SPEC_RESTARTS_ALL },
		{ "{'Mode':{'Replicated':{'Replicas':3}}}", "{'Mode':{'Replicated':{'Replicas':0}}}",
		  "Mode.Replicated.Replicas|3|0;", SPEC_RESTARTS_NONE },
		{ CONTAINER("'Env':['A=1','B=2','C=x=y']"), CONTAINER("'Env':['A=1','C=z','D=']"),
		  C "Env.B|2|;" C "Env.C|x=y|z;" C "Env.D||\"\";", SPEC_RESTARTS_ALL },
		{ CONTAINER("'Env':['A=1','B=2']"), CONTAINER("'Env':['B=2','A=1']"),
		  C "Env|[\"A=1\",\"B=2\"]|[\"B=2\",\"A=1\"];", SPEC_RESTARTS_ALL },
		{ "{}", CONTAINER("'Env':['Order=stop-first']"), C "Env.Order||stop-first;", SPEC_RESTARTS_ALL },
		{ CONTAINER("'Args':['a','b']"), CONTAINER("'Args':['a']"), C "Args|[\"a\",\"b\"]|[\"a\"];",
		  SPEC_RESTARTS_ALL },
		{ "{'EndpointSpec':{'Ports':[{'TargetPort':80,'Protocol':'tcp'}]}}",
		  "{'EndpointSpec':{'Ports':[{'Protocol':'tcp','TargetPort':80},{'TargetPort':81}]}}",
		  "EndpointSpec.Ports||TargetPort=81;", SPEC_RESTARTS_ALL },
		{ "{}", "{'TaskTemplate':{'Placement':{'Constraints':['node.role==worker']}}}",
		  "TaskTemplate.Placement.Constraints||node.role==worker;", SPEC_RESTARTS_MISPLACED },
		{ "{'Labels':{'a':'1'}}", "{'Labels':{'b':''}}", "Labels.a|1|;Labels.b||\"\";", SPEC_RESTARTS_NONE },
		{ "{}", "{'Labels':{'mesh.pod':'p'}}", "Labels.mesh.pod||p;", SPEC_RESTARTS_ALL },
		{ "{'UpdateConfig':{'Delay':1500000000}}", "{'UpdateConfig':{'Order':'start-first'}}",
		  "UpdateConfig.Delay|1.5s|;UpdateConfig.Order||start-first;", SPEC_RESTARTS_NONE },
		{ "{}", "{'TaskTemplate':{'Resources':{'Limits':{'NanoCPUs':500000000,'MemoryBytes':67108864}}}}",
		  "TaskTemplate.Resources.Limits.NanoCPUs||0.5 CPUs;TaskTemplate.Resources.Limits.MemoryBytes||64MiB;",
		  SPEC_RESTARTS_ALL },
		/* Tasks join the ingress network only as new ones. */
		{ "{'Labels':{}}", "{'Labels':{'mesh.http.host':'a.test'}}", "Labels.mesh.http.host||a.test;",
		  SPEC_RESTARTS_ALL },
		{ "{'Labels':{'mesh.http.port':'80'}}", "{'Labels':{'mesh.http.port':'80','mesh.http.host':'a.test'}}",
		  "Labels.mesh.http.host||a.test;", SPEC_RESTARTS_NONE },
		{ "{'Labels':{'mesh.http.host':'a.test'},'EndpointSpec':{'Ports':[{'TargetPort':80}]}}",
		  "{'EndpointSpec':{'Ports':[{'TargetPort':80}]}}", "Labels.mesh.http.host|a.test|;",
		  SPEC_RESTARTS_NONE },
		/* What a daemon fills in is no change. */
		{ "{'EndpointSpec':{'Mode':'vip'},'TaskTemplate':{'Runtime':'container','ForceUpdate':0,'Resources':{},"
		  "'RestartPolicy':{'Condition':'any'},'ContainerSpec':{'Init':false,'Env':[],"
		  "'Mounts':[{'Target':'/a','BindOptions':{'Propagation':'rprivate'}}]}}}",
		  CONTAINER("'Mounts':[{'Target':'/a'}]"), "", SPEC_RESTARTS_NONE },
	};
	for (size_t i = 0; i < ARRAY_SIZE(t); i++) {
		JSON_CLEAN from = parse(t[i].from);
		JSON_CLEAN to = parse(t[i].to);
		JSON_CLEAN found = spec_changes(from, to);
		struct buf text = { 0 };
		json_t *one;
		size_t k;
		json_array_foreach(found, k, one)
			buf_printf(&text, "%s|%s|%s;", json_string_value(json_object_get(one, "Field")),
			           json_string_value(json_object_get(one, "From")),
			           json_string_value(json_object_get(one, "To")));
		assert_string_equal(buf_str(&text), t[i].changes);
		assert_int_equal(spec_changes_restart(from, to), t[i].restarts);
		buf_fini(&text);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(changes) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
