// SPDX-License-Identifier: GPL-2.0-or-later
/* Whether a service's clients are answered, and what is only a note while they are. */
#include "control/why/history.h"
#include "tests/support/why_world.h"

#define UNANSWERED "'Unanswered':{'Count':5,'First':80000,'Last':99000,'Gap':2000}"
#define LONG_AGO "'Unanswered':{'Count':5,'First':1000,'Last':9000,'Gap':2000}"

static struct md_task *add_server(int state, int64_t age_s)
{
	if (!store_tx_get(tx, STORE_SERVICE, id('s', 1))) {
		web = add_service(1, "web", "");
		*LIST_ADD(&web->endpoint.ports) = (struct md_port){ .target = 80, .published = 8080 };
	}

	struct md_task *t = add_task(web, state, age_s);
	*LIST_ADD(&t->endpoint.ports) = (struct md_port){ .target = 80, .published = 8080 };
	return t;
}

static const struct md_task *add_running(void)
{
	struct md_task *t = add_server(MD_TASK_RUNNING, 900);
	t->status.traffic = MD_TRAFFIC_SERVING;
	report(t, "'SocketsKnown':true,'Sockets':[{'Addr':'0.0.0.0','Port':80}]");
	return t;
}

static void report_clients(const struct md_task *t, const char *members)
{
	CLEAN_FREE char *json = xasprintf("{'Clients':[{'Service':'%s',%s}]}", t->service.s, members);
	assert_int_equal(send_record(t->node.s, t, json), 0);
}

/* Takes entry. */
static void remember(char *entry)
{
	map_put(&facts.history, entry, NULL);
	free(entry);
}

static void clients_without_an_answer_are_an_error(void **)
{
	static const char *const rows[][2] = {
		{ "'LastServed':500," UNANSWERED, "error clients" },
		{ UNANSWERED, "" }, /* The port has never answered, like that of syslog. */
		{ "'LastServed':500,'Unanswered':{'Count':2,'First':90000,'Last':99000}", "" },
		{ "'LastServed':500,'Unanswered':{'Count':400,'First':91000,'Last':99000}",
		  "" }, /* It was a scanner. */
		{ "'LastServed':500," LONG_AGO, "" },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		anew();
		const struct md_task *t = add_running();
		CLEAN_FREE char *ports = xasprintf("'Ports':[{'Port':80,%s}]", rows[i][0]);
		report_outcomes(t->node.s, t, ports);
		if (*rows[i][1])
			expect("web", rows[i][1], "web.1 on n1 accepts them at port 80, and does not answer");
		else
			assert_string_equal(assess("web"), "");
	}
}

static void clients_count_together_while_all_tasks_hang(void **)
{
#define ONE "'LastServed':500,'Unanswered':{'Count':1,'First':99000,'Last':99000}"
	static const char *const rows[][3] = {
		{ ONE, "'Served':0", "error clients" },
		{ ONE, "'Served':5000000000", "" }, /* A client was answered in between. */
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		anew();
		const struct md_task *a = add_running();
		report_outcomes(a->node.s, a,
		                "'Ports':[{'Port':80,'LastServed':500,'Unanswered':{'Count':2,'First':70000,'"
		                "Last':90000}}]");

		const struct md_task *b = add_running();
		CLEAN_FREE char *ports = xasprintf("'Ports':[{'Port':80,%s}]", rows[i][0]);
		report_outcomes(b->node.s, b, ports);
		report_clients(b, rows[i][1]);
		if (*rows[i][2])
			expect("web", rows[i][2], "3 have failed in a row");
		else
			assert_string_equal(assess("web"), "");
	}
}

static void a_new_task_is_judged_by_those_before_it(void **)
{
	const struct md_task *t = add_running();
	report_outcomes(t->node.s, t, "'Ports':[{'Port':80," UNANSWERED "}]");
	remember(history_answers(t->service.s, 81));
	assert_string_equal(assess("web"), "");

	remember(history_answers(id('s', 1), 80));
	expect("web", "error clients", "the cause is not known");
	assert_false(answer.well);
}

static void callers_count_at_a_port_that_used_to_accept(void **)
{
	add_running();
	const struct md_task *caller = add_task(add_service(2, "front", ""), MD_TASK_RUNNING, 900);
	report_outcomes(caller->node.s, caller,
	                "'Calls':[{'Kind':'service','Peer':'web','Port':80,'Failure':'timed_out','Failures':" LASTS
	                "}]");
	expect("web", "info caller", "");

	remember(history_accepts(id('s', 1), 80));
	expect("web", "error clients", "connections of front to its port 80 get no answer");
}

static void refused_clients_count_until_one_is_answered(void **)
{
	const struct md_task *t = add_server(MD_TASK_STARTING, 20);
	report_clients(t, "'Served':90000000000,'Refused':20000000000,'ThirdRefused':40000000000");
	assert_string_equal(assess("web"), "");

	remember(history_accepts(id('s', 1), 80));
	expect("web", "error clients", "they are refused, because no task serves");

	report_clients(store_get(store, STORE_TASK, id('t', tasks)), "'Served':30000000000");
	assert_string_equal(assess("web"), "");
}

static void a_peer_is_optional_while_clients_are_served(void **)
{
#define CALL "{'Kind':'address','Peer':'192.0.2.9','Port':4318,'Failure':'refused','Failures':" LASTS
#define CLIENTS "{'Inbound':true,'Kind':'outside','Port':80,'LastAnswer':99000,"
	static const char *const rows[][3] = {
		{ CALL "}," CLIENTS "'Answered':30,'FirstAnswer':70000}", "'Served':1000000000", "info outside" },
		/* Each client has caused a call, and its answer may have been an error. */
		{ CALL "}," CLIENTS "'Answered':9,'FirstAnswer':79990}", "'Served':1000000000", "warning outside" },
		{ CALL "}," CLIENTS "'Answered':9,'FirstAnswer':85000}", "'Served':1000000000", "info outside" },
		{ CALL ",'LastAnswer':70000}," CLIENTS "'Answered':30}", "'Served':1000000000", "warning outside" },
		{ CALL "}," CLIENTS "'Answered':30}", "'Served':50000000000", "warning outside" },
		{ CALL "}", "'Served':0", "warning outside" },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		anew();
		const struct md_task *t = add_running();
		CLEAN_FREE char *calls = xasprintf("'Calls':[%s]", rows[i][0]);
		report_outcomes(t->node.s, t, calls);
		report_clients(t, rows[i][1]);
		expect("web", rows[i][2], "192.0.2.9:4318");
	}
}

static void a_server_may_renew_itself(void **)
{
	const struct md_task *t = add_server(MD_TASK_COMPLETE, 31);
	report(t, "'Ended':true,'Ran':30000000000");
	expect("web", "error ends", "");

	report_clients(store_get(store, STORE_TASK, id('t', tasks)), "'Served':2000000000");
	expect("web", "info ends", "renews itself");
}

static void a_start_is_slow_until_it_harms_or_never_ends(void **)
{
	struct md_task *t = add_server(MD_TASK_RUNNING, 150);
	report(t, "'SocketsKnown':true,'Sockets':[]");
	expect("web", "info listen", "yet");
	report_clients(store_get(store, STORE_TASK, id('t', tasks)), "'Refused':9000000000,'ThirdRefused':9000000000");
	expect("web", "error listen", "");

	anew();
	add_task(add_service(1, "web", ""), MD_TASK_STARTING, 590);
	assert_string_equal(assess("web"), "");
	add_task(add_service(2, "stuck", ""), MD_TASK_STARTING, 610);
	expect("stuck", "warning slow", "has been starting for 10 min");
	assert_false(answer.findings.v->planned);
}

static void the_disk_of_a_mount_is_told(void **)
{
	const struct md_task *t = add_task(add_service(1, "web", ""), MD_TASK_RUNNING, 900);
	report(t, "'Disks':[{'Target':'/data','Room':'0B of 1GB are free in /srv','Full':true}]");
	expect("web", "error disk: a mount of web.1 on n1 is on a disk that is full", "/data: 0B of 1GB");
}

static void a_closed_front_door_leaves_no_site_well(void **)
{
	struct md_service *shop = add_service(1, "shop", "");
	smap_set(&shop->spec.labels, "mesh.http.host", "shop.test");
	add_task(shop, MD_TASK_RUNNING, 900);
	const struct md_task *t = add_task(add_service(2, "db", ""), MD_TASK_RUNNING, 900);
	assert_int_equal(
		send_record(id('n', 2), t, "{'Faults':[{'Severity':'error','Check':'door_firewall','Text':'closed'}]}"),
		0);

	expect("shop", "error door_firewall: n2: closed", "");
	assess("");
	assert_string_equal(answer.summary, "0 of 2 services serving, 1 failing, 1 unknown");
}

static void a_log_leaves_only_its_verdict(void **)
{
	static const char *const rows[][2] = { { "cannot write hunter2: No space left on device", "warning log" },
		                               { "error: no page /hunter2", "warning log" },
		                               { "hunter2 has processed 12 jobs, 0 failed, errors=0", "info log" } };

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		anew();
		CLEAN_FREE char *members = xasprintf("'SocketsKnown':true,'Ran':90000000000,'Log':['%s'],'Errors':[{'"
		                                     "Text':'%s','Place':'hunter2.py','Count':9,"
		                                     "'First':60000000000,'Last':1000000000}]",
		                                     rows[i][0], rows[i][0]);
		report(add_task(add_service(1, "web", ""), MD_TASK_RUNNING, 90), members);
		expect("web", rows[i][1], "hunter2");

		why_facts_hide_logs(&facts);
		expect("web", rows[i][1], "again and again");
		assert_null(strstr(assess("web"), "hunter2"));
	}
}

/* ---- the history of a node ---- */

static void the_history_outlasts_a_daemon(void **)
{
	struct history before = { 0 };
	struct history after = { 0 };
	CLEAN_BUF struct buf text = { 0 };
	SCH_LOCAL(task_outcomes, o);
	SCH_LOCAL(why_record, r);

	outcomes_add_reply(&o, REPLY_SERVED, &(struct outcome_event){ .port = 80, .count = 1, .at_ms = 5 });
	outcomes_add_reply(&o, REPLY_CUT, &(struct outcome_event){ .port = 514, .count = 1, .at_ms = 5 });
	history_take_outcomes(&before, id('s', 1), &o);
	assert_true(before.changed);
	history_text(&before, &text);
	history_take_outcomes(&before, id('s', 1), &o);
	assert_false(before.changed);

	history_read(&after, buf_str(&text));
	history_report(&after, 10, &r);
	CLEAN_FREE char *entry = history_answers(id('s', 1), 80);
	assert_int_equal(r.history.n, 1);
	assert_string_equal(r.history.v[0], entry);
	history_fini(&before);
	history_fini(&after);
}

static void a_full_history_forgets_its_oldest_entry(void **)
{
	struct history h = { 0 };

	for (unsigned port = 1; port <= WHY_HISTORY_MAX + 1; port++) {
		struct outcome_port served = { .port = (uint16_t)port, .served_ms = 1 };
		history_take_outcomes(&h, id('s', 1), &(struct task_outcomes){ .ports = { &served, 1 } });
		h.looks++;
	}

	CLEAN_FREE char *oldest = history_answers(id('s', 1), 1);
	assert_int_equal(h.entries.count, WHY_HISTORY_MAX);
	assert_false(map_has(&h.entries, oldest));
	history_fini(&h);
}

static void a_refusal_gets_the_time_of_the_look_before(void **)
{
	static const uint64_t counts[] = { 700, 701, 703 };
	struct history h = { 0 };
	SCH_LOCAL(why_record, r);

	for (size_t i = 0; i < ARRAY_SIZE(counts); i++) {
		sch_clear(&why_record_schema, &r);
		history_take_refusals(&h, id('s', 1), counts[i], 20000 * (i + 1));
		history_report(&h, 20000 * (i + 1), &r);
		assert_int_equal(r.clients.n, i > 0);
	}
	assert_int_equal(r.clients.v->refused_ns, 20 * S);
	assert_int_equal(r.clients.v->third_refused_ns, 40 * S);

	history_report(&h, 80000, &r);
	assert_int_equal(h.services.count, 0);
	history_fini(&h);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(clients_without_an_answer_are_an_error),
		TEST(clients_count_together_while_all_tasks_hang),
		TEST(a_new_task_is_judged_by_those_before_it),
		TEST(callers_count_at_a_port_that_used_to_accept),
		TEST(refused_clients_count_until_one_is_answered),
		TEST(a_peer_is_optional_while_clients_are_served),
		TEST(a_server_may_renew_itself),
		TEST(a_start_is_slow_until_it_harms_or_never_ends),
		TEST(the_disk_of_a_mount_is_told),
		TEST(a_closed_front_door_leaves_no_site_well),
		TEST(a_log_leaves_only_its_verdict),
		TEST(the_history_outlasts_a_daemon),
		TEST(a_full_history_forgets_its_oldest_entry),
		TEST(a_refusal_gets_the_time_of_the_look_before),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
