/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The judging of "meshctl why", over a store in memory and records as nodes send them. */
#include "control/model/volumes/volumes.h"
#include "control/migrate/texts/task.h"
#include "tests/support/why_world.h"
#include "control/doctor/checked.h"

static void a_repeated_error_is_told_while_it_lasts(void **)
{
	static const struct {
		const char *text;
		int lines, last_s;
		const char *finding;
	} rows[] = {
		{ "CRITICAL timeout", 20, 1, "warning log" },
		{ "CRITICAL timeout", 900, 1, "info log" },
		{ "error: no such page", 20, 1, "info log" },
		{ "error: forbidden, request: \\'GET / HTTP", 20, 1, "warning log" },
		{ "Failed to save: Permission denied", 20, 1, "warning log" },
		{ "error: permission denied for table a", 20, 1, "info log" },
		{ "CRITICAL timeout", 20, 55, "info log" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		CLEAN_FREE char *json = xasprintf("'Ran':90000000000,'Errors':[{'Text':'%s','Count':10,'Lines':%d,"
		                                  "'First':60000000000,'Last':%d000000000}]",
		                                  rows[i].text, rows[i].lines, rows[i].last_s);
		report(add_task(add_service(1, "web", ""), MD_TASK_RUNNING, 90), json);
		expect("web", rows[i].finding, "");
		assert_int_equal(answer.findings.n, *rows[i].finding != 0);
	}
	report(add_task(add_service(1, "web", ""), MD_TASK_RUNNING, 90),
	       "'Ran':90000000000,'SocketsKnown':true,'Errors':[{'Text':'error: "
	       "often','Count':50,'First':60000000000},{'Text':'error: "
	       "seldom','Count':"
	       "20,'First':60000000000}]");
	expect("web", "warning log", "often");
}

static void a_start_that_ends_with_a_fatal_error_is_told(void **)
{
	static const struct {
		const char *error, *last, *check;
		int age_s;
		bool well;
	} rows[] = {
		{ "[emerg] a", "[emerg] a", "", 89, false },
		{ "[emerg] a", "ready", "", 89, true },
		{ "[emerg] a", "[emerg] a", "'CMD','b'", 89, true },
		{ "[emerg] a reload has failed", "[emerg] a reload has failed", "", 30, true },
		{ "FATAL: wrong password", "FATAL: wrong password", "", 89, true },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		CLEAN_FREE char *json =
			xasprintf("'Ran':%lld,'HealthTest':[%s],'Log':['%s'],'Errors':[{'Text':'%s','Last':%lld}]",
		                  90 * S, rows[i].check, rows[i].last, rows[i].error, rows[i].age_s * S);
		report(add_task(add_service(1, "web", ""), MD_TASK_RUNNING, 90), json);
		expect("web", rows[i].well ? "" : "warning log", "");
		assert_int_equal(answer.well, rows[i].well);
		assert_int_equal(text_has_any(answer.checked.v[0], "no request was sent"), !*rows[i].check);
	}
}

static void the_last_line_of_a_worker_is_shown(void **)
{
	report(add_task(add_service(1, "web", ""), MD_TASK_RUNNING, 90), "'SocketsKnown':true,'Log':['up','no luck']");
	assert_string_equal(assess("web"), "");
	assert_true(strs_has(&answer.untried, "whether its work succeeds; its log ends with: no luck"));
}

static void another_tag_of_a_missing_image_is_named(void **)
{
	add_task(add_service(2, "a", "'ContainerSpec':{'Image':'r.test:5000/boxes:1'}"), MD_TASK_RUNNING, 9);
	add_task(add_service(3, "b", "'ContainerSpec':{'Image':'r.test:5000/box:1'}"), MD_TASK_RUNNING, 9);
	web = add_service(1, "web", "'ContainerSpec':{'Image':'r.test:5000/box:l'}");
	struct md_task *t = add_task(web, MD_TASK_REJECTED, 2);
	t->status.err = xstrdup("No such image: r.test:5000/box:l");
	t->status.cause = CAUSE_NO_IMAGE;
	expect("web", "error image", "n1 runs r.test:5000/box:1");
}

static void errors_of_nodes_are_told_apart(void **)
{
	static const char *const rows[][2] = {
		{ "No such image: r.test/tls-connect:1", "error image" },
		{ "No such image: r.test/tls-connect:1 (registry r.test: Could not resolve host)", "error registry" },
		{ "pull access denied for r.test/tls-connect: unauthorized", "error login" },
		{ "toomanyrequests: slow down", "error registry: the registry limits" },
		{ "no matching manifest for linux/arm64 in the manifest list entries", "error platform" },
		{ "cannot pull r.test/tls-connect:1: write: No space left on device", "error disk" },
		{ "registry r.test: HTTP status 500: mkdir: no space left on device",
		  "error registry: the registry of" },
		{ "volume data: cannot mount :/export (nfs) on this node: Connection refused", "error mount" },
		{ "unable to find group staff: no matching entries in group file", "error user" },
		{ "something that nobody has foreseen", "error start: n1 cannot start the task" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		web = add_service(1, "web", "'ContainerSpec':{'Image':'r.test/tls-connect:1'}");
		struct md_task *t = add_task(web, MD_TASK_REJECTED, 2);
		t->status.err = xstrdup(rows[i][0]);
		migrate_task_status(t);
		expect("web", rows[i][1], rows[i][0]);
	}
}

/* Pruning images would delete those that no registry has. */
static void the_cause_counts_and_not_the_words(void **)
{
	web = add_service(1, "web", "'ContainerSpec':{'Image':'r.test/app:1'}");
	struct md_task *t = add_task(web, MD_TASK_REJECTED, 2);
	t->status.err = xstrdup("volume plugin far: VolumeDriver.Mount: no space left on device");
	t->status.cause = CAUSE_MOUNT;
	expect("web", "error mount", "no space left");
}

static void a_task_that_fails_while_its_node_answers_does_not_hide_the_log(void **)
{
	web = add_service(1, "web", "");
	report(add_exit(web, 1, 7), "'Ended':true,'Log':['TOKEN is not set']");
	report(add_exit(web, 1, 1), "'Log':[]");
	expect("web", "error crash", "--env-add TOKEN=VALUE");
}

static void a_crash_loop_stays_one_while_a_task_runs_briefly(void **)
{
	static const struct {
		int failures, uptime_s;
		const char *first;
	} rows[] = { { 3, 2, "error crash" },
		     { 2, 2, "warning crash" },
		     { 1, 2, "info crash" },
		     { 3, 60, "info crash" },
		     { 3, 4000, "" } };
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		web = add_service(1, "web", "");
		for (int k = rows[i].failures; k > 0; k--)
			add_exit(web, 1, rows[i].uptime_s + 5 * k);
		add_task(web, MD_TASK_RUNNING, rows[i].uptime_s);
		expect("web", rows[i].first, "");
		assert_int_equal(answer.findings.n, *rows[i].first != 0);
	}
}

static void the_first_error_outlasts_its_task(void **)
{
	struct why_first first;
	struct map firsts = { 0 };
	web = add_service(1, "web", "");
	report(add_exit(web, 5, 300), "'Ended':true,'Log':['the import broke off']");
	add_exit(web, 4, 3);
	expect("web", "error crash",
	       "oldest known error, 4 min ago: task: non-zero exit (5); log: the import broke off");
	assert_true(why_first_failure(store, store_by_name(store, STORE_SERVICE, "web"), &facts, &first));
	store_tx_delete(tx, STORE_TASK, first.task.s);
	map_put(&firsts, id('s', 1), &first);
	facts.firsts = &firsts;
	expect("web", "error crash: the program fails with exit code 4",
	       "first error, 4 min ago: task: non-zero exit (5); log: the import");
	first.spec_version++;
	assert_null(strstr(assess("web"), "import"));
	free(first.text);
	map_fini(&firsts);
}

static void failures_of_another_spec_or_a_finished_job_do_not_count(void **)
{
	web = add_service(1, "web", "");
	add_exit(web, 1, 5);
	web->spec_version.index++;
	add_task(web, MD_TASK_STARTING, 1);
	struct md_service *job = add_service(2, "job", "");
	job->spec.mode.replicated_job = XNEW(struct md_replicated_job);
	add_exit(job, 1, 50)->job_iteration = XNEW(struct md_version);
	add_task(job, MD_TASK_COMPLETE, 40)->job_iteration = XNEW(struct md_version);
	assert_string_equal(assess("web"), "");
	assert_string_equal(assess("job"), "");
	assert_string_equal(assess(""), "");
	assert_string_equal(answer.summary, "1 of 2 services serving, 0 failing, 1 unknown");
}

static void a_missed_time_is_a_warning_while_the_run_goes_on(void **)
{
	for (int hangs = 0; hangs <= 1; hangs++) {
		anew();
		struct md_service *job = add_service(1, "job", "");
		job->spec.mode.replicated_job = XNEW(struct md_replicated_job);
		smap_set(&job->spec.labels, "mesh.cron", "* * * * *");
		job->job_status = XNEW(struct md_job_status);
		*job->job_status = (struct md_job_status){ .last_execution = NOW - 90 * S,
			                                   .missed = 1,
			                                   .last_missed = NOW - 30 * S,
			                                   .missed_reason = xstrdup("the previous run had not ended") };
		add_task(job, hangs ? MD_TASK_RUNNING : MD_TASK_COMPLETE, 90)->job_iteration = XNEW(struct md_version);

		expect("job", hangs ? "warning schedule" : "info schedule", "the previous run had not ended");
	}
}

static void a_step_may_end_and_a_server_may_not(void **)
{
	static const struct {
		const char *spec;
		bool published, global;
		const char *first;
	} rows[] = {
		{ "'RestartPolicy':{'Condition':'on-failure'}", false, false, "info finished" },
		{ "'RestartPolicy':{'Condition':'none'}", false, true, "info finished" },
		{ "'RestartPolicy':{'Delay':3600000000000}", false, false, "info finished" },
		{ "'RestartPolicy':{'Condition':'on-failure'}", true, false, "error ends" },
		{ "", false, false, "error ends" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		web = add_service(1, "web", rows[i].spec);
		struct md_task *failed = add_exit(web, 1, 30), *t = add_task(web, MD_TASK_COMPLETE, 20);
		if (rows[i].published)
			LIST_ADD(&t->endpoint.ports)->target = 80;
		if (rows[i].global) {
			web->spec.mode.global = xcalloc(1, sizeof(*web->spec.mode.global));
			failed->slot = t->slot = 0;
		}
		expect("web", rows[i].first, "");
	}
	add_task(web = add_service(1, "web", rows[0].spec), MD_TASK_COMPLETE, 30);
	add_exit(web, 1, 20);
	expect("web", "error crash", "");
}

static void a_failed_update_that_is_over_is_a_note(void **state)
{
	static const struct {
		int state, age_s, task;
		const char *first;
	} rows[] = { { MD_UPDATE_PAUSED, 90, MD_TASK_RUNNING, "info update" },
		     { MD_UPDATE_PAUSED, 90, MD_TASK_STARTING, "warning update" },
		     { MD_UPDATE_ROLLBACK_COMPLETED, 90, MD_TASK_RUNNING, "warning update" },
		     { MD_UPDATE_ROLLBACK_COMPLETED, 400, MD_TASK_RUNNING, "info update" } };
	(void)state;
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		add_task(web = add_service(1, "web", ""), rows[i].task, 80);
		web->update_status = XNEW(struct md_update_status);
		*web->update_status =
			(struct md_update_status){ .state = rows[i].state, .started_at = NOW - rows[i].age_s * S };
		expect("web", rows[i].first, "");
	}
}

static void a_wrong_port_explains_the_refused_connection(void **)
{
	struct doctor_checked checked = { 0 };
	CLEAN_MAP struct map all = { 0 };
	web = add_service(1, "web", "'ContainerSpec':{}");
	struct md_task *t = add_task(web, MD_TASK_RUNNING, 100);
	*LIST_ADD(&t->endpoint.ports) = (struct md_port){ .target = 80, .published = 8080 };
	report(t, "'SocketsKnown':true,'Ran':6000000000,'Sockets':[{'Addr':'::','Port':8000}]");
	finding_add(&checked.failed, FINDING_WARNING, FOUND_CONNECT, "n1", "listen on all addresses", "it is refused");
	map_put(&all, web->meta.id, &checked);
	facts.checked = &all;

	expect("web", "warning port", "target=8000");
	assert_int_equal(answer.findings.n, 1);
	facts.checked = NULL;
	findings_fini(&checked.failed);
}

static void sockets_are_compared_with_published_ports(void **)
{
	static const struct {
		int ran_s;
		const char *facts, *first, *part;
	} rows[] = {
		{ 99, "'Sockets':[{'Addr':'::','Port':80}]", "", "" },
		{ 2, "'Sockets':[]", "info listen", "" },
		{ 30, "'Sockets':[]", "info listen", "yet" },
		{ 150, "'Sockets':[]", "info listen", "yet" },
		{ 601, "'Sockets':[]", "error listen", "" },
		{ 6, "'Sockets':[{'Addr':'0.0.0.0','Port':3000}]", "warning port", "published=8080,target=3000" },
		{ 16, "'Sockets':[{'Addr':'127.0.0.1','Port':9},{'Addr':'0.0.0.0','Port':3000}]", "error port",
		  "target=3000" },
		{ 16, "'Exposed':['80/tcp'],'Sockets':[{'Addr':'0.0.0.0','Port':9010}]", "warning port", "" },
		{ 9, "'Exposed':['80/tcp'],'Sockets':[{'Addr':'0.0.0.0','Port':9010}]", "info port", "" },
		{ 16, "'Sockets':[{'Protocol':'udp','Addr':'0.0.0.0','Port':80}]", "error port",
		  "target=80,protocol=udp" },
		{ 16, "'Sockets':[{'Addr':'127.0.0.1','Port':80}]", "error loopback", "--env-add HOST=0.0.0.0" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		web = add_service(1, "web", "'ContainerSpec':{'Env':['DB_HOST=localhost','HOST=localhost']}");
		struct md_task *t = add_task(web, MD_TASK_RUNNING, 100);
		CLEAN_FREE char *members =
			xasprintf("'SocketsKnown':true,'Ran':%lld,%s", rows[i].ran_s * S, rows[i].facts);
		*LIST_ADD(&t->endpoint.ports) = (struct md_port){ .target = 80, .published = 8080 };
		report(t, members);
		expect("web", rows[i].first, rows[i].part);
		assert_int_equal(answer.findings.n, *rows[i].first != 0);
		assert_null(strstr(assess("web"), "DB_HOST"));
	}
}

static void sockets_are_compared_with_the_port_for_requests(void **)
{
	static const struct {
		const char *port;
		uint32_t listens[2];
		const char *sockets, *first, *part;
	} rows[] = {
		{ "auto", { 3000 }, "{'Addr':'::','Port':3000}", "", "" },
		{ "9", { 9, 3000 }, "{'Addr':'::','Port':3000},{'Addr':'::','Port':9}", "", "" },
		{ "auto",
		  { 9, 3000 },
		  "{'Addr':'::','Port':3000},{'Addr':'::','Port':9}",
		  "error which-port",
		  "--label-add mesh.http.port=PORT web" },
		{ "80",
		  { 3000 },
		  "{'Addr':'::','Port':3000}",
		  "error port: requests go to port 80",
		  "mesh.http.port=3000 web" },
		{ "80", { 0 }, "{'Addr':'127.0.0.1','Port':80}", "error loopback", "where the proxy cannot reach it" },
		{ "auto", { 0 }, "{'Addr':'127.0.0.1','Port':80}", "error loopback", "--env-add VARIABLE=0.0.0.0" },
		{ "auto", { 0 }, "", "info listen: nothing listens for requests yet", "" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		web = add_service(1, "web", "");
		struct md_task *t = add_task(web, MD_TASK_RUNNING, 100);
		CLEAN_FREE char *members =
			xasprintf("'SocketsKnown':true,'Ran':%lld,'Sockets':[%s]", 20 * S, rows[i].sockets);
		smap_set(&web->spec.labels, "mesh.http.port", rows[i].port);
		smap_set(&t->service_labels, "mesh.http.port", rows[i].port);
		for (size_t k = 0; k < 2 && rows[i].listens[k]; k++)
			LIST_ADD(&t->status.listens)->target = rows[i].listens[k];
		report(t, members);
		expect("web", rows[i].first, rows[i].part);
		assert_int_equal(answer.findings.n, *rows[i].first != 0);
	}
}

static struct md_service *add_named(unsigned k, const char *name, const char *host)
{
	struct md_service *v = add_service(k, name, "");
	((struct md_network *)store_tx_edit(tx, STORE_NETWORK, id('o', 1)))->spec.ingress = true;
	smap_set(&v->spec.labels, "mesh.http.host", host);
	smap_set(&v->spec.labels, "mesh.http.port", "80");
	smap_set(&v->spec.labels, "mesh.http.tls", "off");
	add_task(v, MD_TASK_RUNNING, 100);
	return v;
}

static void what_keeps_a_name_from_answering(void **)
{
	add_named(1, "web", "shop.test");
	add_named(2, "late", "shop.test");
	expect("web", "", "");
	assert_int_equal(answer.findings.n, 0);
	assert_string_equal(answer.traffic.v[0],
	                    "from outside: http://shop.test on every node leads to port 80 of a task");
	expect("late", "error route: it gets no requests for shop.test", "leads to service 'web' already");
	anew();
	smap_set(&add_named(1, "web", "shop.test")->spec.labels, "mesh.split", "web=9,canary=1");
	add_service(2, "canary", "");
	expect("web", "warning route: its split names canary", "--label-add mesh.http.port=auto canary");
	anew();
	smap_set(&add_named(1, "web", "shop.test")->spec.labels, "mesh.allow.from", "db");
	expect("web", "warning route: the proxy refuses every client", "mesh.allow.from=db,outside");
	anew();
	add_named(1, "web", "shop.test");
	add_named(2, "api", "api.test");
	((struct md_node *)store_tx_edit(tx, STORE_NODE, id('n', 2)))->description.proxy_problem =
		xstrdup("it is missing");
	expect("", "warning proxy: the front door of n2: it is missing", "");
	assert_int_equal(answer.findings.n, 1);
}

/* A node of the last release does not know the question. */
static void without_facts_the_store_tells(void **)
{
	struct md_task *t = add_task(add_service(1, "web", ""), MD_TASK_RUNNING, 100);
	*LIST_ADD(&t->endpoint.ports) = (struct md_port){ .target = 80, .published = 8080 };
	t->status.silent = xstrdup("53/udp 70-90/tcp");
	add_exit(add_service(2, "db", ""), 3, 2);
	map_put(&facts.errors, id('n', 1), xstrdup("upgrade it"));
	expect("web", "error listen", "80/tcp");
	expect("db", "error crash", "n1 has not sent the log: upgrade it");
}

static void a_slow_start_is_no_failed_check(void **)
{
	web = add_service(1, "web",
	                  "'ContainerSpec':{'Healthcheck':{'Test':['CMD','ping'],'StartPeriod':60000000000}}");
	struct md_task *t = add_task(web, MD_TASK_STARTING, 30), copy = *t;
	report(t, "'Ran':30000000000,'FailedChecks':5,'CheckCode':1,'CheckOutput':'not ready'");
	expect("web", "info health", "its output: not ready|wait: its start period lasts another 30 s\n");
	report(&copy, "'Ran':61000000000,'FailedChecks':6,'CheckCode':1");
	expect("web", "warning health", "the check: ping");
	report(&copy, "'Ran':1000000000,'FailedChecks':1,'CheckCode':127");
	expect("web", "error health: the health check cannot run", "");
	anew();
	report(add_task(add_service(1, "web", ""), MD_TASK_STARTING, 30),
	       "'Ran':30000000000,'FailedChecks':5,'CheckCode':1,'SocketsKnown':true");
	expect("web", "info health", "");
}

static void a_failed_check_shows_its_error(void **)
{
	static const char *const rows[][4] = {
		{ "'CMD','curl'",
		  "22,'CheckOutput':'% Xferd\\n Dload \\n\\r0 --:--:--\\ncurl: (22) returned error: 401'", "status 401",
		  "start-period" },
		{ "'CMD','curl'", "6,'CheckOutput':'% Xferd\\n\\r0 --:--:-- 0curl: (6) no host'", "output: curl: (6)",
		  "Xferd" },
		{ "'CMD','a'", "1,'CheckOutput':'a\\nb\\nc\\nError: d\\ne\\nf\\ng'", "Error: d|its output: e",
		  "output: a" },
		{ "'CMD-SHELL','curl || exit 1'", "1,'CheckOutput':'/bin/sh: curl: not found'", "not in the image",
		  "start-period" },
		{ "'CMD','a'", "1,'CheckOutput':'HTTP Error 404: Not Found'", "status 404", "mistyped" },
		{ "'CMD-SHELL','/a'", "126,'CheckOutput':'/bin/sh: /a: Permission denied'", "chmod", "mistyped" },
		{ "'CMD-SHELL','/a || exit 1'", "1,'CheckOutput':'/bin/sh: /a: Permission denied'", "chmod",
		  "start-period" },
		{ "'CMD-SHELL','a >/b'", "2,'CheckOutput':'/bin/sh: 1: cannot create /b: Permission denied'",
		  "what it finds", "chmod" },
		{ "'CMD','a || b'", "127", "--health-cmd 'a || b'", "mistyped" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		CLEAN_FREE char *spec = xasprintf("'ContainerSpec':{'Healthcheck':{'Test':[%s]}}", rows[i][0]);
		CLEAN_FREE char *check = xasprintf("'Ran':30000000000,'FailedChecks':5,'CheckCode':%s", rows[i][1]);
		report(add_task(add_service(1, "web", spec), MD_TASK_STARTING, 30), check);
		expect("web", "", rows[i][2]);
		assert_null(strstr(assess("web"), rows[i][3]));
	}
}

static void each_node_gets_its_reason(void **)
{
	web = add_service(1, "web",
	                  "'Placement':{'Constraints':['node.labels.zone != "
	                  "a']},'Resources':{'Reservations':{'NanoCPUs':1500000000}}");
	add_task(web, MD_TASK_PENDING, 5)->status.err = xstrdup("no suitable node");
	add_task(add_service(2, "db", "'Resources':{'Reservations':{'NanoCPUs':1000000000}}"), MD_TASK_RUNNING, 5);
	smap_set(&((struct md_node *)store_tx_edit(tx, STORE_NODE, id('n', 2)))->spec.labels, "zone", "a");
	expect("web", "error placement",
	       "|n1: cpu: 1.50 wanted, 1.00 of 2.00 free on n1|n2: the constraint node.labels.zone != a is not met: it "
	       "has a|reserve less");
}

static void limits_are_alarms_while_they_are_reached(void **)
{
	static const char *const rows[][3] = {
		{ "'Limits':[{'Resource':'memory','Reached':" LASTS "}]", "warning memory", "--limit-memory 128M" },
		{ "'Limits':[{'Resource':'memory','Reached':" OVER "}]", "info memory", "" },
		{ "'Limits':[{'Resource':'pids','Reached':" LASTS "}]", "warning pids", "--limit-pids 110" },
		{ "'Limits':[{'Resource':'files','Value':64,'Reached':" LASTS "}]", "warning files", "nofile=4096" },
		{ "'Limits':[{'Resource':'cpu','Reached':" LASTS "}]", "info throttled", "" },
		{ "'Calls':[{'Inbound':true}],'Limits':[{'Resource':'cpu','Reached':" LASTS "}]", "warning throttled",
		  "--limit-cpu 1" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		web = add_service(1, "web",
		                  "'Resources':{'Limits':{'Pids':5,'MemoryBytes':67108864,'NanoCPUs':100000000}}");
		struct md_task *t = add_task(web, MD_TASK_RUNNING, 100);
		report_outcomes(t->node.s, t, rows[i][0]);
		expect("web", rows[i][1], rows[i][2]);
	}
}

static void a_node_speaks_only_of_its_own_tasks(void **)
{
	struct md_task *t = add_exit(add_service(1, "web", ""), 1, 2);
	CLEAN_FREE char *json = xasprintf("{'Task':{'ID':'%s','Log':['forged']}}", t->meta.id);
	assert_int_equal(send_record(id('n', 2), t, json), 0);
	assert_int_equal(send_record(id('n', 1), t, "{'Task':7}"), MESH_E_INVALID);
	assert_null(strstr(assess("web"), "forged"));
}

static void names_mean_services_stacks_nodes_and_tasks(void **)
{
	struct why_subject subject;
	struct mesh_err err = { 0 };
	web = add_service(1, "shop_web", "");
	smap_set(&web->spec.labels, "com.docker.stack.namespace", "shop");
	add_exit(web, 1, 9);
	add_task(web, MD_TASK_READY, 8);
	expect("shop", "error crash", "");
	assert_int_equal(answer.kind, WHY_STACK);
	expect("shop_web.1", "error crash", "");
	assert_string_equal(answer.id, id('t', tasks));
	expect("n1", "error crash", "");
	assert_string_equal(assess("n2"), "");
	assert_int_equal(why_subject_find(store, "web", WHY_CLUSTER, &subject, &err), MESH_E_NOT_FOUND);
	assert_non_null(strstr(err.msg, "Did you mean shop_web?"));
	assert_int_equal(why_subject_find(store, "shop_web.10", WHY_CLUSTER, &subject, &err), MESH_E_NOT_FOUND);
}

static void a_worker_may_renew_itself(void **)
{
	static const char *const rows[][3] = {
		{ "'Ran':12000000000", "'Calls':[]", "info ends" },
		{ "'Ran':1000000000", "'Calls':[]", "error ends" },
		{ "'Ran':12000000000,'Errors':[{'Text':'fatal'}]", "'Calls':[]", "error ends" },
		{ "'Ran':12000000000", "'Calls':[{'Inbound':true,'LastAnswer':1}]", "error ends" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		const struct md_task *t = add_task(add_service(1, "web", ""), MD_TASK_COMPLETE, 2);
		report(t, rows[i][0]);
		report_outcomes(t->node.s, t, rows[i][1]);
		expect("web", rows[i][2], "only once");
	}
	LIST_ADD(&add_task(add_service(1, "web", ""), MD_TASK_COMPLETE, 2)->endpoint.ports)->target = 80;
	assert_null(strstr(assess("web"), "--restart-condition"));
}

static void the_failure_that_holds_an_update_is_told(void **)
{
	for (int retried = 0; retried < 2; retried++, anew()) {
		add_task(web = add_service(1, "web", ""), MD_TASK_RUNNING, 9000);
		web->spec_version.index++;
		const struct md_task *t = add_exit(web, 3, 5000);
		report(t, "'Log':['TOKEN is not set']");
		if (retried)
			add_task(web, MD_TASK_READY, 4999);
		web->update_status = XNEW(struct md_update_status);
		web->update_status->state = MD_UPDATE_PAUSED;
		web->update_status->message = xasprintf("update paused due to task %s", t->meta.id);
		mesh_id_set(web->update_status->failed_task.s, t->meta.id);
		web->previous_spec = sch_dup(&md_service_spec_schema, &web->spec);
		expect("web", "warning crash", "--env-add TOKEN=VALUE");
		assert_null(strstr(assess("web"), "|meshctl service rollback"));
		expect("web", "", "the one before|web.1 on n1: task: non-zero exit (3); log: TOKEN");
	}
}

static void no_rollback_is_advised_to_the_same_spec(void **)
{
	for (int old_runs = 0; old_runs < 2; old_runs++, anew()) {
		web = add_service(1, "web", "");
		if (old_runs)
			add_task(web, MD_TASK_RUNNING, 9000);
		web->previous_spec = sch_dup(&md_service_spec_schema, &web->spec);
		web->spec.task.force_update++;
		web->spec_version.index++;
		add_exit(web, 3, 5);
		web->update_status = XNEW(struct md_update_status);
		web->update_status->state = MD_UPDATE_PAUSED;
		assert_int_equal(strstr(assess("web"), "service rollback") != NULL, old_runs);
		web = store_tx_edit(tx, STORE_SERVICE, id('s', 1));
		str_set(&web->previous_spec->task.container->image, "other");
		assert_int_equal(strstr(assess("web"), "if that one worked") == NULL, old_runs);
	}
}

static void replicas_with_different_volumes_of_one_name(void **)
{
	static const struct {
		unsigned second_node;
		bool published, shared;
		const char *label, *first;
	} rows[] = {
		{ 2, true, false, NULL, "warning split-volume: its tasks do not see the same files" },
		{ 2, false, false, NULL, "info split-volume" },
		{ 2, true, false, "disposable", "" },
		{ 2, true, true, NULL, "" },
		{ 1, true, false, NULL, "info shared-volume: several of its tasks on n1 write the same volume up" },
		{ 1, true, false, "disposable", "" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		web = add_service(1, "web",
		                  "'ContainerSpec':{'Mounts':[{'Type':'volume','Source':'up','Target':'/up'}]}");
		web->spec.mode.replicated = XNEW(struct md_replicated);
		web->spec.mode.replicated->replicas = (struct opt_u64){ .set = true, .v = 2 };
		if (rows[i].label)
			smap_set(&web->spec.labels, MD_LABEL_VOLUMES, rows[i].label);
		struct md_volume *v = store_tx_create(tx, STORE_VOLUME, id('v', 1));
		v->name = xstrdup("up");
		for (unsigned k = 1; k <= 2; k++) {
			struct md_volume_copy *c = LIST_ADD(&v->copies);
			*c = (struct md_volume_copy){ .reported = true, .empty = k == 2, .shared = rows[i].shared };
			mesh_id_set(c->node.s, id('n', k));
			struct md_task *t = add_task(web, MD_TASK_RUNNING, 100);
			t->slot = k;
			mesh_id_set(t->node.s, id('n', k == 2 ? rows[i].second_node : 1));
			if (rows[i].published)
				LIST_ADD(&t->endpoint.ports)->target = 80;
		}
		expect("web", rows[i].first, "");
		assert_int_equal(answer.findings.n, *rows[i].first != 0);
	}
}

static void failed_requests_count_until_one_succeeds(void **)
{
	static const char *const rows[][4] = {
		{ "'Failures':3,'Code':502,'Failed':50", "'Failures':0", "error requests", "mesh.http.backend.tls" },
		{ "'Failures':3,'Code':502,'Failed':50", "'Served':60", "error requests", "closes the connection" },
		{ "'Failures':3,'Code':502,'Failed':50", "'Served':40", "", "" },
		{ "'Failures':2,'Code':502,'Failed':50", "'Failures':0", "", "" },
		{ "'Failures':2,'Code':502,'Failed':50", "'Failures':1,'Code':500,'ByTask':true,'Failed':9",
		  "error requests", "500 from the program|3 have failed" },
		{ "'Failures':3,'Code':400,'Failed':50", "'Failures':0", "warning requests", "expects TLS" },
		{ "'Failures':3,'Code':404,'Failed':50", "'Failures':0", "info requests", "which paths" },
		{ "'Failures':3,'Code':400,'Failed':50", "'Served':60", "info requests", "which paths" },
		{ "'Failures':3,'Code':502,'Failed':50", "'Failures':1,'Code':404,'Failed':9", "", "" },
		{ "'Failures':3,'Code':500,'ByTask':true,'Failed':50", "'Failures':9,'Code':404,'Failed':9",
		  "error requests", "status 500" },
		{ "'Failures':3,'Code':200,'ByTask':true,'Failed':50", "'Served':60", "info requests",
		  "broken connection" },
		{ "'Recent':20,'RecentFailed':18,'RecentStreaks':3,'Error':50", "'Recent':8", "info requests",
		  "some requests for shop.test have failed|18 of 28" },
		{ "'Recent':9,'RecentFailed':8,'RecentStreaks':2,'Error':50",
		  "'Recent':9,'RecentFailed':8,'RecentStreaks':2", "", "" },
		{ "'Recent':20,'RecentFailed':18,'RecentStreaks':3,'Error':200000000000", "'Recent':8", "", "" },
		{ "'Failures':3,'Code':200,'GRPC':14,'ByTask':true,'Failed':50", "'Served':60", "error requests",
		  "status UNAVAILABLE from the program|3 have failed" },
		{ "'Recent':20,'RecentFailed':18,'RecentStreaks':3,'Error':50,'Code':2", "'Recent':8", "info requests",
		  "the last one was not HTTP|the ports of" },
		{ "'Failures':3,'Failed':50", "'Served':60", "error requests", "shop.test get no answer" },
		{ "'Failures':3,'Code':302,'ByTask':true,'Failed':50,'Served':60", "'Failures':0", "error requests",
		  "in a circle|3 have failed in a row, the last one 0 s ago; no success is known" },
		{ "'Failures':3,'Code':504,'Failed':200000000000", "'Failures':0", "info requests", "changed since" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		add_named(1, "web", "shop.test")->meta.updated_at = NOW - 100 * S;
		for (unsigned k = 0; k < 2; k++) {
			CLEAN_FREE char *json = xasprintf("{'Requests':[{'Service':'%s','Name':'shop.test',%s}]}",
			                                  id('s', 1), rows[i][k]);
			assert_int_equal(send_record(id('n', k + 1), &(struct md_task){ 0 }, json), 0);
		}
		expect("web", rows[i][2], rows[i][3]);
		assert_int_equal(answer.findings.n, *rows[i][2] != 0);
	}
}

static void callers_are_summed_over_the_nodes(void **)
{
	add_named(1, "web", "shop.test");
	for (unsigned k = 1; k <= 2; k++) {
		CLEAN_FREE char *json =
			xasprintf("{'Requests':[{'Service':'%s','Name':'@app','Recent':10,'RecentFailed':%u,'"
		                  "RecentMilliseconds':45},"
		                  "{'Service':'%s','Name':'@-','Recent':50},{'Service':'%s','Name':'@gone'}]}",
		                  id('s', 1), k, id('s', 1), id('s', 1));
		assert_int_equal(send_record(id('n', k), &(struct md_task){ 0 }, json), 0);
	}
	assess("web");
	assert_string_equal(answer.traffic.v[answer.traffic.n - 2],
	                    "requests from app: 20 in the last minute, 3 failed, 4.5 ms on average");
	assert_string_equal(answer.traffic.v[answer.traffic.n - 1],
	                    "requests from containers: 100 in the last minute, 0 failed, 0.0 ms on average");
}

static void report_requests(const char *members)
{
	CLEAN_FREE char *json = xasprintf("{'Requests':[{'Service':'%s','Name':'shop.test',%s}]}", id('s', 1), members);
	assert_int_equal(send_record(id('n', 1), &(struct md_task){ 0 }, json), 0);
}

static void it_says_whether_it_has_seen_a_success(void **)
{
	add_named(1, "web", "shop.test");
	report_requests("'Served':3000000000,'Succeeded':3000000000,'Recent':9,'RecentFailed':4");
	assert_string_equal(assess("web"), "");
	assert_string_equal(answer.reason, "a request to it succeeded 3 s ago");
	assert_string_equal(answer.checked.v[answer.checked.n - 1], "4 of 9 requests failed in the last minute");

	anew();
	add_task(add_service(1, "web", ""), MD_TASK_RUNNING, 90);
	assess("web");
	assert_non_null(strstr(answer.unknown.v[0], "none passes the front door"));
}

static void requests_without_an_answer_are_told(void **)
{
	static const char *const rows[][4] = {
		{ "'Stalled':3,'StalledAge':70000000000", "'Succeeded':80000000000", "info requests", "no answer yet" },
		{ "'Stalled':3,'StalledAge':70000000000", "'Succeeded':3000000000", "info requests", "3 connections" },
		{ "'Stalled':2,'StalledAge':70000000000", "'Succeeded':80000000000", "", "" },
		{ "'Stalled':3,'StalledAge':70000000000", NULL, "info requests", "long polls" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		struct md_service *v = rows[i][1] ? add_named(1, "web", "shop.test") : add_service(1, "web", "");
		report(add_task(v, MD_TASK_RUNNING, 90), rows[i][0]);
		if (rows[i][1])
			report_requests(rows[i][1]);
		expect("web", rows[i][2], rows[i][3]);
		assert_int_equal(answer.findings.n, *rows[i][2] != 0);
	}
}

static void a_service_answers_for_its_split(void **)
{
	static const char *const rows[][3] = {
		{ "mesh.split", "web=3,canary=7", "error requests" },
		{ "mesh.split.header", "canary=X-Canary:yes", "error requests" },
		{ "mesh.split", "web=1,canary=0", "" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		struct md_service *canary = add_service(1, "canary", "");
		smap_set(&canary->spec.labels, "mesh.http.port", "80");
		canary->meta.updated_at = NOW - 100 * S;
		add_task(canary, MD_TASK_RUNNING, 90);
		smap_set(&add_named(2, "web", "shop.test")->spec.labels, rows[i][0], rows[i][1]);
		report_requests("'Failures':3,'Code':502,'Failed':50");
		expect("web", rows[i][2], "");
		assert_int_equal(answer.findings.n, *rows[i][2] != 0);
		assert_true(answer.well || streq(answer.findings.v[0].name, "canary"));
	}
}

static void a_trace_is_a_note_while_requests_succeed(void **)
{
	static const char *const rows[][3] = {
		{ "'Succeeded':3000000000", "info log", "the last one 3 s ago" },
		{ "'Succeeded':70000000000", "warning log", "" },
		{ "'Served':3000000000", "warning log", "" },
		{ "'Succeeded':3000000000,'Failures':1,'Code':500,'Failed':1", "warning log", "" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		report(add_task(add_service(1, "web", ""), MD_TASK_RUNNING, 90),
		       "'Ran':90000000000,'Errors':[{'Text':'KeyError','Traced':true,'Count':10,'Lines':20,"
		       "'First':60000000000,'Last':1000000000}]");
		report_requests(rows[i][0]);
		expect("web", rows[i][1], rows[i][2]);
	}
}

static void a_failure_behind_a_proxy_shows_the_error_of_the_callee(void **)
{
	static const char *const rows[][3] = {
		{ "1000000000", "it calls api, which has logged an error at that time:|log: KeyError|", "info log" },
		{ "700000000000", "it calls api|the fault is in this program, or in a service that it calls", "" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		const struct md_task *front = add_task(add_named(1, "web", "shop.test"), MD_TASK_RUNNING, 300);
		const struct md_task *back = add_task(add_service(2, "api", ""), MD_TASK_RUNNING, 300);
		CLEAN_FREE char *errors =
			xasprintf("'Errors':[{'Text':'KeyError','Traced':true,'Count':1,'Last':%s}]", rows[i][0]);
		struct map chosen = { 0 };
		report(front, "'Ran':299000000000");
		report_outcomes(front->node.s, front, "'Calls':[{'Peer':'api','Port':80,'LastAnswer':99000}]");
		report_requests("'Failures':3,'Code':500,'ByTask':true,'Failed':50");
		report(back, errors);
		((struct md_service *)store_tx_edit(tx, STORE_SERVICE, id('s', 1)))->meta.updated_at = NOW - 300 * S;

		expect("web", "error requests", rows[i][1]);
		expect("api", rows[i][2], "");
		assert_int_equal(answer.findings.n, *rows[i][2] != 0);
		why_choose_callees(store, &facts, &chosen);
		assert_true(map_has(&chosen, id('t', tasks)));
		map_free_values(&chosen);
	}
}

static void an_old_task_need_not_open_the_port_of_a_new_one(void **)
{
	for (int updated = 0; updated < 2; updated++, anew()) {
		struct md_task *old = add_task(web = add_service(1, "web", ""), MD_TASK_RUNNING, 100);
		*LIST_ADD(&old->status.faults) = (struct dp_port_state){ .port = 81, .fault = DP_PORT_NEVER_OPENED };
		if (updated)
			strs_add(&web->spec.task.container->env, "PORT=81");
		LIST_ADD(&add_task(web, MD_TASK_RUNNING, 50)->status.listens)->target = 81;
		assert_int_equal(!strstr(assess("web"), "warning unanswered"), updated);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_start_that_ends_with_a_fatal_error_is_told),
		TEST(the_last_line_of_a_worker_is_shown),
		TEST(another_tag_of_a_missing_image_is_named),
		TEST(errors_of_nodes_are_told_apart),
		TEST(the_cause_counts_and_not_the_words),
		TEST(a_task_that_fails_while_its_node_answers_does_not_hide_the_log),
		TEST(a_crash_loop_stays_one_while_a_task_runs_briefly),
		TEST(the_first_error_outlasts_its_task),
		TEST(failures_of_another_spec_or_a_finished_job_do_not_count),
		TEST(a_missed_time_is_a_warning_while_the_run_goes_on),
		TEST(a_step_may_end_and_a_server_may_not),
		TEST(a_failed_update_that_is_over_is_a_note),
		TEST(sockets_are_compared_with_published_ports),
		TEST(a_wrong_port_explains_the_refused_connection),
		TEST(sockets_are_compared_with_the_port_for_requests),
		TEST(what_keeps_a_name_from_answering),
		TEST(without_facts_the_store_tells),
		TEST(a_slow_start_is_no_failed_check),
		TEST(a_repeated_error_is_told_while_it_lasts),
		TEST(a_failed_check_shows_its_error),
		TEST(each_node_gets_its_reason),
		TEST(limits_are_alarms_while_they_are_reached),
		TEST(a_node_speaks_only_of_its_own_tasks),
		TEST(names_mean_services_stacks_nodes_and_tasks),
		TEST(a_worker_may_renew_itself),
		TEST(the_failure_that_holds_an_update_is_told),
		TEST(no_rollback_is_advised_to_the_same_spec),
		TEST(replicas_with_different_volumes_of_one_name),
		TEST(failed_requests_count_until_one_succeeds),
		TEST(callers_are_summed_over_the_nodes),
		TEST(it_says_whether_it_has_seen_a_success),
		TEST(a_failure_behind_a_proxy_shows_the_error_of_the_callee),
		TEST(requests_without_an_answer_are_told),
		TEST(a_service_answers_for_its_split),
		TEST(a_trace_is_a_note_while_requests_succeed),
		TEST(an_old_task_need_not_open_the_port_of_a_new_one),
	};
	return cmocka_run_group_tests_name("why", tests, NULL, NULL);
}
