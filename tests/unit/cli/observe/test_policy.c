/* SPDX-License-Identifier: GPL-2.0-or-later */
/* "meshctl policy record": the rules that it proposes for what was seen. */
#include <string.h>

#include "tests/support/test.h"
#include "cli/core/api.c"
#include "cli/core/args.c"
#include "cli/core/help.c"
#include "cli/core/http.c"
#include "tests/support/no_daemon.h"
#include "cli/core/units.c"
#include "cli/observe/policy_propose.c"

/* Of cli/core/show.c, which needs the rest of the program. */
int natural_cmp(const char *a, const char *b)
{
	return strcmp(a, b);
}

static const char services[] =
	"[{'Spec':{'Name':'db','TaskTemplate':{'Networks':[{}]}}},"
	"{'Spec':{'Name':'web','TaskTemplate':{'Networks':[{}]}},'Endpoint':{'Ports':[{'TargetPort':80}]}},"
	"{'Spec':{'Name':'idle','TaskTemplate':{'Networks':[{}]}}},"
	"{'Spec':{'Name':'kept','Labels':{'mesh.allow.from':'web'},'TaskTemplate':{'Networks':[{}]}}},"
	"{'Spec':{'Name':'side','Labels':{'mesh.pod':'p'},'TaskTemplate':{'Networks':[{}]}}},"
	"{'Spec':{'Name':'shop','Labels':{'mesh.http.host':'shop.test'},'TaskTemplate':{'Networks':[{}]}}},"
	"{'Spec':{'Name':'s_db','Labels':{'com.docker.stack.namespace':'s'},'TaskTemplate':{'Networks':[{}]}}},"
	"{'Spec':{'Name':'alone'}}]";
static const char calls[] = "[{'From':'web','To':'db','Port':5432},{'From':'job','To':'db','Port':5432},"
			    "{'From':'job','To':'db','Port':1},{'From':'ftp','To':'db','Port':1},"
			    "{'From':'ftp','To':'db','Port':2},{'From':'ftp','To':'db','Port':3},"
			    "{'From':'ftp','To':'db','Port':4},{'From':'ftp','To':'db','Port':5},"
			    "{'From':'10.0.1.9','To':'db','Port':5432},{'From':'outside','To':'web','Port':80},"
			    "{'From':'web','To':'outside','Port':443},{'From':'web','To':'kept','Port':1},"
			    "{'From':'web','To':'side','Port':1},{'From':'web','To':'alone','Port':1}]";

static json_t *json_of(const char *text)
{
	CLEAN_FREE char *copy = xstrdup(text);
	for (char *p = copy; *p; p++)
		*p = *p == '\'' ? '"' : *p;
	json_t *j = json_loads(copy, 0, NULL);
	assert_non_null(j);
	return j;
}

static void expect(const char *name, bool to, const char *want)
{
	JSON_CLEAN s = json_of(services);
	JSON_CLEAN c = json_of(calls);
	struct str_list named = { 0 };
	struct buf out = { 0 };
	if (name)
		strs_add(&named, name);
	policy_propose(s, c, &named, to, &out);
	assert_string_equal(buf_str(&out), want);
	buf_fini(&out);
	strs_clear(&named);
}

#define UPDATE "meshctl service update --label-add mesh.allow."
#define ALL_HOSTS(service) "# " service " calls addresses without a known name: 'outside' allows all hosts\n"

static void what_was_seen_is_allowed(void **)
{
	expect(NULL, false,
	       "# db is called by the container at 10.0.1.9, which was run by hand: no rule can name it\n" UPDATE
	       "from=ftp,job:1,job:5432,web:5432 db\n" UPDATE "from=outside:80 web\n" UPDATE "from=outside shop\n");
	expect("web", true,
	       UPDATE "from=outside:80 web\n" ALL_HOSTS("web") UPDATE
	       "to=alone:1,db:5432,kept:1,outside:443,side:1 web\n");
	expect("idle", false, UPDATE "from=none idle\n");
	expect("s_db", false,
	       "# In the file of stack s, whose next deploy undoes the command:\n#   db:\n#     deploy:\n"
	       "#       labels:\n#         mesh.allow.from: \"none\"\n" UPDATE "from=none s_db\n");
	expect("kept", false, "# kept has mesh.allow.from=web, which let this through\n");
	expect("side", false, "# side can have no rules: it is in a pod, whose tasks use each other's addresses\n");
	expect("alone", false, "# alone can have no rules: it is on no network of the cluster\n");
}

static void a_stack_file_gets_short_names(void **)
{
	JSON_CLEAN s = json_of("[{'Spec':{'Name':'s_db','Labels':{'com.docker.stack.namespace':'s'},"
	                       "'TaskTemplate':{'Networks':[{}]}}},"
	                       "{'Spec':{'Name':'s_web','Labels':{'com.docker.stack.namespace':'s'}}},"
	                       "{'Spec':{'Name':'s_outside','Labels':{'com.docker.stack.namespace':'s'}}},"
	                       "{'Spec':{'Name':'s_2_web','Labels':{'com.docker.stack.namespace':'s_2'}}}]");
	JSON_CLEAN c = json_of("[{'From':'s_web','To':'s_db','Port':1},{'From':'s_2_web','To':'s_db','Port':1},"
	                       "{'From':'s_outside','To':'s_db','Port':1}]");
	CLEAN_BUF struct buf out = { 0 };

	policy_propose(s, c, &(struct str_list){ 0 }, false, &out);
	assert_non_null(strstr(buf_str(&out), "mesh.allow.from: \"s_2_web:1,s_outside:1,web:1\"\n"));
	assert_non_null(strstr(buf_str(&out), UPDATE "from=s_2_web:1,s_outside:1,s_web:1 s_db\n"));
}

static void expect_for_seen(const char *answer, const char *want)
{
	JSON_CLEAN s = json_of(services);
	JSON_CLEAN seen = json_of(answer);
	JSON_CLEAN c = policy_calls_of(seen);
	CLEAN_STRS struct str_list named = { 0 };
	CLEAN_BUF struct buf out = { 0 };
	CLEAN_FREE char *whole = xasprintf(UPDATE "from=none idle\n%s", want);

	strs_add(&named, "idle");
	policy_propose(s, c, &named, true, &out);
	assert_string_equal(buf_str(&out), whole);
}

#define CALLS "{'Calls':[{'From':'idle','To':'outside','Port':443},{'From':'idle','To':'dns','Port':53}]"
#define PAY "{'From':'idle','Host':'api.pay.example','Port':443}"

static void hosts_are_proposed_by_name(void **)
{
	expect_for_seen(CALLS "}", ALL_HOSTS("idle") UPDATE "to=dns:53,outside:443 idle\n");
	expect_for_seen(CALLS ",'Hosts':[" PAY "]}", UPDATE "to=dns:53,dns:api.pay.example:443 idle\n");
	expect_for_seen(CALLS ",'Hosts':[" PAY ",{'From':'idle','Host':'','Port':123}]}",
	                ALL_HOSTS("idle") UPDATE "to=dns:53,dns:api.pay.example:443,outside:123 idle\n");
	expect_for_seen(CALLS ",'Hosts':[{'From':'idle','Host':'$(id).example','Port':443}]}",
	                ALL_HOSTS("idle") UPDATE "to=dns:53,outside:443 idle\n");
}

static void too_many_hosts_become_outside(void **)
{
	CLEAN_BUF struct buf seen = { 0 };

	buf_puts(&seen, CALLS ",'Hosts':[" PAY);
	for (int i = 1; i < PARTS_MAX; i++)
		buf_printf(&seen, ",{'From':'idle','Host':'b%d.s3.example','Port':443}", i);
	buf_puts(&seen, "]}");
	expect_for_seen(
		buf_str(&seen),
		"# idle calls 64 hosts, too many for the label: put patterns such as dns:*.s3.example in place of "
		"'outside'\n" UPDATE "to=dns:53,outside:443 idle\n");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_was_seen_is_allowed),
		cmocka_unit_test(a_stack_file_gets_short_names),
		cmocka_unit_test(hosts_are_proposed_by_name),
		cmocka_unit_test(too_many_hosts_become_outside),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
