/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The remedies that "meshctl why" derives from a log, a command line and an image. */
#include "control/why/file_lines.h"
#include "tests/support/why_world.h"

static void the_log_chooses_the_remedy(void **)
{
	static const struct {
		const char *spec, *line, *remedy;
	} rows[] = {
		{ "", "Error: You must specify POSTGRES_PASSWORD to a non-empty value",
		  "--env-add POSTGRES_PASSWORD=VALUE" },
		{ "", "sh: TOKEN: parameter not set", "--env-add TOKEN=VALUE" },
		{ "", "ERROR a table is missing", "fix what the log says" },
		{ "'ContainerSpec':{'ReadOnly':true}",
		  "mkdir() /var/cache/nginx/tmp failed (30: Read-only file system)",
		  "type=tmpfs,target=DIRECTORY web" },
		{ "'ContainerSpec':{'User':'app'}", "open /data/db: permission denied", "runs as user app" },
		{ "", "RTNETLINK answers: Operation not permitted", "--cap-add NET_ADMIN" },
		{ "'Resources':{'Limits':{'Pids':5}}", "sh: cannot fork", "--limit-pids 110" },
		{ "", "exec /app: exec format error", "another processor" },
		{ "", "connect ECONNREFUSED 127.0.0.1:5432", "localhost, which in a task is the task itself" },
		{ "", "open /etc/app;reboot: no such file", "--config-add 'source=CONFIG,target=/etc/app;reboot'" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		CLEAN_FREE char *log = xasprintf("'Log':['%s','a','b','c','d','e']", rows[i].line);
		report(add_exit(add_service(1, "web", rows[i].spec), 1, 2), log);
		expect("web", "error crash: the program fails with exit code 1", rows[i].remedy);
		if (i != 2)
			expect("web", "", rows[i].line);
	}
}

static void the_error_of_a_trace_chooses_the_remedy(void **)
{
	report(add_exit(add_service(1, "web", ""), 139, 2),
	       "'Log':['a','b'],'Errors':[{'Text':'JavaScript heap out of memory','Place':'a.js:1','Traced':true}]");
	expect("web", "error crash: the program fails with exit code 139 (it has aborted",
	       "at a.js:1|log: b|Node's heap");
	anew();
	report(add_exit(add_service(1, "web", ""), 1, 2),
	       "'Log':['sh: locale: not found','a','b','c','FATAL: d'],'Errors':[{'Text':'FATAL: d'}]");
	expect("web", "error crash", "fix what the log says");
}

static void flags_behind_an_image_with_an_entrypoint(void **)
{
	web = add_service(1, "web",
	                  "'ContainerSpec':{'Args':['--replicas','3','-e','A=b c','serve','-p','127.0.0.1:80']}");
	report(add_exit(web, 2, 2), "'Entrypoint':['/start.sh'],'Log':['illegal option']");
	expect("web", "error flags: `--replicas`",
	       "update --replicas 3 --env-add 'A=b c' --args 'serve -p 127.0.0.1:80' web");
	anew();
	add_exit(add_service(1, "web", "'ContainerSpec':{'Args':['sh','-e','A=b','--name','x']}"), 2, 2);
	expect("web", "error crash", "");
}

static void a_program_that_an_entrypoint_misses(void **)
{
	web = add_service(1, "web", "'ContainerSpec':{'Args':['ngnix','-t']}");
	report(add_exit(web, 127, 2),
	       "'Entrypoint':['/start.sh'],'Similar':'nginx','Log':['/start.sh: 47: exec: ngnix: not found']");
	expect("web", "error command: the image has no program `ngnix`", "--args 'nginx -t' web");
	why_facts_hide_files(&facts);
	assert_null(strstr(assess("web"), "nginx"));
}

static void remedies_are_checked_against_spec_and_image(void **)
{
	static const struct {
		const char *spec, *image, *line, *remedy, *never;
	} rows[] = {
		{ "'ReadOnly':true", "'Bare':['/a','/a/b'],", "open /a/b: read-only file system", "target=/a web",
		  "=false" },
		{ "'ReadOnly':true", "'Bare':['/data'],", "open /data/a.db: read-only file system",
		  "source=VOLUME,target=/data web", "type=tmpfs" },
		{ "'ReadOnly':true", "'Bare':['/run'],", "open /run/a.pid: read-only file system",
		  "type=tmpfs,target=/run web", "VOLUME" },
		{ "", "", "could not create lock file /run/db/.s.5432: no such file", "without the directory /run/db",
		  "--config" },
		{ "", "'Filled':['/app'],", "ENOENT: open /app/yarn.lock", "it misses /app/yarn.lock",
		  "cannot create" },
		{ "", "", "ENOENT: open /app/logs/out.log", "without the directory /app/logs", "--config" },
		{ "'ReadOnly':true", "'Bare':['/a/b'],", "mkdir /a/b/: read-only file system", "target=/a/b web",
		  "=false" },
		{ "'ReadOnly':true", "'Bare':['/a/b'],", "open /a/b: read-only file system", "--read-only=false",
		  "target=/" },
		{ "'ReadOnly':true,'Mounts':[{'Target':'/a/','ReadOnly':true}]", "'Bare':['/a'],",
		  "open /a/b: read-only file system", "without readonly", "tmpfs" },
		{ "'ReadOnly':true,'Mounts':[{'Target':'/a'}]", "'Bare':['/a'],", "open /a/b: read-only file system",
		  "disk or share", "--mount" },
		{ "'ReadOnly':true", "'Bare':['/sys'],", "open /sys/b: read-only file system", "sysctl", "--mount" },
		{ "'Configs':[{'File':{'Name':'a'}}]", "", "chown: /a: Read-only file system", "on a copy", "--mount" },
		{ "'Mounts':[{'Target':'/a'}]", "'Filled':['/a/b'],", "Cannot find module /a/b", "mount at /a hides",
		  "--image" },
		{ "'Mounts':[{'Target':'/a'}]", "", "open /a/b: no such file", "in the mount at /a", "--config" },
		{ "'Mounts':[{'Type':'volume','Target':'/a'}]", "", "write /a/b: no space left", "make room",
		  "--mount" },
		{ "", "'Filled':['/a'],", "link /a /b/c: no such file", "service logs", "--config" },
		{ "", "", "dial /run/db.sock: no such file", "no sockets", "--config" },
		{ "", "", "WARN open /a: no such file", "service logs", "--config" },
		{ "", "", "open /run/secrets/a: no such file", "secret create a FILE", "--config" },
		{ "'Secrets':[{'File':{'Name':'db-password'}}]", "", "open /run/secrets/db_password: no such file",
		  "means /run/secrets/db-password", "secret create" },
		{ "'Secrets':[{'File':{'Name':'token_v2'}}]", "", "open /run/secrets/token: no such file",
		  "means /run/secrets/token_v2", "secret create" },
		{ "'Secrets':[{'File':{'Name':'token'}}]", "", "open /run/secrets/key: no such file",
		  "secret create key", "means" },
		{ "'ReadOnly':true", "'Bare':['/tmp'],", "No usable temporary directory found in /tmp",
		  "type=tmpfs,target=/tmp web", "VOLUME" },
		{ "'ReadOnly':true,'Mounts':[{'Target':'/tmp'}]", "", "No usable temporary directory found in /tmp",
		  "only to its mounts", "--mount" },
		{ "'CapabilityDrop':['ALL']", "", "chown: operation not permitted", "--cap-add SETGID", "CAPABILITY" },
		{ "", "", "chown: operation not permitted", "CAPABILITY", "SETGID" },
		{ "'Env':['DB_URL=x']", "", "DB_URL: missing port", "service logs", "--env" },
		{ "'Env':['DB_ULR=hush']", "", "DB_URL is not set", "has DB_ULR", "hush" },
		{ "'User':'0:0'", "", "open /a: permission denied", "service logs", "--user" },
		{ "'User':'app'", "", "permission denied for table a", "service logs", "--user" },
		{ "'User':'7:8','Secrets':[{'SecretName':'s','File':{'Name':'a','Mode':256}}]", "",
		  "open /run/secrets/a: permission denied", "source=s,target=a,uid=7,gid=0,mode=0400", "--user" },
		{ "'User':'7','Mounts':[{'Type':'volume','Source':'v','Target':'/a'}]", "", "chmod /a: not permitted",
		  "in the volume v", "--user" },
		{ "'User':'7','Mounts':[{'Type':'volume','Source':'v','Target':'/a'}]", "",
		  "open /a/b: permission denied", "volume-nocopy", "--mount" },
		{ "'User':'7','Mounts':[{'Type':'bind','Source':'/etc','Target':'/a'}]", "",
		  "open /a/b: permission denied", "if only this service uses those files", "/etc" },
		{ "'Args':['a','&&','b']", "", "done", "`&&` as an argument", "service logs" },
		{ "'Args':['a',':$PORT']", "", "$PORT is no number", "sh -c", "service logs" },
		{ "'Args':['a',':$PORT']", "", "oops", "service logs", "sh -c" },
		{ "'Env':['OPTS=\\'-a hush\\'']", "", "ClassNotFoundException: \\'-a", "quotes of OPTS", "hush" },
		{ "'Mounts':[{'Type':'volume','Target':'/a.yml'}]", "", "EISDIR", "/a.yml is a directory", "--mount" },
		{ "", "", "\\'root\\' execution is not permitted", "--user UID", "--cap" },
		{ "", "", "cannot access directory /a: no such file", "the directory /a", "--config" },
		{ "", "", "unable to open database file", "SQLite needs a directory", "--mount" },
		{ "", "", "key file /a has group or world access", "mode=0400", "--user" },
		{ "'Configs':[{'ConfigName':'c','File':{'Name':'/a'}}]", "", "[emerg] unexpected } in /a:6",
		  "--config-rm c --config-add source=NEW,target=/a", "variables" },
		{ "'Configs':[{'ConfigName':'c','File':{'Name':'/a'}}]", "", "reading /a", "service logs", "--config" },
		{ "", "", "Error: Unable to access jarfile a.jar", "no jar at that path", "--config" },
		{ "", "", "syntax error at or near x", "service logs", "--args" },
		{ "'CapabilityAdd':['CAP_NET_ADMIN']", "", "iptables: operation not permitted", "service logs",
		  "--cap" },
		{ "'Ulimits':[{'Name':'nofile','Soft':99999}]", "", "too many open files", "nofile=NUMBER", "65536" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		CLEAN_FREE char *spec = xasprintf("'ContainerSpec':{%s}", rows[i].spec);
		CLEAN_FREE char *log = xasprintf("%s'Log':['%s','bye']", rows[i].image, rows[i].line);
		report(add_exit(add_service(1, "web", spec), 1, 2), log);
		expect("web", "error crash", rows[i].remedy);
		assert_null(strstr(assess("web"), rows[i].never));
	}
}

static void a_program_of_the_image_is_not_called_missing(void **)
{
	static const char *const rows[][4] = {
		{ "", "'Interpreter':'/bin/sh\\r',", "sh: /a/b: not found", "/a/b has Windows line ends" },
		{ "", "'Interpreter':'/bin/bash',", "sh: ./b: not found", "/a/b begins with #!/bin/bash" },
		{ "", "", "sh: /a/b: not found", "interpreter or a library" },
		{ "", "", "bash: line 1: ./b: cannot execute: required file not found", "`./b` cannot be run" },
		{ "", "", "sh: b: not found", "call it by that path" },
		{ "{'Target':'/bin'}", "'Interpreter':'/bin/bash',", "sh: /a/b: not found",
		  "interpreter or a library" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		CLEAN_FREE char *spec = xasprintf("'ContainerSpec':{'Mounts':[%s]}", rows[i][0]);
		CLEAN_FREE char *log = xasprintf("'Program':'/a/b',%s'Log':['%s']", rows[i][1], rows[i][2]);
		report(add_exit(add_service(1, "web", spec), 127, 2), log);
		expect("web", "error command: the image has /a/b", rows[i][3]);
		why_facts_hide_files(&facts);
		assert_null(strstr(assess("web"), "has /a/b"));
		expect("web", "error command", "a read-only user is not told");
	}
}

static void the_image_is_not_blamed_for_a_mounted_script(void **)
{
	static const char *const rows[][3] = {
		{ "'Mounts':[{'Target':'/a'}]", "", "is not in the mount at /a, or cannot be run" },
		{ "'Mounts':[{'Target':'/a'}]", "'Program':'/a/b',", "the mount hides it" },
		{ "'Mounts':[{'Target':'/a'}]", "'Program':'/a/b','Interpreter':'/bin/bash',", "the mount hides it" },
		{ "'Configs':[{'ConfigName':'c','File':{'Name':'/a/b'}}]", "", "of the config c cannot be run" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		CLEAN_FREE char *spec = xasprintf("'ContainerSpec':{%s}", rows[i][0]);
		CLEAN_FREE char *log = xasprintf("%s'Log':['sh: /a/b: not found']", rows[i][1]);
		report(add_exit(add_service(1, "web", spec), 127, 2), log);
		expect("web", "error command: /a/b", rows[i][2]);
		expect("web", "error command: /a/b", "Windows line ends");
		assert_null(strstr(assess("web"), "service update"));
	}
}

static void another_entrypoint_keeps_the_arguments(void **)
{
	static const struct {
		enum cause cause;
		const char *spec, *remedy;
	} rows[] = {
		{ CAUSE_NOT_EXECUTABLE, "", "--entrypoint sh --args '/e run it' web" },
		{ CAUSE_NOT_EXECUTABLE, "'Args':['own']", "--entrypoint sh --args '/e own' web" },
		{ CAUSE_NOT_EXECUTABLE, "'Command':['/c'],'Args':['own']", "--entrypoint sh --args '/c own' web" },
		{ CAUSE_NOT_EXECUTABLE, "'Command':['/c']", "--entrypoint sh --args /c web" },
		{ CAUSE_NO_PROGRAM, "", "update --args 'run it' --entrypoint PROGRAM web" },
		{ CAUSE_NO_PROGRAM, "'Args':['own']", "update --entrypoint PROGRAM web" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		CLEAN_FREE char *spec = xasprintf("'ContainerSpec':{%s}", rows[i].spec);
		struct md_task *t = add_task(add_service(1, "web", spec), MD_TASK_FAILED, 2);
		t->status.cause = rows[i].cause;
		report(t, "'Entrypoint':['/e'],'Cmd':['run','it']");
		expect("web", "error command", rows[i].remedy);
	}
}

static void a_read_only_user_gets_no_arguments_from_a_command_of_one_word(void **)
{
	struct md_task *t = add_task(add_service(1, "web", "'ContainerSpec':{'Args':['db -p a']}"), MD_TASK_FAILED, 2);
	t->status.cause = CAUSE_NO_PROGRAM;
	expect("web", "error command: the image has no program `db -p a`", "quotes");
	why_facts_hide_files(&facts);
	expect("web", "error command: the image has no program `db ...`", "quotes");
}

static void a_mistyped_label_is_given_to_no_node(void **)
{
	static const char *const rows[][3] = {
		{ "teir==web", "n2 has the label tier=web", "meshctl" },
		{ "tier==wbe", "n2 has the label tier=web", "meshctl" },
		{ "tier==data", "--label-add tier=data NODE", "if that is meant" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		CLEAN_FREE char *spec = xasprintf("'Placement':{'Constraints':['node.labels.%s']}", rows[i][0]);
		struct md_node *n = store_tx_edit(tx, STORE_NODE, id('n', 2));
		smap_set(&n->spec.labels, "tier", "web");
		struct md_task *t = add_task(add_service(1, "web", spec), MD_TASK_PENDING, 100);
		t->node = (node_id){ 0 };
		str_set(&t->status.err, "no suitable node");
		expect("web", "error placement", rows[i][1]);
		assert_null(strstr(assess("web"), rows[i][2]));
	}
}

static void no_empty_directory_is_advised_to_a_reader(void **)
{
	for (int reads = 0; reads < 2; reads++, anew()) {
		CLEAN_FREE char *spec =
			xasprintf("'ContainerSpec':{'Mounts':[{'Source':'/wwww','Target':'/a','ReadOnly':%s}]}",
		                  reads ? "true" : "false");
		struct md_task *t = add_task(add_service(1, "web", spec), MD_TASK_REJECTED, 2);
		t->status.cause = CAUSE_BIND_SOURCE;
		str_set(&t->status.err, "bind source path does not exist: /wwww");
		str_set(&t->status.subject, "/wwww");
		expect("web", "error mount", "correct the path");
		assert_int_equal(strstr(assess("web"), "mkdir") == NULL, reads);
	}
}

static void a_port_in_use_names_the_pod(void **)
{
	web = add_service(1, "web", "");
	smap_set(&web->spec.labels, "mesh.pod", "p");
	smap_set(&add_service(2, "side", "")->spec.labels, "mesh.pod", "p");
	add_service(3, "apart", "");
	report(add_exit(web, 1, 2), "'Log':['bind: address already in use']");
	expect("web", "error crash", "shares its ports with side");
	assert_null(strstr(assess("web"), "apart"));
}

static void a_late_check_is_known_by_its_flag(void **)
{
	report(add_task(add_service(1, "web", ""), MD_TASK_RUNNING, 100),
	       "'FailedChecks':3,'CheckCode':-1,'CheckLate':true");
	expect("web", "warning health: the health check takes longer", "--health-timeout 65s");
}

static void a_complaint_of_the_runtime_names_what_is_at_fault(void **)
{
	web = add_service(1, "web", "'ContainerSpec':{'Mounts':[{'Source':'/f','Target':'/etc/f'}]}");
	struct md_task *t = add_task(web, MD_TASK_FAILED, 2);
	t->status.cause = CAUSE_MOUNT;
	str_set(&t->status.err, "starting container failed: mount `/f` to `etc/f`: Not a directory");
	expect("web", "error mount", "--mount-rm /etc/f ");

	anew();
	t = add_task(add_service(1, "web", ""), MD_TASK_FAILED, 2);
	t->status.cause = CAUSE_CAPABILITY;
	str_set(&t->status.err, "starting container failed: unknown capability `CAP_BPF`");
	expect("web", "error capability", "--cap-drop CAP_BPF web");
}

static void the_words_of_a_check_do_not_make_it_late(void **)
{
	struct md_task *t = add_task(add_service(1, "web", ""), MD_TASK_RUNNING, 100);
	report(t, "'FailedChecks':3,'CheckCode':1,'CheckOutput':'the query exceeded timeout'");
	expect("web", "warning health", "the query exceeded timeout");
	assert_null(strstr(assess("web"), "--health-timeout"));
}

static void words_in_a_command_do_not_hide_that_it_changes_the_stack(void **)
{
	web = add_service(1, "web", "'ContainerSpec':{'Args':['node','--force','--max-old-space-size=5']}");
	smap_set(&web->spec.labels, "com.docker.stack.namespace", "shop");
	report(add_exit(web, 134, 1), "'Log':['JavaScript heap out of memory']");
	expect("web", "error crash",
	       "|# in the file of stack shop|services:|  web:|    command: \"node --force --max-old");
	assert_int_equal(answer.findings.v[0].commands.n, 0);
}

/* Returns the lines for a command, or else the command. */
static const char *as_lines(const char *command)
{
	static struct buf text;
	struct finding f = { 0 };
	finding_command(&f, "meshctl service %s", command);
	why_advise_files(store, &f);
	buf_clear(&text);
	strs_put(&text, f.lines.n ? &(struct str_list){ f.lines.v + 3, f.lines.n - 3 } : &f.commands, "\n");
	sch_clear(&why_finding_schema, &f);
	return buf_str(&text);
}

static void advice_for_a_stack_is_lines_for_its_file(void **)
{
	web = add_service(1, "shop_web", "'ContainerSpec':{'CapabilityDrop':['CAP_X']}");
	smap_set(&web->spec.labels, "com.docker.stack.namespace", "shop");
	add_service(2, "alone", "");
	assess("alone");
	assert_string_equal(as_lines("update --limit-memory 8M --label-add 'a=$b '\\''\"' --limit-pids 9 shop_web"),
	                    "    deploy:\n      labels:\n        a: \"$$b '\\\"\"\n"
	                    "      resources:\n        limits:\n          memory: \"8M\"\n          pids: 9");
	assert_string_equal(as_lines("update --publish-rm target=81 --publish-add published=8080,target=80 shop_web"),
	                    "    # remove target=81 from ports\n    ports:\n      - {published: 8080, target: 80}");
	assert_string_equal(as_lines("update --network-add name=a,alias=b shop_web"),
	                    "meshctl service update --network-add name=a,alias=b shop_web");
	assert_string_equal(
		as_lines("update --mount-add source=V,target=/d --read-only=false shop_web   # a note"),
		"    read_only: false\n    volumes:\n      - {type: volume, source: \"V\", target: \"/d\"}\n"
		"volumes:\n  V: {}");
	assert_string_equal(as_lines("update --cap-add CAP_X shop_web"), "    # remove CAP_X from cap_drop");
	assert_string_equal(as_lines("scale shop_web=1"), "    deploy:\n      replicas: 1");
	assert_string_equal(as_lines("update --force shop_web"), "meshctl service update --force shop_web");
	assert_string_equal(as_lines("update --user 1 alone"), "meshctl service update --user 1 alone");
}

static void a_name_in_a_reason_is_no_resource(void **)
{
	web = add_service(1, "web", "'Resources':{'Reservations':{'MemoryBytes':9000000000}}");
	str_set(&((struct md_node *)store_tx_edit(tx, STORE_NODE, id('n', 2)))->description.hostname, "big-cpu");
	add_task(web, MD_TASK_PENDING, 5)->status.err = xstrdup("no suitable node");
	expect("web", "error placement", "with room|meshctl service update --reserve-memory SIZE web\n");
}

static void a_volume_named_like_a_word_of_the_error_is_not_blamed(void **)
{
	web = add_service(
		1, "web",
		"'ContainerSpec':{'Mounts':[{'Source':'config','Target':'/c'},{'Source':'/f','Target':'/etc'}]}");
	struct md_task *t = add_task(web, MD_TASK_REJECTED, 2);
	t->status.cause = CAUSE_MOUNT;
	str_set(&t->status.err, "invalid mount config: /f is a file, and the image has a directory at /etc");
	str_set(&t->status.subject, "/etc");

	expect("web", "error mount", "--mount-rm /etc ");
}

static void a_drain_brings_no_old_failure_back(void **)
{
	web = add_service(1, "web", "");
	add_exit(web, 3, 400);
	add_exit(web, 3, 300);
	add_task(web, MD_TASK_SHUTDOWN, 290)->status.timestamp = NOW - 5 * S;
	add_task(web, MD_TASK_RUNNING, 4);

	expect("web", "info crash", "was replaced");
}

static void a_crash_of_the_machine_is_none_of_the_program(void **)
{
	web = add_service(1, "web", "");
	for (int64_t age_s = 20; age_s > 0; age_s -= 10) {
		struct md_task *t = add_task(web, MD_TASK_FAILED, age_s);
		t->status.cause = CAUSE_MACHINE_CRASH;
		str_set(&t->status.err, "the node was restarted");
	}
	add_task(web, MD_TASK_RUNNING, 4);

	expect("web", "info stopped", "ended with its machine");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_log_chooses_the_remedy),
		TEST(a_volume_named_like_a_word_of_the_error_is_not_blamed),
		TEST(the_error_of_a_trace_chooses_the_remedy),
		TEST(flags_behind_an_image_with_an_entrypoint),
		TEST(a_program_that_an_entrypoint_misses),
		TEST(remedies_are_checked_against_spec_and_image),
		TEST(a_program_of_the_image_is_not_called_missing),
		TEST(the_image_is_not_blamed_for_a_mounted_script),
		TEST(a_mistyped_label_is_given_to_no_node),
		TEST(no_empty_directory_is_advised_to_a_reader),
		TEST(a_port_in_use_names_the_pod),
		TEST(another_entrypoint_keeps_the_arguments),
		TEST(a_read_only_user_gets_no_arguments_from_a_command_of_one_word),
		TEST(a_late_check_is_known_by_its_flag),
		TEST(a_complaint_of_the_runtime_names_what_is_at_fault),
		TEST(the_words_of_a_check_do_not_make_it_late),
		TEST(words_in_a_command_do_not_hide_that_it_changes_the_stack),
		TEST(advice_for_a_stack_is_lines_for_its_file),
		TEST(a_name_in_a_reason_is_no_resource),
		TEST(a_drain_brings_no_old_failure_back),
		TEST(a_crash_of_the_machine_is_none_of_the_program),
	};
	return cmocka_run_group_tests_name("why_remedies", tests, NULL, NULL);
}
