/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What "meshctl why" says of dropped packets. */
#include "tests/support/test.h"
#include "tests/support/why_world.h"

#include "control/model/network/vpn.h"

/* The task of web runs on n1, and db has none. */
static void drops_on(unsigned node, const char *record)
{
	web = add_service(1, "web", "");
	add_service(2, "db", "");
	struct md_task *t = add_task(web, MD_TASK_RUNNING, 100);
	assert_int_equal(send_record(id('n', node), t, record), 0);
}

static void harmless_drops_are_told_only_of_the_node(void **)
{
	static const struct {
		const char *reason, *advice;
		bool harmless;
	} rows[] = {
		{ "multicast", "mesh.multicast=true", true },
		{ "ipv6", "--ipv6", true },
		{ "ethertype", "", true },
		{ "unknown_dst", "", true },
		{ "isolated", "", false },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		CLEAN_FREE char *record =
			xasprintf("{'Drops':[{'Reason':'%s','FromName':'web.1','To':'224.0.0.251:5353','Count':1}]}",
		                  rows[i].reason);
		drops_on(1, record);
		expect("n1", "info drops: packets from web to 224.0.0.251:5353", rows[i].advice);
		if (rows[i].harmless)
			assert_string_equal(assess("web"), "");
		else
			expect("web", "warning drops", rows[i].advice);
	}
}

static bool is_unknown(const char *name, const char *words)
{
	assess(name);
	for (size_t i = 0; i < answer.unknown.n; i++)
		if (strstr(answer.unknown.v[i], words))
			return true;
	return false;
}

static void sums_belong_to_no_service(void **)
{
	drops_on(1, "{'Drops':[{'Reason':'ipv6_nd','FromName':'web.1','Count':1}],"
	            "'Totals':[{'Reason':'ipv6_nd','Count':30},{'Reason':'allow_to','Count':2}]}");
	smap_set(&web->spec.labels, "mesh.allow.to", "none");

	assert_string_equal(assess("web"), "");
	assert_false(is_unknown("web", "dropped"));
	assert_true(is_unknown("", "so far: 2 allow_to ("));
	assert_true(is_unknown("n1", "so far: 30 ipv6_nd, 2 allow_to ("));
	assert_false(is_unknown("n2", "dropped"));
	expect("n1", "info drops: n1 has dropped 2 packets earlier", "meshctl drops --since 24h");
	assert_int_equal(answer.findings.n, 1);
}

static void a_refusal_is_told_at_both_ends(void **)
{
	drops_on(1, "{'Drops':[{'Reason':'no_backend','FromName':'web.1','ToName':'db','Count':3}],"
	            "'Totals':[{'Reason':'no_backend','Target':'db','Count':9}]}");

	expect("web", "warning drops: packets from web to db", "meshctl why db");
	assert_non_null(strstr(assess("db"), "info drops: clients of db are refused"));
	assert_true(strs_has(&answer.traffic, "refused so far, while no task of db served: 9 connections or packets"));
}

static void drops_without_ends_are_told_of_services_with_such_a_rule(void **)
{
	drops_on(1, "{'Drops':[{'Reason':'isolated','Count':4},{'Reason':'allow_to','Count':5}]}");
	assert_string_equal(assess("web"), "");
	expect("n1", "info drops: n1 drops packets", "4 just now, for the reason isolated");

	for (unsigned node = 1; node <= 2; node++) {
		anew();
		drops_on(node, "{'Drops':[{'Reason':'allow_to','Count':5}]}");
		smap_set(&web->spec.labels, "mesh.allow.to", "none");
		assert_int_equal(strstr(assess("web"), "n1 drops packets, perhaps of this service") != NULL, node == 1);
		assert_int_equal(answer.findings.n, node == 1);
	}

	anew();
	drops_on(2, "{'Drops':[{'Reason':'source','Count':7}]}");
	smap_set(&web->spec.labels, "mesh.publish.sources", "10.1.0.0/16");
	expect("web", "info drops", "mesh.publish.sources=10.1.0.0/16,ADDRESS web");
}

static void a_full_table_is_told_of_the_service_that_fills_it(void **)
{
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

static void no_reason_hides_another(void **)
{
	drops_on(1, "{'Drops':[{'Reason':'spoof','From':'a'},{'Reason':'nat','From':'a'},{'Reason':'ttl','From':'a'},"
	            "{'Reason':'clear','From':'a'},{'Reason':'fragment','From':'a'}],"
	            "'Totals':[{'Reason':'multicast','Count':7}]}");

	expect("n1", "info drops", "for the reason fragment");
	expect("n1", "info drops", "n1 has dropped 7 packets earlier");
}

static void a_refused_name_is_proposed(void **)
{
	static const char *const rows[][3] = {
		{ "api.example", "192.0.2.7:443", "'mesh.allow.to=dns:*.s3.example,dns:api.example:443' web" },
		{ "api.example", "[2001:db8::7]:443", ",dns:api.example:443' web" },
		{ "api.example", "2001:db8::7", ",dns:api.example' web" },
		{ "api.example", "169.254.0.7:80", ",169.254.0.7:80' web" },
		{ "a.example,outside", "192.0.2.7:443", ",192.0.2.7:443' web" },
		{ "a.example,outside", "[2001:db8::7]:443", ",[2001:db8::7]:443' web" },
		{ "a.example,outside", "2001:db8::7", ",2001:db8::7' web" },
	};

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

static void a_forbidden_name_is_told_once(void **)
{
	calls_with_label("db,dns:api.example:4430");
	expect("web", "warning policy: it calls api.example (192.0.2.7:443), which a rule forbids",
	       "mesh.allow.to=db,dns:api.example:4430,dns:api.example:443 web");
	assert_int_equal(answer.findings.n, 1);
}

static void a_refusal_is_told_until_a_rule_allows_the_call(void **)
{
	static const struct {
		const char *label;
		bool allows;
	} rows[] = {
		{ "db, dns:api.example", true },
		{ "dns:*.example:443", true },
		{ "dns:API.example.:443", true },
		{ "192.0.2.0/24:443", true },
		{ "outside", true },
		{ "dns:*.api.example", false },
		{ "192.0.2.70,192.0.2.80", false },
		{ "192.0.2.7:80,192.0.2.8:80", false },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		calls_with_label(rows[i].label);
		if (rows[i].allows)
			assert_string_equal(assess("web"), "");
		else
			expect("web", "warning policy", ",dns:api.example:443");
	}
}

static void no_name_opens_the_address_of_a_node(void **)
{
	struct md_node *n = store_tx_create(tx, STORE_NODE, id('n', 3));
	n->status.addr = xstrdup("192.0.2.7");
	web = add_service(1, "web", "");
	smap_set(&web->spec.labels, "mesh.allow.to", "dns:api.example");
	struct md_task *t = add_task(web, MD_TASK_RUNNING, 100);
	report_outcomes(t->node.s, t, "'Calls':[" FORBIDDEN("192.0.2.7") "]");

	expect("web", "warning policy: it calls api.example (192.0.2.7:443), which a rule forbids",
	       "a host name opens neither the cluster's own addresses");
	expect("web", "warning policy", "mesh.allow.to=dns:api.example,192.0.2.7:443 web");
}

/* The note about the old call is found first, and shown last. */
static void each_command_keeps_the_entries_above_it(void **)
{
	drops_on(1, "{'Drops':[{'Reason':'allow_to','FromName':'web.1','ToName':'db','Count':1},"
	            "{'Reason':'allow_to','FromName':'web.1','To':'203.0.113.9:53','Count':1}]}");
	smap_set(&web->spec.labels, "mesh.allow.to", "none");
	report_outcomes(id('n', 1), add_task(web, MD_TASK_RUNNING, 100),
	                "'Calls':[{'Kind':'address','Peer':'2001:db8::9','Port':443,'Failure':'dropped',"
	                "'Reason':'allow_to','Failures':" OVER "}]");

	assess("web");
	assert_int_equal(answer.findings.n, 3);
	assert_non_null(strstr(answer.findings.v[0].commands.v[0], "mesh.allow.to=db web"));
	assert_non_null(strstr(answer.findings.v[1].commands.v[0], "mesh.allow.to=db,203.0.113.9:53 web"));
	assert_non_null(strstr(answer.findings.v[2].commands.v[0], "=db,203.0.113.9:53,[2001:db8::9]:443' web"));
	assert_non_null(strstr(answer.findings.v[2].mend, "also allows the calls above"));
	expect("n1", "info drops", "mesh.allow.to=db,203.0.113.9:53 web");
}

static void the_advice_for_a_stack_keeps_the_entries_of_other_callers(void **)
{
	static const char *const names[] = { "shop_api", "shop_cron", "shop_db" };
	struct md_service *v[ARRAY_SIZE(names)];

	for (unsigned i = 0; i < ARRAY_SIZE(names); i++) {
		v[i] = add_service(i + 1, names[i], "");
		smap_set(&v[i]->spec.labels, "com.docker.stack.namespace", "shop");
	}
	smap_set(&v[2]->spec.labels, "mesh.allow.from", "none");
	assert_int_equal(
		send_record(id('n', 1), add_task(v[0], MD_TASK_RUNNING, 100),
	                    "{'Drops':[{'Reason':'allow_from','FromName':'shop_api.1','ToName':'shop_db','Count':1},"
	                    "{'Reason':'allow_from','FromName':'shop_cron.1','ToName':'shop_db','Count':1}]}"),
		0);

	const char *text = assess("shop");
	const char *first = strstr(text, "\"api\"");
	assert_non_null(first);
	assert_non_null(strstr(first, "\"api,cron\""));
}

static void each_refused_peer_is_proposed(void **)
{
	drops_on(1, "{'Drops':[{'Reason':'allow_from','FromName':'vpn:laptop','From':'10.0.1.9:4000','ToName':'web.1','"
	            "Count':1},"
	            "{'Reason':'allow_from','FromName':'vpn:nas','ToName':'web.1','Count':1}]}");
	smap_set(&web->spec.labels, "mesh.allow.from", "db");

	expect("web", "warning drops: packets from vpn:laptop to web", "mesh.allow.from=db,vpn:laptop web");
	expect("web", "warning drops: packets from vpn:laptop to web", "mesh.allow.from=db,vpn:laptop,vpn:nas web");
}

static struct md_peer *calls_nas(const char *label)
{
	struct md_peer *p = store_tx_create(tx, STORE_PEER, id('p', 1));
	p->name = xstrdup("nas");
	p->server = true;
	web = add_service(1, "web", "");
	if (label)
		smap_set(&web->spec.labels, "mesh.allow.to", label);
	report_outcomes(
		id('n', 1), add_task(web, MD_TASK_RUNNING, 100),
		"'Calls':[{'Kind':'service','Peer':'vpn:nas','Port':22,'Failure':'dropped','Reason':'default_deny',"
		"'Failures':{'Count':9,'First':90000,'Last':99000}}]");
	return p;
}

static void a_failed_call_to_a_peer_is_explained(void **)
{
	calls_nas("db");
	expect("web", "warning policy: it calls vpn:nas:22, which a rule forbids", "mesh.allow.to=db,vpn:nas web");

	anew();
	calls_nas(NULL);
	expect("web", "warning policy", "meshctl policy record --to web");
	assert_null(strstr(assess("web"), "--label-add"));

	anew();
	calls_nas("vpn:nas:22");
	assert_string_equal(assess("web"), "");

	anew();
	calls_nas("vpn:nas:22")->server = false;
	expect("web", "warning", "which is no server");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(harmless_drops_are_told_only_of_the_node),
		TEST(sums_belong_to_no_service),
		TEST(a_refusal_is_told_at_both_ends),
		TEST(drops_without_ends_are_told_of_services_with_such_a_rule),
		TEST(no_reason_hides_another),
		TEST(each_refused_peer_is_proposed),
		TEST(a_failed_call_to_a_peer_is_explained),
		TEST(a_refused_name_is_proposed),
		TEST(a_forbidden_name_is_told_once),
		TEST(a_refusal_is_told_until_a_rule_allows_the_call),
		TEST(no_name_opens_the_address_of_a_node),
		TEST(each_command_keeps_the_entries_above_it),
		TEST(the_advice_for_a_stack_keeps_the_entries_of_other_callers),
		TEST(a_full_table_is_told_of_the_service_that_fills_it),
	};
	return cmocka_run_group_tests_name("why_drops", tests, NULL, NULL);
}
