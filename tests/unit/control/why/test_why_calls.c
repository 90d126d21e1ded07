/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What "meshctl why" says about the names that tasks ask for, and about their connections. */
#include "tests/support/why_world.h"

static void calls_that_no_node_counts_are_untried(void **)
{
	report(add_task(add_service(1, "web", ""), MD_TASK_RUNNING, 100), "'Uncounted':'its driver is nft'");
	assess("web");
	assert_true(strs_has(&answer.untried, "the calls of web.1 on n1: its driver is nft"));
}

static void attach(struct md_service *v, unsigned network, const char *alias)
{
	struct md_network_config *on = LIST_ADD(&v->spec.task.networks);
	on->target = xstrdup(id('o', network));
	strs_add(&on->aliases, alias);
}

static void names_count_while_they_are_on_another_network(void **)
{
	attach(web = add_service(1, "web", ""), 1, "web");
	attach(add_service(2, "shop_db", ""), 2, "db");
	struct md_task *t = add_task(web, MD_TASK_RUNNING, 50);
	CLEAN_FREE char *names = xasprintf("{'Names':[{'Task':'%s','Name':'tasks.db'},{'Task':'%s','Name':'wpad'}]}",
	                                   t->meta.id, t->meta.id);
	assert_int_equal(send_record(t->node.s, t, names), 0);
	expect("web", "warning network: it calls db, but shares no network with service shop_db",
	       "--network-add net2 web");
	assert_int_equal(answer.findings.n, 1); /* a name that is in no log and no spec is nobody's business */
	attach(store_tx_edit(tx, STORE_SERVICE, id('s', 2)), 1, "db");
	assert_string_equal(assess("web"), "");
}

static void a_name_is_an_alarm_while_its_lookups_recur(void **)
{
	static const char *const rows[][2] = {
		{ "'Count':3", "warning network" },
		{ "'Count':2", "info network" },
		{ "'Count':3,'Age':46000000000", "info network" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		add_service(2, "db", "");
		struct md_task *t = add_task(add_service(1, "web", ""), MD_TASK_RUNNING, 50);
		CLEAN_FREE char *names = xasprintf("{'Names':[{'Task':'%s','Name':'db',%s}]}", t->meta.id, rows[i][0]);
		assert_int_equal(send_record(t->node.s, t, names), 0);
		expect("web", rows[i][1], "");
	}
}

static void the_name_of_a_task_is_no_typing_error(void **)
{
	attach(web = add_service(1, "web", "'ContainerSpec':{'Env':['PEER=db1']}"), 1, "web");
	struct md_service *db = add_service(2, "db", "'ContainerSpec':{'Hostname':'db{{.Task.Slot}}'}");
	attach(db, 1, "db");
	struct md_task *t = add_task(web, MD_TASK_RUNNING, 50), *called = add_task(db, MD_TASK_RUNNING, 50);
	CLEAN_FREE char *called_id = xstrdup(called->meta.id);
	CLEAN_FREE char *names = xasprintf("{'Names':[{'Task':'%s','Name':'db1'}]}", t->meta.id);
	mesh_id_set(called->node.s, id('n', 2));
	assert_int_equal(send_record(t->node.s, t, names), 0);
	assert_string_equal(assess("web"), "");

	struct md_node *n = store_tx_edit(tx, STORE_NODE, id('n', 2));
	n->status.state = MD_NODE_DOWN;
	expect("web", "warning callee: it calls db1, a name of db.1 on n2, but that node is down", "meshctl why n2");
	assess("db.1");
	assert_string_equal(answer.summary, "running, on n2, which is down");

	called = store_tx_edit(tx, STORE_TASK, called_id);
	called->status.state = MD_TASK_FAILED;
	expect("web", "warning callee: it calls db1, a name of db.1 on n2, but that task does not run",
	       "meshctl why db");
}

static void a_network_is_advised_for_all_of_a_pod_and_a_split(void **)
{
	struct md_service *side = add_service(2, "side", "");
	web = add_service(1, "web", "");
	add_service(3, "green", "");
	attach(add_service(4, "db", ""), 2, "db");
	smap_set(&side->spec.labels, "mesh.pod", "p");
	smap_set(&web->spec.labels, "mesh.pod", "p");
	smap_set(&web->spec.labels, "mesh.split", "web=100,green=0");
	struct md_task *t = add_task(web, MD_TASK_RUNNING, 50);
	CLEAN_FREE char *names = xasprintf("{'Names':[{'Task':'%s','Name':'db'}]}", t->meta.id);
	assert_int_equal(send_record(t->node.s, t, names), 0);
	expect("web", "",
	       "net2 green|meshctl service update --network-add net2 web|"
	       "meshctl service update --network-add net2 side\n");

	attach(store_tx_edit(tx, STORE_SERVICE, id('s', 1)), 2, "web");
	for (unsigned k = 1; k <= 3; k++) {
		struct md_service *v = store_tx_edit(tx, STORE_SERVICE, id('s', k));
		smap_set(&v->spec.labels, "com.docker.stack.namespace", "shop");
	}
	expect("web", "",
	       "|services:|  green:|    networks:|      - \"net2\"|  side:|    networks:|      - \"net2\""
	       "|networks:|  net2: {external: true}\n");
}

static void the_name_of_the_machine_needs_no_dns_server(void **)
{
	web = add_service(1, "shop_web", "'ContainerSpec':{'Env':['API=host.docker.internal']}");
	smap_set(&web->spec.labels, "com.docker.stack.namespace", "shop");
	struct md_task *t = add_task(web, MD_TASK_RUNNING, 50);
	CLEAN_FREE char *names = xasprintf("{'Names':[{'Task':'%s','Name':'host.docker.internal'}]}", t->meta.id);
	assert_int_equal(send_record(t->node.s, t, names), 0);
	expect("shop_web", "info name", "extra_hosts:|      - \"host.docker.internal:host-gateway\"");
}

#define CLIENT_AT "},{'Inbound':true,'Kind':'outside','LastAnswer':"
#define STALE "'Kind':'address','Peer':'10.0.1.2','Port':80,'Failure':'dropped','Reason':'unknown_dst','Failures':" OVER
#define LATELY "{'Count':9,'First':62000,'Last':70000,'Gap':1000}"
#define REFUSED ",'Failure':'refused','Failures':"
#define DROPPED ",'Failure':'dropped','Failures':" LASTS ",'Reason':"

static void calls_are_judged_by_their_outcomes(void **)
{
	static const char *const rows[][3] = {
		{ "'Peer':'db','Port':5432,'Refused':9,'Answered':1", "", "" },
		{ "'Peer':'db','Port':80" REFUSED LASTS,
		  "warning callee: it calls db:80, but db listens on 0.0.0.0:5432", "refused: 9" },
		{ "'Peer':'db','Port':80" REFUSED OVER, "info callee", "" },
		{ "'Peer':'db','Port':80" REFUSED OVER CLIENT_AT "50000", "info callee", "" },
		{ "'Peer':'db','Port':80" REFUSED LATELY CLIENT_AT "70000", "warning callee", "" },
		{ "'Peer':'db','Port':5432" REFUSED OVER CLIENT_AT "9000", "info callee", "listens now" },
		{ STALE CLIENT_AT "9000", "info callee", "an address that no task has" },
		{ STALE CLIENT_AT "50000", "info callee", "" },
		{ STALE CLIENT_AT "9000},{'Peer':'db','Port':80,'LastAnswer':9500", "", "" },
		{ "'Peer':'db','Port':80" REFUSED "{'Count':2,'First':99000,'Last':99001}", "info callee", "" },
		{ "'Peer':'db','Port':5432" REFUSED "{'Count':5,'First':1,'Last':90000,'Gap':40000}", "info callee",
		  "listens now" },
		{ "'Peer':'db','Port':5432,'Failure':'timed_out','Failures':" LASTS, "warning callee",
		  "does not answer" },
		{ "'Peer':'vault','Port':80" REFUSED LASTS, "warning callee", "no task of vault runs" },
		{ "'Peer':'slow','Port':80" REFUSED LASTS, "info callee", "still starting" },
		{ "'Peer':'vault','Port':80" DROPPED "'allow_from'", "warning policy", "mesh.allow.from=db,web vault" },
		{ "'Peer':'db','Port':80" DROPPED "'allow_from'", "", "" },
		{ "'Kind':'address','Peer':'192.0.2.1','Port':80" DROPPED "'internal'", "warning internal", "" },
		{ "'Kind':'localhost','Peer':'localhost','Port':5432" REFUSED LASTS, "warning localhost", "" },
		{ "'Kind':'address','Peer':'2001:db8::1','Port':80" REFUSED LASTS, "warning outside",
		  "[2001:db8::1]:80" },
		{ "'Kind':'address','Peer':'2001:db8::1','Port':80" REFUSED LASTS
		  "},{'Kind':'address','Peer':'192.0.2.1','Port':80,'LastAnswer':99001",
		  "info outside", "" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		struct md_service *db = add_service(2, "db", ""), *vault = add_service(3, "vault", "");
		CLEAN_FREE char *calls = xasprintf("'Calls':[{%s}]", rows[i][0]);
		attach(web = add_service(1, "web", "'ContainerSpec':{'Env':['UNUSED=http://db:1/']}"), 1, "web");
		attach(db, 1, "db");
		attach(vault, 1, "vault");
		smap_set(&vault->spec.labels, "mesh.allow.from", "db");
		add_task(add_service(4, "slow", ""), MD_TASK_STARTING, 20);
		report(add_task(db, MD_TASK_RUNNING, 100),
		       "'Ran':99000000000,'SocketsKnown':true,'Sockets':[{'Addr':'0.0.0.0','Port':5432}]");
		struct md_task *t = add_task(web, MD_TASK_RUNNING, 100);
		report_outcomes(t->node.s, t, calls);
		report_outcomes(id('n', 2), t, "'Calls':[{'Peer':'db','Port':1" REFUSED LASTS "}]"); /* not its task */
		expect("web", rows[i][1], rows[i][2]);
		assert_int_equal(answer.findings.n, *rows[i][1] != 0);
	}
}

/* All failures came at once, 80 s ago. They are no alarm, but the answer to that client is no success either. */
static void an_old_failure_leaves_it_unknown_until_the_next_client(void **)
{
	static const char *const notes[] = { "info log", "info name", "info localhost" };
	static const char *const shown[] = { "a mount of n1 at /www", "in the variable DSN|", "" };
	for (size_t kind = 0; kind < ARRAY_SIZE(notes); kind++)
		for (int client_s = 20; client_s <= 35; client_s += 15, anew()) {
			web = add_service(
				1, "web",
				"'ContainerSpec':{'Env':['DSN=u:hush@db'],'Mounts':[{'Type':'bind','Target':'/www'}]}");
			const struct md_task *t = add_task(web, MD_TASK_RUNNING, 100);
			CLEAN_FREE char *log =
				xasprintf("'Ran':100000000000,'Log':['ENOTFOUND db'],'Errors':[{'Text':'error: /www/ "
			                  "is forbidden: \\'GET / HTTP',"
			                  "'Count':%d,'First':80000000000,'Last':80000000000}]",
			                  kind == 0 ? 6 : 1);
			CLEAN_FREE char *names = xasprintf("{'Names':[{'Task':'%s','Name':'%s','Age':80000000000}]}",
			                                   t->meta.id, kind == 1 ? "db" : "wpad");
			CLEAN_FREE char *calls =
				xasprintf("'Calls':[{'Kind':'localhost','Peer':'localhost','Port':1" REFUSED
			                  "{'Count':%d,'First':20000,'Last':20001}" CLIENT_AT "%d000,'Answered':1}]",
			                  kind == 2 ? 6 : 0, client_s);
			report(t, log);
			report_outcomes(t->node.s, t, calls);
			assert_int_equal(send_record(t->node.s, t, names), 0);
			CLEAN_FREE char *served = xasprintf("{'Clients':[{'Service':'%s','Served':%d000000000}]}",
			                                    t->service.s, 100 - client_s);
			assert_int_equal(send_record(t->node.s, t, served), 0);

			assert_null(strstr(assess("web"), "warning"));
			assert_int_equal(answer.state, client_s == 20 ? STATE_UNKNOWN : STATE_SERVING);
			if (client_s == 20)
				expect("web", notes[kind], shown[kind]);
		}
}

static void a_call_that_ended_the_task_comes_first(void **)
{
	add_service(2, "db", "");
	struct md_task *t = add_exit(add_service(1, "web", ""), 1, 2);
	report_outcomes(t->node.s, t, "'Ended':9100,'Calls':[{'Peer':'db','Port':80" REFUSED OVER "}]");
	expect("web", "error callee: it calls db:80, but no task of db runs", "error crash");
}

static void a_service_that_calls_itself(void **)
{
	struct md_task *t = add_exit(add_service(1, "web", ""), 1, 2);
	report_outcomes(t->node.s, t, "'Ended':9100,'Calls':[{'Peer':'web','Port':80" REFUSED OVER "}]");
	expect("web", "error callee: it calls web:80, which is this service itself", "let it listen before");
}

static void a_wrong_port_behind_a_split_is_told_once(void **)
{
	static const char *const rows[] = {
		"'Calls':[{'Peer':'api','Port':80" REFUSED LASTS "}]",
		"'Calls':[{'Peer':'blue','Port':80" REFUSED LASTS "},{'Peer':'green','Port':80" REFUSED LASTS "}]",
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		smap_set(&add_service(2, "api", "")->spec.labels, "mesh.split", "blue=1,green=1");
		for (unsigned k = 0; k < 2; k++)
			report(add_task(add_service(3 + k, k ? "green" : "blue", ""), MD_TASK_RUNNING, 100),
			       "'Ran':99000000000,'SocketsKnown':true,'Sockets':[{'Addr':'0.0.0.0','Port':81}]");
		struct md_task *t = add_task(add_service(1, "web", ""), MD_TASK_RUNNING, 100);
		report_outcomes(t->node.s, t, rows[i]);
		expect("web", "warning callee", "blue listens on 0.0.0.0:81");
		expect("web", "warning callee", "green listens on 0.0.0.0:81");
		assert_int_equal(answer.findings.n, 1);
	}
}

static void a_listener_without_ipv6_is_told_at_both_ends(void **)
{
	static const struct {
		bool ipv6, told;
		const char *second, *failure;
	} rows[] = {
		{ true, true, "::1", REFUSED LASTS },
		{ false, false, "::1", REFUSED LASTS },
		{ true, false, "::", REFUSED LASTS },
		{ true, false, "::1", REFUSED OVER },
		{ true, false, "::1", ",'Failure':'timed_out','Failures':" LASTS },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		struct md_network *net = store_tx_edit(tx, STORE_NETWORK, id('o', 1));
		struct md_service *db = add_service(2, "db", "");
		CLEAN_FREE char *calls = xasprintf("'Calls':[{'Peer':'db','Port':80%s}]", rows[i].failure);
		CLEAN_FREE char *sockets = xasprintf("'Ran':99000000000,'SocketsKnown':true,'Sockets':[{'Addr':'0.0.0."
		                                     "0','Port':80},{'Addr':'%s','Port':80}]",
		                                     rows[i].second);
		net->spec.ipv6_enabled = rows[i].ipv6;
		attach(web = add_service(1, "web", ""), 1, "web");
		attach(db, 1, "db");
		report(add_task(db, MD_TASK_RUNNING, 100), sockets);
		struct md_task *t = add_task(web, MD_TASK_RUNNING, 100);
		str_set(&t->service_name, "web");
		report_outcomes(t->node.s, t, calls);
		assert_int_equal(strstr(assess("web"), "make db listen on [::]:80") != NULL, rows[i].told);
		assert_int_equal(strstr(assess("db"), "warning caller: it listens only on IPv4") != NULL, rows[i].told);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(calls_that_no_node_counts_are_untried),
		TEST(names_count_while_they_are_on_another_network),
		TEST(a_name_is_an_alarm_while_its_lookups_recur),
		TEST(the_name_of_a_task_is_no_typing_error),
		TEST(a_network_is_advised_for_all_of_a_pod_and_a_split),
		TEST(the_name_of_the_machine_needs_no_dns_server),
		TEST(calls_are_judged_by_their_outcomes),
		TEST(an_old_failure_leaves_it_unknown_until_the_next_client),
		TEST(a_call_that_ended_the_task_comes_first),
		TEST(a_service_that_calls_itself),
		TEST(a_wrong_port_behind_a_split_is_told_once),
		TEST(a_listener_without_ipv6_is_told_at_both_ends),
	};
	return cmocka_run_group_tests_name("why_calls", tests, NULL, NULL);
}
