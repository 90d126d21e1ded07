/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What "meshctl why" says of dropped packets. */
#include "tests/support/test.h"
#include "tests/support/why_world.h"

/* The task of web runs on n1, and db has none. */
static void drops_on(unsigned node, const char *record)
{
	web = add_service(1, "web", "");
	add_service(2, "db", "");
	struct md_task *t = add_task(web, MD_TASK_RUNNING, 100);
	assert_int_equal(send_record(id('n', node), t, record), 0);
}

static void only_real_losses_are_warnings(void **state)
{
	static const char *const rows[][3] = {
		{ "multicast", "info drops: packets from web to 224.0.0.251:5353", "mesh.multicast=true" },
		{ "ipv6", "info drops", "--ipv6" },
		{ "ethertype", "info drops", "" },
		{ "isolated", "warning drops", "" },
	};
	(void)state;

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		CLEAN_FREE char *record = xasprintf(
			"{'Drops':[{'Reason':'%s','FromName':'web.1','To':'224.0.0.251:5353','Count':1}]}", rows[i][0]);
		drops_on(1, record);
		expect("web", rows[i][1], rows[i][2]);
	}
}

static void noise_is_only_counted(void **state)
{
	(void)state;
	drops_on(1, "{'Drops':[{'Reason':'ipv6_nd','FromName':'web.1','Count':1}],"
	            "'Totals':[{'Reason':'ipv6_nd','Count':30},{'Reason':'unknown_dst','Count':2}]}");

	assert_string_equal(assess("web"), "");
	assert_non_null(strstr(answer.unknown.v[answer.unknown.n - 1], "30 ipv6_nd, 2 unknown_dst"));
	assert_string_equal(assess("n1"), "");
	assert_non_null(strstr(answer.unknown.v[answer.unknown.n - 1], "30 ipv6_nd, 2 unknown_dst"));
	assess("n2");
	assert_int_equal(answer.unknown.n, 0);
}

static void a_refusal_is_told_at_both_ends(void **state)
{
	(void)state;
	drops_on(1, "{'Drops':[{'Reason':'no_backend','FromName':'web.1','ToName':'db','Count':3}],"
	            "'Totals':[{'Reason':'no_backend','Target':'db','Count':9}]}");

	expect("web", "warning drops: packets from web to db", "meshctl why db");
	assert_non_null(strstr(assess("db"), "info drops: clients of db are refused"));
	assert_true(strs_has(&answer.traffic, "refused so far, while no task of db served: 9 connections or packets"));
}

static void drops_without_ends_are_told_of_the_services_on_their_node(void **state)
{
	(void)state;
	drops_on(1, "{'Drops':[{'Reason':'isolated','Count':4}]}");
	expect("web", "info drops: n1 drops packets, perhaps of this service", "4 just now, for the reason isolated");

	anew();
	drops_on(2, "{'Drops':[{'Reason':'isolated','Count':4}]}");
	assert_string_equal(assess("web"), "");
}

static void a_full_table_is_told_of_the_service_that_fills_it(void **state)
{
	(void)state;
	drops_on(2, "{'Faults':[{'Severity':'warning','Check':'table','Text':'full','Mend':'more','Item':'web'}],"
	            "'Totals':[{'Reason':'flow_full','Count':7}]}");
	expect("web", "warning table: n2 has refused connections", "7 packets so far, for the reason flow_full");
	assert_null(strstr(assess("db"), "table"));

	anew();
	drops_on(1, "{'Faults':[{'Severity':'warning','Check':'table','Text':'full','Item':'web'}],"
	            "'Drops':[{'Reason':'flow_full','Count':2}],'Totals':[{'Reason':'flow_full','Count':7}]}");
	assert_null(strstr(assess("web"), "perhaps"));

	anew();
	drops_on(2, "{'Faults':[{'Severity':'warning','Check':'table','Text':'nearly full','Item':'web'}]}");
	assert_string_equal(assess("web"), "");
}

static void no_reason_hides_another(void **state)
{
	(void)state;
	drops_on(1, "{'Drops':[{'Reason':'spoof','From':'a'},{'Reason':'nat','From':'a'},{'Reason':'ttl','From':'a'},"
	            "{'Reason':'clear','From':'a'},{'Reason':'fragment','From':'a'}],"
	            "'Totals':[{'Reason':'multicast','Count':7}]}");

	expect("n1", "info drops", "for the reason fragment");
	expect("n1", "info drops", "n1 has dropped 7 packets earlier");
}

static void a_refused_name_is_proposed(void **state)
{
	static const char *const rows[][3] = {
		{ "api.example", "192.0.2.7:443", "'mesh.allow.to=dns:*.s3.example,dns:api.example:443' web" },
		{ "api.example", "[2001:db8::7]:443", ",dns:api.example:443' web" },
		{ "api.example", "2001:db8::7", ",dns:api.example' web" },
		{ "api.example", "169.254.0.7:80", ",SERVICE' web" },
		{ "a.example,outside", "192.0.2.7:443", ",SERVICE' web" },
	};
	(void)state;

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		CLEAN_FREE char *first =
			xasprintf("warning drops: packets from web to %s (%s)", rows[i][0], rows[i][1]);
		CLEAN_FREE char *record = xasprintf(
			"{'Drops':[{'Reason':'allow_to','FromName':'web.1','ToHost':'%s','To':'%s','Count':1}]}",
			rows[i][0], rows[i][1]);
		drops_on(1, record);
		smap_set(&web->spec.labels, "mesh.allow.to", "dns:*.s3.example");
		expect("web", first, rows[i][2]);
	}
}

#define FORBIDDEN(addr)                                                                                                \
	"{'Kind':'address','Peer':'" addr "','Host':'api.example','Port':443,'Failure':'dropped','Reason':'allow_to'," \
	"'Failures':{'Count':9,'First':90000,'Last':99000}}"

static void calls_with_label(const char *allowed)
{
	web = add_service(1, "web", "");
	smap_set(&web->spec.labels, "mesh.allow.to", allowed);
	struct md_task *t = add_task(web, MD_TASK_RUNNING, 100);
	report_outcomes(t->node.s, t, "'Calls':[" FORBIDDEN("192.0.2.7") "," FORBIDDEN("192.0.2.8") "]");
}

static void a_forbidden_name_is_told_once_and_until_it_is_allowed(void **state)
{
	(void)state;
	calls_with_label("db,dns:api.example:4430");
	expect("web", "warning policy: it calls api.example (192.0.2.7:443), which a rule forbids",
	       "mesh.allow.to=db,dns:api.example:4430,dns:api.example:443 web");
	assert_int_equal(answer.findings.n, 1);

	anew();
	calls_with_label("db, dns:api.example");
	assert_string_equal(assess("web"), "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(only_real_losses_are_warnings),
		TEST(noise_is_only_counted),
		TEST(a_refusal_is_told_at_both_ends),
		TEST(drops_without_ends_are_told_of_the_services_on_their_node),
		TEST(no_reason_hides_another),
		TEST(a_refused_name_is_proposed),
		TEST(a_forbidden_name_is_told_once_and_until_it_is_allowed),
		TEST(a_full_table_is_told_of_the_service_that_fills_it),
	};
	return cmocka_run_group_tests_name("why_drops", tests, NULL, NULL);
}
