/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the owner is told, and when. Each round assesses the store as the leader does, in virtual time. */
#include "control/api/common/notice.h"
#include "control/features/notices/alerts.h"
#include "control/features/notices/queue.h"
#include "control/manager/store/notices.h"
#include "control/model/nodes/reboot.h"
#include "control/model/objects/cluster.h"
#include "control/model/volumes/volumes.h"
#include "control/migrate/texts/task.h"
#include "tests/support/why_world.h"

#define MINUTE (60 * S)
#define DAY (86400 * S)

static struct alerts_memory memory;
static struct md_notices_status status;
static struct findings surveyed;
static int64_t now;

static int begin(void **state)
{
	now = NOW;
	return setup(state);
}

static int end(void **state)
{
	alerts_memory_fini(&memory);
	findings_fini(&surveyed);
	sch_clear(&md_notices_status_schema, &status);
	return teardown(state);
}

static void assess_as_watch(void)
{
	struct why_subject all;
	assess("");
	why_subject_all(store, &all);
	all.brief = true;

	sch_clear(&why_answer_schema, &answer);
	why_assess(store, &all, &facts, &surveyed, NOW, &answer);
	why_subject_fini(&all);
}

/* Runs the rounds of that time, and returns the notices that they have made: "error node n1: text" in each line. */
static const char *told(int64_t span)
{
	static struct buf text;
	buf_clear(&text);
	for (int64_t until = now + span; now < until; now += ALERTS_ROUND_NS) {
		assess_as_watch();
		alerts_step(&memory, &status, store, &answer, now);
	}

	for (; status.queue.n; queue_posted(&status, NULL, true)) {
		const struct md_notice *n = status.queue.v;
		size_t from = text.len;
		buf_printf(&text, "%s %s: %s", md_notice_state_names.names[n->state], n->subject, n->text);
		for (size_t i = from; i < text.len; i++)
			if (text.data[i] == '\n')
				text.data[i] = '|';
		buf_puts(&text, "\n");
	}
	return buf_str(&text);
}

static size_t count_lines(const char *text)
{
	size_t n = 0;
	for (; *text; text++)
		n += *text == '\n';
	return n;
}

static void tells_nothing(int64_t span)
{
	assert_string_equal(told(span), "");
}

static void tells_once(int64_t span, const char *first, const char *part)
{
	const char *text = told(span);
	if (count_lines(text) != 1 || !starts_with(text, first) || !strstr(text, part))
		fail_msg("want one \"%s\" with \"%s\", got: %s", first, part, text);
}

static struct md_node *node(unsigned k)
{
	return store_tx_edit(tx, STORE_NODE, id('n', k));
}

static void set_disk(unsigned k, int state)
{
	sch_free(&md_disk_schema, TAKE(node(k)->description.disk));
	if (state)
		node(k)->description.disk =
			xmemdup(&(struct md_disk){ state, xstrdup("little is free") }, sizeof(struct md_disk));
}

/* Adds so many services, each with a task on n1. */
static void add_services(unsigned count)
{
	for (unsigned k = 1; k <= count; k++) {
		CLEAN_FREE char *name = xasprintf("s%u", k);
		add_task(add_service(k, name, ""), MD_TASK_RUNNING, 900);
	}
}

static void a_trouble_is_told_after_a_minute_and_at_its_end(void **)
{
	add_services(1);
	tells_nothing(DAY / 24);

	node(2)->status.state = MD_NODE_DOWN;
	tells_nothing(MINUTE);
	tells_once(ALERTS_ROUND_NS, "error node n2: the leader does not hear", "To do: start the machine");
	tells_nothing(DAY / 24);

	node(2)->status.state = MD_NODE_READY;
	tells_nothing(2 * ALERTS_ROUND_NS);
	tells_once(MINUTE, "resolved node n2: over after about an hour", "the leader does not hear");
	tells_nothing(ALERTS_KEPT_NS + MINUTE);
	assert_int_equal(status.alerts.n + memory.sightings.count, 0);
}

static void short_troubles_are_not_told(void **)
{
	for (int i = 0; i < 10; i++) {
		node(2)->status.state = MD_NODE_DOWN;
		tells_nothing(2 * ALERTS_ROUND_NS);
		node(2)->status.state = MD_NODE_READY;
		tells_nothing(MINUTE);
	}
}

static void a_dead_machine_is_not_thirty_services(void **)
{
	add_services(30);
	node(1)->status.state = MD_NODE_DOWN;
	tells_once(10 * MINUTE, "error node n1:", "Affected: s1, s2, s3, s4, s5, s6, s7, s8, s9, s10 and 20 more");
	expect("", "error down: the leader does not hear", "it affects s1, s2, s3, s4, s5, s6 and 24 more");
	expect("n1", "error down", "it affects s1,");

	node(1)->status.state = MD_NODE_READY;
	tells_once(10 * MINUTE, "resolved node n1:", "");
}

static void a_full_disk_is_told_with_its_services(void **)
{
	add_services(2);
	set_disk(1, MD_DISK_NEARLY_FULL);
	tells_once(10 * MINUTE, "warning node n1: its disk is nearly full", "meshctl image prune");
	assert_string_equal(assess("s1"), "");

	set_disk(1, MD_DISK_FULL);
	tells_once(10 * MINUTE, "error node n1: its disk is full", "Affected: s1, s2");
	expect("s2", "warning disk: the disk is full under s2.1 on n1", "meshctl image prune");

	/* A node that is down does not say that its disk has room. */
	node(1)->status.state = MD_NODE_DOWN;
	tells_once(10 * MINUTE, "error node n1: the leader does not hear", "");
}

static void callers_of_a_failing_service_are_part_of_its_notice(void **)
{
	const struct md_task *caller = add_task(web = add_service(1, "web", ""), MD_TASK_RUNNING, 900);
	add_exit(add_service(2, "db", ""), 3, 1);
	report_outcomes(caller->node.s, caller,
	                "'Calls':[{'Kind':'service','Peer':'db','Port':5432,'Failure':'refused','Failures':" LASTS
	                "}]");
	expect("web", "warning callee", "meshctl why db");
	tells_once(10 * MINUTE, "error service db: crash loop, 0 of 1 tasks run: the program fails", "Affected: web");
}

static void many_troubles_at_once_make_one_notice(void **)
{
	for (unsigned k = 1; k <= 30; k++) {
		CLEAN_FREE char *name = xasprintf("s%u", k);
		add_exit(add_service(k, name, ""), 3, 1);
	}

	const char *text = told(10 * MINUTE);
	assert_int_equal(count_lines(text), 1);
	assert_true(starts_with(text, "error cluster: service s1: crash loop"));
	assert_true(
		strstr(text, "|To do: check the program's arguments, variables and log|  meshctl service logs s1|") &&
		strstr(text, "|Also: service s") && strstr(text, ", service s30|"));
}

static void what_flaps_is_damped(void **)
{
	size_t notices = 0;
	for (int i = 0; i < 100; i++) {
		node(2)->status.state = MD_NODE_DOWN;
		notices += count_lines(told(2 * MINUTE));
		node(2)->status.state = MD_NODE_READY;
		notices += count_lines(told(8 * MINUTE));
	}
	assert_int_equal(notices, 5);
	tells_once(30 * MINUTE, "resolved node n2", "");
}

static void a_new_leader_repeats_nothing_and_tells_the_end(void **)
{
	node(2)->status.state = MD_NODE_DOWN;
	tells_once(2 * MINUTE, "error node n2", "");

	struct md_notices *stored = store_tx_create(tx, STORE_NOTICES, MD_NOTICES_ID);
	sch_copy(&md_notices_status_schema, &stored->status, &status);
	alerts_memory_fini(&memory);
	tells_nothing(10 * MINUTE);
	assert_int_equal(answer.findings.v[0].since, NOW);

	alerts_memory_fini(&memory);
	node(2)->status.state = MD_NODE_READY;
	tells_once(2 * MINUTE, "resolved node n2", "");
}

static void a_planned_reboot_is_told_only_if_the_machine_stays_off(void **)
{
	add_services(2);
	node(1)->description.leaving = true;
	node(1)->status.state = MD_NODE_DOWN;
	tells_nothing(5 * MINUTE);
	node(1)->description.leaving = false;
	node(1)->status.state = MD_NODE_READY;
	tells_nothing(20 * MINUTE);

	node(1)->description.leaving = true;
	node(1)->status.state = MD_NODE_DOWN;
	tells_once(12 * MINUTE, "error node n1: the machine has shut down", "Affected: s1, s2");

	/* That machine delays no other notice any more. */
	set_disk(2, MD_DISK_FULL);
	tells_once(2 * MINUTE, "error node n2: its disk is full", "");
}

static void a_drained_worker_may_be_off(void **)
{
	node(2)->spec.availability = MD_AVAIL_DRAIN;
	tells_nothing(20 * MINUTE);
	node(2)->status.state = MD_NODE_DOWN;
	tells_nothing(20 * MINUTE);
}

static void a_slow_pull_has_ten_minutes(void **)
{
	add_task(add_service(1, "web", "'ContainerSpec':{'Image':'large'}"), MD_TASK_PREPARING, 40);
	tells_nothing(9 * MINUTE);
	tells_once(2 * MINUTE, "warning service web:", "has been getting its image");
}

static struct md_task *of_run(struct md_task *t, uint64_t run)
{
	t->job_iteration = xmemdup(&(struct md_version){ run }, sizeof(struct md_version));
	return t;
}

static void a_failed_job_is_over_only_when_a_run_succeeds(void **)
{
	struct md_service *job = add_service(1, "invoices", "");
	job->spec.mode.replicated_job = XNEW(struct md_replicated_job);
	job->job_status = XNEW(struct md_job_status);
	of_run(add_exit(job, 1, 30), 0);
	tells_once(ALERTS_ROUND_NS, "error service invoices:", "exit code 1");

	job = store_tx_edit(tx, STORE_SERVICE, id('s', 1));
	job->job_status->iteration.index = 1;
	of_run(add_task(job, MD_TASK_RUNNING, 5), 1);
	tells_nothing(30 * MINUTE);

	struct md_task *t = store_tx_edit(tx, STORE_TASK, id('t', tasks));
	t->status.state = MD_TASK_COMPLETE;
	tells_once(MINUTE, "resolved service invoices", "");
}

static void a_node_reports_its_own_faults(void **)
{
	const struct md_task *t = add_task(add_service(1, "web", ""), MD_TASK_RUNNING, 900);
	assert_int_equal(
		send_record(id('n', 2), t,
	                    "{'Faults':[{'Severity':'info','Check':'haproxy','Text':'old'},"
	                    "{'Severity':'warning','Check':'of-a-newer-node','Text':'hot','Mend':'cool it'}]}"),
		0);
	tells_once(2 * MINUTE, "warning node n2: hot", "To do: cool it");

	assert_int_equal(send_record(id('n', 1), store_get(store, STORE_TASK, id('t', tasks)),
	                             "{'Faults':[{'Severity':'error','Check':'disk','Text':'only root can write'}]}"),
	                 0);
	tells_once(2 * MINUTE, "error node n1: only root can write", "Affected: web");
}

static void logs_stay_out(void **)
{
	report(add_exit(add_service(1, "web", ""), 3, 1), "'Ended':true,'Log':['the variable HUNTER2 is not set']");
	assert_non_null(strstr(assess("web"), "HUNTER2"));
	why_facts_hide_logs(&facts);
	assert_null(strstr(assess("web"), "HUNTER2"));
}

static void add_user(struct md_cluster *c, const char *name, int64_t valid_ns)
{
	int64_t expires_at = NOW + 3 * DAY;
	*LIST_ADD(&c->users) =
		(struct md_user){ xstrdup(name), .created_at = expires_at - valid_ns, .expires_at = expires_at };
}

static void a_certificate_that_ends_soon_is_told_once(void **)
{
	struct md_cluster *c = store_tx_create(tx, STORE_CLUSTER, id('c', 1));
	add_user(c, "ada", 90 * DAY);
	add_user(c, "ci", 4 * DAY);
	tells_once(ALERTS_ROUND_NS, "warning cluster: the certificate of user ada ends", "");

	c = store_tx_edit(tx, STORE_CLUSTER, id('c', 1));
	sch_list_clear(&md_user_schema, &c->users);
	tells_nothing(10 * MINUTE);
}

static void each_rollback_is_told(void **)
{
	add_services(1);
	for (int64_t ago = 2 * MINUTE; ago; ago -= MINUTE) {
		struct md_service *v = store_tx_edit(tx, STORE_SERVICE, id('s', 1));
		if (!v->update_status)
			v->update_status = XNEW(struct md_update_status);
		v->update_status->state = MD_UPDATE_ROLLBACK_COMPLETED;
		v->update_status->started_at = NOW - ago;
		tells_once(2 * MINUTE, "warning service s1:", "was rolled back");
	}
}

static struct md_task *add_pending(const struct md_service *v)
{
	struct md_task *t = add_task(v, MD_TASK_PENDING, 900);
	t->node = (node_id){ 0 };
	t->status.err = xstrdup("no suitable node");
	return t;
}

static void a_job_that_waits_for_a_dead_machine_does_not_hang(void **)
{
	struct md_service *job = add_service(1, "nightly", "'Placement':{'Constraints':['node.hostname==n2']}");
	job->spec.mode.replicated_job = XNEW(struct md_replicated_job);
	smap_set(&job->spec.labels, "mesh.cron", "* * * * *");
	job->job_status = XNEW(struct md_job_status);
	*job->job_status =
		(struct md_job_status){ .last_execution = NOW - 90 * S, .missed = 1, .last_missed = NOW - 30 * S };
	of_run(add_pending(job), 0);
	node(2)->status.state = MD_NODE_DOWN;
	tells_once(10 * MINUTE, "error node n2:", "Affected: nightly");
}

static void a_dead_machine_is_not_blamed_for_a_task_that_is_too_large_for_it(void **)
{
	node(2)->status.state = MD_NODE_DOWN;
	tells_once(10 * MINUTE, "error node n2:", "");
	add_pending(add_service(1, "large", "'Resources':{'Reservations':{'MemoryBytes':900000000000}}"));
	tells_once(10 * MINUTE, "error service large:", "To do: reserve less");
}

static void a_machine_with_data_is_to_be_started_first(void **)
{
	struct md_volume *v = store_tx_create(tx, STORE_VOLUME, id('v', 1));
	struct md_volume_copy *c = LIST_ADD(&v->copies);
	mesh_id_set(c->node.s, id('n', 2));
	strs_add(&c->services, "db");
	struct md_task *t = add_pending(add_service(1, "db", ""));
	str_set(&t->status.err,
	        "waits for volume rows on n2, which is down. To start empty: meshctl volume forget rows");
	migrate_task_status(t);
	node(2)->spec.availability = MD_AVAIL_DRAIN;
	node(2)->status.state = MD_NODE_DOWN;
	tells_once(10 * MINUTE, "error service db:", "To do: start n2, which has the data. Or, to start empty");
}

static void a_url_that_cannot_work_is_refused(void **)
{
	static const char *const good[] = { "https://a.test", "http://u:p%40s@a.test:8080/x@y", "http://[::1]:80/",
		                            "http://[::1]" };
	static const char *const bad[] = { "http://me:Ab3/9Qz@a.test/",
		                           "http://u:p@ss@a.test/",
		                           "http://a.test:99999",
		                           "http://a.test:0",
		                           "http:///x",
		                           "http://:80" };
	for (size_t i = 0; i < ARRAY_SIZE(good); i++)
		assert_int_equal(notice_check(store, &(struct md_notify){ .url = (char *)(uintptr_t)good[i] }, NULL),
		                 0);
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
		assert_int_equal(notice_check(store, &(struct md_notify){ .url = (char *)(uintptr_t)bad[i] }, NULL),
		                 MESH_E_INVALID);
}

/* ---- clients ---- */

#define HANGS "'Ports':[{'Port':80,'LastServed':500,'Unanswered':" LASTS "}]"
#define CALLS_IN_VAIN                                                                                                  \
	"'Calls':[{'Kind':'address','Peer':'192.0.2.9','Port':4318,'Failure':'refused','Failures':" LASTS "}]"

/* Replaces all facts by these of the last task. outcomes and clients may be NULL. */
static void set_facts(const char *outcomes, const char *clients)
{
	assess("");
	const struct md_task *t = store_get(store, STORE_TASK, id('t', tasks));
	why_facts_fini(&facts);
	if (outcomes)
		report_outcomes(t->node.s, t, outcomes);

	CLEAN_FREE char *json = xasprintf("{'Clients':[{'Service':'%s',%s}]}", t->service.s, clients ?: "'Served':0");
	assert_int_equal(send_record(t->node.s, t, json), 0);
}

static void no_open_warning_hides_that_clients_fail(void **)
{
	add_services(1);
	set_facts(CALLS_IN_VAIN, NULL);
	tells_once(10 * MINUTE, "warning service s1:", "it calls 192.0.2.9:4318");

	set_facts(CALLS_IN_VAIN "," HANGS, NULL);
	tells_once(2 * MINUTE, "error service s1: 1 of 1 tasks run: its clients fail", "");
}

static void an_alert_ends_only_with_a_success(void **)
{
	add_services(1);
	set_facts(HANGS, NULL);
	tells_once(2 * MINUTE, "error service s1:", "its clients fail");

	/* The task is restarted, and nobody comes. */
	set_facts(NULL, "'Served':900000000000000");
	tells_once(DAY / 24, "event service s1: unconfirmed", "its clients fail");
	assert_true(status.alerts.v->unconfirmed && !status.alerts.v->ended_at);

	set_facts(HANGS, NULL);
	tells_once(2 * MINUTE, "error service s1:", "its clients fail");
	assert_int_equal(status.alerts.v->since, NOW);

	set_facts(NULL, "'Served':1000000000");
	tells_once(10 * MINUTE, "resolved service s1: over after", "");
}

static void a_server_that_runs_again_must_also_answer(void **)
{
	struct md_service *v = add_service(1, "web", "");
	smap_set(&v->spec.labels, "mesh.http.host", "shop.test");
	add_exit(v, 3, 30);
	tells_once(2 * MINUTE, "error service web:", "crash loop");

	store_tx_delete(tx, STORE_TASK, id('t', tasks));
	add_task(store_get(store, STORE_SERVICE, id('s', 1)), MD_TASK_RUNNING, 20);
	tells_once(10 * MINUTE, "event service web: unconfirmed", "");
	set_facts(NULL, "'Served':1000000000");
	tells_once(MINUTE, "resolved service web: over after", "");
}

static void a_removed_service_is_called_removed(void **)
{
	add_services(1);
	set_facts(HANGS, NULL);
	tells_once(2 * MINUTE, "error service s1:", "");

	store_tx_delete(tx, STORE_SERVICE, id('s', 1));
	tells_once(2 * MINUTE, "resolved service s1: the service was removed after", "");
}

static void harm_is_part_of_the_notice_about_its_root(void **)
{
	add_services(1);
	set_facts(HANGS, NULL);
	set_disk(1, MD_DISK_FULL);
	tells_once(10 * MINUTE, "error node n1:", "Affected: s1");
}

/* ---- the doctor's checks ---- */

static void add_surveyed(enum finding_code code, int severity, const char *node, const char *peer)
{
	finding_add(&surveyed, severity, code, node, "repair it", "it is broken")->peer = xstrdup(peer);
}

static void the_way_between_two_nodes_is_one_notice(void **)
{
	add_services(3);
	assess("");
	const struct md_task *t = store_get(store, STORE_TASK, id('t', tasks));
	for (unsigned k = 1; k <= 2; k++) {
		CLEAN_FREE char *json = xasprintf("{'Silent':['%s']}", id('n', 3 - k));
		assert_int_equal(send_record(id('n', k), t, json), 0);
	}
	tells_once(10 * MINUTE, "error node n1: n1 and n2: tasks of the two cannot talk", "Affected: s1, s2, s3");

	add_surveyed(FOUND_TUNNEL, FINDING_ERROR, "n2", "n1");
	add_surveyed(FOUND_CONTROL, FINDING_ERROR, "n2", "n1");
	tells_nothing(10 * MINUTE);
}

static void a_wrong_clock_is_told_and_the_setup_is_not(void **)
{
	add_surveyed(FOUND_DRIVER, FINDING_WARNING, "n1", NULL);
	add_surveyed(FOUND_VERSION, FINDING_WARNING, "n1", NULL);
	tells_nothing(10 * MINUTE);

	add_surveyed(FOUND_CLOCK, FINDING_WARNING, "n2", NULL);
	tells_once(2 * MINUTE, "warning node n2: it is broken", "To do: repair it");

	struct md_notices *stored = store_tx_create(tx, STORE_NOTICES, MD_NOTICES_ID);
	sch_copy(&md_notices_status_schema, &stored->status, &status);
	expect("", "warning clock: it is broken", "meshctl doctor");
}

/* ---- wording ---- */

static void no_text_of_a_spec_is_posted(void **state)
{
	static const struct {
		const char *spec, *error;
		int state;
		enum cause cause;
	} rows[] = {
		{ "'ContainerSpec':{'Args':['psql postgres://u:hunter2@db']}", "exec: no such file hunter2",
		  MD_TASK_FAILED, CAUSE_NO_PROGRAM },
		{ "'ContainerSpec':{'Args':['--env=A=hunter2']}", "exec: no such file hunter2", MD_TASK_FAILED,
		  CAUSE_NO_PROGRAM },
		{ "'ContainerSpec':{'Args':['run','hunter2','&&','hunter2']}", NULL, MD_TASK_COMPLETE, CAUSE_NONE },
		{ "'ContainerSpec':{'Mounts':[{'Type':'bind','Source':'/hunter2','Target':'/hunter2'}]}", "no /hunter2",
		  MD_TASK_REJECTED, CAUSE_BIND_SOURCE },
		{ "'ContainerSpec':{'Healthcheck':{'Test':['CMD','check hunter2']}}", "unhealthy hunter2",
		  MD_TASK_FAILED, CAUSE_UNHEALTHY },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		end(state);
		begin(state);
		struct md_task *t = add_task(add_service(1, "web", rows[i].spec), rows[i].state, 2);
		t->status.err = xstrdup(rows[i].error);
		t->status.cause = rows[i].cause;
		t->status.subject = xstrdup("/hunter2");
		report(t, "'Ended':true,'CheckCode':127");
		assert_non_null(strstr(assess("web"), "hunter2"));

		const char *text = told(2 * MINUTE);
		if (!starts_with(text, "error service web:") || strstr(text, "hunter2"))
			fail_msg("row %zu: %s", i, text);
		assert_null(strstr(status.alerts.v->text, "hunter2"));
	}
}

static void a_notice_says_the_state_of_its_service(void **)
{
	add_exit(add_service(1, "once", "'RestartPolicy':{'Condition':'none'}"), 3, 30);
	tells_once(MINUTE, "error service once: its restart policy has given up, 0 of 1 tasks run: ", "exit code 3");

	struct md_service *job = add_service(2, "job", "");
	job->spec.mode.replicated_job = XNEW(struct md_replicated_job);
	job->job_status = XNEW(struct md_job_status);
	of_run(add_exit(job, 3, 30), 0);
	tells_once(MINUTE, "error service job: failed job, with no further attempt: ", "exit code 3");

	struct md_service *paused = add_service(3, "paused", "");
	paused->update_status = XNEW(struct md_update_status);
	paused->update_status->state = MD_UPDATE_PAUSED;
	add_exit(paused, 3, 1);
	tells_once(2 * MINUTE, "error service paused: paused update, ", "exit code 3");
}

static void a_remedy_keeps_its_commands_and_marks_alternatives(void **)
{
	node(2)->spec.role = MD_ROLE_MANAGER;
	node(2)->status.state = MD_NODE_DOWN;
	tells_once(2 * MINUTE, "error node n2:",
	           "|  systemctl start meshd   # on n2|Or:|  meshctl node demote n2|  meshctl node rm n2|");

	add_pending(add_service(1, "large", "'Resources':{'Reservations':{'MemoryBytes':900000000000}}"));
	tells_once(2 * MINUTE, "error service large:", "|  meshctl service update --reserve-memory SIZE large|");
}

#define ALERTS_TEST(fn) cmocka_unit_test_setup_teardown(fn, begin, end)
int main(void)
{
	const struct CMUnitTest tests[] = {
		ALERTS_TEST(a_trouble_is_told_after_a_minute_and_at_its_end),
		ALERTS_TEST(short_troubles_are_not_told),
		ALERTS_TEST(a_dead_machine_is_not_thirty_services),
		ALERTS_TEST(a_full_disk_is_told_with_its_services),
		ALERTS_TEST(callers_of_a_failing_service_are_part_of_its_notice),
		ALERTS_TEST(many_troubles_at_once_make_one_notice),
		ALERTS_TEST(what_flaps_is_damped),
		ALERTS_TEST(a_new_leader_repeats_nothing_and_tells_the_end),
		ALERTS_TEST(a_planned_reboot_is_told_only_if_the_machine_stays_off),
		ALERTS_TEST(a_drained_worker_may_be_off),
		ALERTS_TEST(a_slow_pull_has_ten_minutes),
		ALERTS_TEST(a_failed_job_is_over_only_when_a_run_succeeds),
		ALERTS_TEST(a_node_reports_its_own_faults),
		ALERTS_TEST(each_rollback_is_told),
		ALERTS_TEST(a_job_that_waits_for_a_dead_machine_does_not_hang),
		ALERTS_TEST(a_dead_machine_is_not_blamed_for_a_task_that_is_too_large_for_it),
		ALERTS_TEST(a_machine_with_data_is_to_be_started_first),
		ALERTS_TEST(a_url_that_cannot_work_is_refused),
		ALERTS_TEST(logs_stay_out),
		ALERTS_TEST(a_server_that_runs_again_must_also_answer),
		ALERTS_TEST(no_open_warning_hides_that_clients_fail),
		ALERTS_TEST(an_alert_ends_only_with_a_success),
		ALERTS_TEST(a_removed_service_is_called_removed),
		ALERTS_TEST(harm_is_part_of_the_notice_about_its_root),
		ALERTS_TEST(the_way_between_two_nodes_is_one_notice),
		ALERTS_TEST(a_wrong_clock_is_told_and_the_setup_is_not),
		ALERTS_TEST(no_text_of_a_spec_is_posted),
		ALERTS_TEST(a_notice_says_the_state_of_its_service),
		ALERTS_TEST(a_remedy_keeps_its_commands_and_marks_alternatives),
		ALERTS_TEST(a_certificate_that_ends_soon_is_told_once),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
