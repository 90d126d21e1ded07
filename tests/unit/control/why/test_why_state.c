// SPDX-License-Identifier: GPL-2.0-or-later
/* The list that decides whether a service is serving, failing or unknown, and what counts as a failure for it. */
#include "control/why/history.h"
#include "tests/support/why_world.h"

#define LISTENS "'SocketsKnown':true,'Sockets':[{'Addr':'::','Port':80}]"

static void the_first_rule_that_fits_decides(void **)
{
	static const struct {
		struct why_seen seen;
		enum why_state state;
		int rule;
	} rows[] = {
		{ { .clients_fail = true, .has_error = true, .has_tasks = true, .success_ns = 1 }, STATE_FAILING, 1 },
		{ { .has_error = true, .work_fails = true }, STATE_FAILING, 2 },
		{ { .work_fails = true, .has_tasks = true, .success_ns = 1 }, STATE_FAILING, 3 },
		{ { .work_fails = true, .has_tasks = true, .by_status = true }, STATE_FAILING, 3 },
		{ { .work_fails = true, .has_tasks = true, .by_status = true, .success_ns = 1 }, STATE_SERVING, 7 },
		{ { .success_ns = 1 }, STATE_UNKNOWN, 4 },
		{ { .has_tasks = true }, STATE_UNKNOWN, 5 },
		{ { .has_tasks = true, .by_earlier = true, .success_ns = 1 }, STATE_UNKNOWN, 5 },
		{ { .has_tasks = true, .success_ns = 9, .failure_ns = 8 }, STATE_UNKNOWN, 6 },
		{ { .has_tasks = true, .success_ns = 8, .failure_ns = 9 }, STATE_SERVING, 7 },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct why_decision d = why_decide(&rows[i].seen);
		assert_int_equal(d.state, rows[i].state);
		assert_int_equal(d.rule, rows[i].rule);
	}
}

static void a_failure_counts_while_it_recurs(void **)
{
	static const struct {
		struct why_failures failures;
		bool recurs, without_burst;
	} rows[] = {
		{ { 3, 65 * S, 45 * S, 10 * S }, true, true },
		{ { 2, 65 * S, 45 * S, 10 * S }, false, false },
		{ { 3, 46 * S, 46 * S, 0 }, false, false },
		{ { 3, 285 * S, 165 * S, 60 * S }, true, true },
		{ { 3, 286 * S, 166 * S, 60 * S }, false, false },
		{ { 3, INT64_MAX, 601 * S, INT64_MAX }, false, false },
		{ { 500, 9 * S, 0, 0 }, true, false },
		{ { 500, 309 * S, 0, 300 * S }, true, false },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		assert_int_equal(why_recurs(rows[i].failures), rows[i].recurs);
		assert_int_equal(why_recurs(why_merge_burst(rows[i].failures)), rows[i].without_burst);
	}
}

static const struct md_task *add_server(const char *task_facts)
{
	web = add_service(1, "web", "");
	web->meta.updated_at = NOW - 900 * S;
	*LIST_ADD(&web->endpoint.ports) = (struct md_port){ .target = 80, .published = 8080 };

	struct md_task *t = add_task(web, MD_TASK_RUNNING, 300);
	*LIST_ADD(&t->endpoint.ports) = web->endpoint.ports.v[0];
	t->status.traffic = MD_TRAFFIC_SERVING;
	if (task_facts)
		report(t, task_facts);
	return t;
}

/* In the text, $S stands for the id of the task's service, and $T for its own. */
static void send_about(const struct md_task *t, const char *text)
{
	CLEAN_BUF struct buf json = { 0 };
	for (const char *p = text; *p; p++) {
		if (*p != '$') {
			buf_put(&json, p, 1);
			continue;
		}
		p++;
		buf_printf(&json, "'%s'", *p == 'S' ? t->service.s : t->meta.id);
	}
	assert_int_equal(send_record(t->node.s, t, buf_str(&json)), 0);
}

struct situation {
	const char *record;
	enum why_state state;
	const char *reason, *finding;
};

static void check(const struct situation *s, size_t row)
{
	const char *found = assess("web");
	bool has_finding = *s->finding ? starts_with(found, s->finding) : !*found;
	if (answer.state != s->state || !strstr(answer.reason, s->reason) || !has_finding)
		fail_msg("row %zu: state %d, %s; %s", row, answer.state, answer.reason, found);
	assert_int_equal(answer.well, s->state != STATE_FAILING);
}

#define SERVED(s) "'Clients':[{'Service':$S,'Served':" #s "000000000}]"
#define UNREAD(s, more) "'Unread':[{'Task':$T,'Port':80,'Waited':" #s "000000000" more "}]"
#define OUTCOMES(members) "'Outcomes':{'TaskID':$T,'Now':100000," members "}"
#define GAVE_UP(series) OUTCOMES("'Ports':[{'Port':80,'LastServed':500,'Unanswered':" series "}]")
#define OLD_ADDRESS(series)                                                                                            \
	OUTCOMES("'Calls':[{'Kind':'address','Peer':'10.0.1.2','Port':80,'Failure':'dropped','Reason':'unknown_dst',"  \
	         "'Failures':" series "},{'Inbound':true,'Kind':'outside','LastAnswer':9000}]")
#define LOOKUPS(rcode, s)                                                                                              \
	"'Lookups':{'ID':$S,'Server':'192.0.2.1','FailedInRow':3,'Rcode':" #rcode ",'FailedNs':" #s "000000000}"

static void a_server_is_judged_by_what_was_seen(void **)
{
	static const struct situation rows[] = {
		{ "{}", STATE_UNKNOWN, "no success was seen", "" },
		{ "{" SERVED(3) "}", STATE_SERVING, "a client got an answer 3 s ago", "" },
		{ "{" SERVED(400) "}", STATE_UNKNOWN, "no success was seen", "" },
		{ "{" SERVED(99) "," GAVE_UP(LASTS) "}", STATE_FAILING, "its clients fail", "error clients" },
		{ "{" SERVED(99) "," GAVE_UP(OVER) "}", STATE_UNKNOWN, "and a failure has followed", "" },
		{ "{" SERVED(99) "," UNREAD(61, "") "}", STATE_FAILING, "its clients fail", "error clients" },
		{ "{" UNREAD(61, ",'UDP':true") "}", STATE_FAILING, "its clients fail", "error clients" },
		{ "{" SERVED(99) "," UNREAD(59, "") "}", STATE_SERVING, "", "" },
		{ "{" SERVED(9) "," UNREAD(61, "") "," OUTCOMES("'Ports':[{'Port':80,'LastServed':91000}]") "}",
		  STATE_SERVING, "", "" },
		{ "{" SERVED(91) "," OLD_ADDRESS(OVER) "}", STATE_UNKNOWN, "a failure has followed", "info callee" },
		{ "{" SERVED(3) "," LOOKUPS(2, 1) "}", STATE_SERVING, "", "info dns" },
		{ "{" SERVED(3) "," LOOKUPS(0, 99) "}", STATE_SERVING, "", "info dns" },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		anew();
		send_about(add_server(LISTENS), rows[i].record);
		check(&rows[i], i);
	}
}

#define REQUESTS(members) "{'Requests':[{'Service':$S,'Name':'shop.test'," members "}]," SERVED(1) "}"
#define EARLIER "'Served':200000000000,'Succeeded':200000000000,'Failures':3,"

static void behind_a_proxy_only_statuses_count(void **)
{
	static const struct situation rows[] = {
		{ REQUESTS("'Served':3000000000,'Succeeded':3000000000"), STATE_SERVING, "succeeded 3 s ago", "" },
		{ REQUESTS("'Served':3000000000"), STATE_UNKNOWN, "no success", "" },
		{ REQUESTS("'Served':3,'Succeeded':3,'SucceededBy':'ggggggggggggggggggggggggg'"), STATE_UNKNOWN,
		  "no success", "" },
		{ REQUESTS(EARLIER "'Code':500,'Failed':1000000000"), STATE_FAILING, "clients", "error requests" },
		{ REQUESTS(EARLIER "'Code':500,'Failed':99000000000"), STATE_UNKNOWN, "followed", "info requests" },
		{ REQUESTS(EARLIER "'Code':500,'Failed':99000000000,'Pause':60000000000"), STATE_FAILING, "", "error" },
		{ REQUESTS(EARLIER "'Code':404,'Failed':1000000000"), STATE_SERVING, "", "info requests" },
		{ REQUESTS(EARLIER "'Failed':1000000000"), STATE_FAILING, "", "error requests" },
		{ REQUESTS("'Failures':3,'Failed':1000000000"), STATE_UNKNOWN, "", "info requests" },
		{ REQUESTS("'Served':3,'Succeeded':3,'Recent':18,'RecentFailed':12"), STATE_UNKNOWN, "but others", "" },
		{ REQUESTS(EARLIER "'Code':502,'Failed':99000000000},{'Service':$S,'Name':'other.test','Served':3,'"
		                   "Succeeded':3"),
		  STATE_UNKNOWN, "but others", "info requests" },
		{ REQUESTS(
			  EARLIER
			  "'Code':502,'Failed':99000000000},{'Service':$S,'Name':'shop.test','Served':3,'Succeeded':3"),
		  STATE_SERVING, "", "" },
		{ REQUESTS(EARLIER "'Failed':1000000000,'AnswersOthers':true"), STATE_SERVING, "", "info requests" },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		anew();
		const struct md_task *t = add_server(LISTENS);
		smap_set(&web->spec.labels, "mesh.http.port", "80");
		send_about(t, rows[i].record);
		check(&rows[i], i);
	}
}

static void clients_that_give_up_do_not_count_while_others_are_answered(void **)
{
	send_about(add_server(LISTENS ",'Answered':5000000000"), "{" GAVE_UP(LASTS) "}");
	check(&(struct situation){ NULL, STATE_SERVING, "5 s ago", "" }, 0);
}

static void a_node_that_reports_nothing_leaves_it_unknown(void **)
{
	add_server(NULL);
	map_put(&facts.errors, id('n', 1), xstrdup("upgrade it"));
	check(&(struct situation){ NULL, STATE_UNKNOWN, "no success was seen", "" }, 0);
}

static void a_closed_port_is_no_slow_start_after_a_restart(void **)
{
	const struct md_task *t = add_server("'SocketsKnown':true");
	CLEAN_FREE char *had_clients = history_had_clients(t->meta.id);
	CLEAN_FREE char *answers = history_answers(t->service.s, 80);
	check(&(struct situation){ NULL, STATE_UNKNOWN, "", "info listen" }, 0);

	map_put(&facts.history, had_clients, NULL);
	map_put(&facts.history, answers, NULL);
	check(&(struct situation){ NULL, STATE_FAILING, "", "error listen" }, 1);
	assert_true(answer.services.v->has_clients);
}

static void no_restart_is_advised_for_an_address_that_no_task_has(void **)
{
	send_about(add_server(LISTENS), "{" OLD_ADDRESS(LASTS) "}");
	expect("web", "warning callee", "an address that no task has");
	assert_null(strstr(assess("web"), "--force"));
}

static void a_subnet_that_hides_an_outside_host_is_named(void **)
{
	static const char *const rows[][3] = {
		{ "10.0.1.0/24",
		  "{'Resolved':[{'Service':$S,'Name':'db.test','Address':'10.0.1.2'}]," OLD_ADDRESS(LASTS) "}",
		  "warning subnet: the subnet 10.0.1.0/24 of network net1 hides db.test (10.0.1.2)" },
		{ "fd00::/64", "{'Resolved':[{'Service':$S,'Name':'db.test','Address':'fd00::9'}]}", "info subnet" },
		{ "10.0.2.0/24", "{'Resolved':[{'Service':$S,'Name':'db.test','Address':'10.0.1.2'}]}", "" },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		anew();
		struct md_network *n = store_tx_edit(tx, STORE_NETWORK, id('o', 1));
		LIST_ADD(&n->ipam.configs)->subnet = xstrdup(rows[i][0]);
		send_about(add_server(LISTENS), rows[i][1]);
		LIST_ADD(&web->spec.task.networks)->target = xstrdup(id('o', 1));

		expect("web", rows[i][2], "");
		assert_int_equal(answer.findings.n, *rows[i][2] != 0);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_first_rule_that_fits_decides),
		TEST(a_failure_counts_while_it_recurs),
		TEST(a_server_is_judged_by_what_was_seen),
		TEST(behind_a_proxy_only_statuses_count),
		TEST(clients_that_give_up_do_not_count_while_others_are_answered),
		TEST(a_node_that_reports_nothing_leaves_it_unknown),
		TEST(a_closed_port_is_no_slow_start_after_a_restart),
		TEST(no_restart_is_advised_for_an_address_that_no_task_has),
		TEST(a_subnet_that_hides_an_outside_host_is_named),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
