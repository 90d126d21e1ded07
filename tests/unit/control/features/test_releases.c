/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Releases from their request to their end, with simulated nodes in virtual time. */
#include "control/features/releases/states.h"
#include "control/manager/store/needed_images.h"
#include "tests/support/migrated.h"
#include "tests/support/release_world.h"
#include "tests/support/test.h"

static struct world w;
static struct buf said;
static int rollback_of; /* of the next deploy */

/* In these texts ' stands for ". */
#define STEP(action, name, image, container, task, spec, step)                                                         \
	"{'Kind':'service','Action':'" action "','Name':'s_" name "','Spec':{'Name':'s_" name                          \
	"','TaskTemplate':{'ContainerSpec':{'Image':'" image "'" container "}" task "}" spec "}" step "}"
#define SERVICE(name, image, spec, step) STEP("update", name, image, "", "", spec, step)
#define REMOVE(kind, name) "{'Kind':'" kind "','Action':'remove','Name':'s_" name "'}"
#define SECRET(name)                                                                                                   \
	"{'Kind':'secret','Action':'create','Name':'s_" name "','Spec':{'Name':'s_" name "','Data':'eA=='}}"
#define PORT(n) ",'EndpointSpec':{'Ports':[{'TargetPort':80,'PublishedPort':" n "}]}"
#define NAMED(host) ",'Labels':{'mesh.http.host':'" host "','mesh.http.port':'80'}"
#define REPLICAS(n) ",'Mode':{'Replicated':{'Replicas':" n "}}"
#define JOB ",'Mode':{'ReplicatedJob':{}}"
#define AFTER(name, condition) ",'After':[{'Service':'s_" name "','Condition':'service_" condition "','Required':true}]"
#define CONSTRAINT(text) ",'Placement':{'Constraints':['" text "']}"
#define ONCE ",'RestartPolicy':{'Condition':'none'}"

static MESH_PRINTF(2, 3) void deploy(int status, const char *fmt, ...)
{
	CLEAN_FREE char *steps = NULL;
	va_list ap;
	va_start(ap, fmt);
	assert_true(vasprintf(&steps, fmt, ap) >= 0);
	va_end(ap);
	CLEAN_FREE char *text = xasprintf("{'RollbackOf':%d,'Steps':[%s]}", rollback_of, steps);
	rollback_of = 0;
	for (char *p = text; (p = strchr(p, '\'')); p++)
		*p = '"';
	json_auto_t *body = json_loads(text, 0, NULL);
	assert_non_null(body);
	int got = world_release(&w, body, &said);
	if (got != status)
		fail_msg("status %d: %s", got, buf_str(&said));
}

/* Tasks of the image "bad" fail, and those of "once" end with 0. */
static bool end_a_task(void)
{
	STORE_EACH(w.s, STORE_TASK, struct md_task, t) {
		bool bad = streq(t->spec.container->image, "bad");
		if (t->status.state != MD_TASK_RUNNING || !(bad || streq(t->spec.container->image, "once")))
			continue;
		WORLD_EDIT(&w, STORE_TASK, t->meta.id, struct md_task, e, {
			e->status.state = bad ? MD_TASK_FAILED : MD_TASK_COMPLETE;
			str_set(&e->status.err, bad ? "exit 3" : NULL);
		});
		return true;
	}
	return false;
}

static void run(int seconds)
{
	for (int i = 0; i < seconds; i++, w.now += NS_PER_SEC)
		do
			world_settle(&w);
		while (world_obey(&w) + end_a_task());
}

#define assert_says(text, part)                                                                                        \
	do {                                                                                                           \
		if (!strstr((text) ?: "", part))                                                                       \
			fail_msg("\"%s\" lacks \"%s\"", (text) ?: "", part);                                           \
	} while (0)
#define assert_release(want, part)                                                                                     \
	do {                                                                                                           \
		assert_says(release_newest(w.s, "s")->message, part);                                                  \
		assert_string_equal(md_release_state_names.names[release_newest(w.s, "s")->state], want);              \
	} while (0)

static int open_world(void **)
{
	world_open(&w, 7);
	return 0;
}

static int close_world(void **)
{
	world_close(&w);
	buf_fini(&said);
	return 0;
}

static void a_refusal_names_all_errors_and_changes_nothing(void **)
{
	deploy(201, SERVICE("a", "v1", PORT("81"), "") "," SERVICE("old", "v1", "", ""));
	run(10);
	deploy(400,
	       REMOVE("service", "old") "," SECRET("good") "," SECRET("b@d") "," SERVICE("a", "v2", PORT("82"),
	                                                                                 "") ",%s,%s",
	       STEP("create", "b", "v1", ",'Secrets':[{'SecretName':'s_b@d'}]", CONSTRAINT("a = b"),
	            PORT("83") ",'Labels':{'mesh.cron':'0 3 * * *'}", ""),
	       SERVICE("c", "v1", PORT("83"), AFTER("a", "completed_successfully")));
	static const char *const errors[] = { "invalid name", "invalid constraint", "needs a job",
		                              "port '83' is already in use", "it never completes" };
	for (size_t i = 0; i < ARRAY_SIZE(errors); i++)
		assert_says(buf_str(&said), errors[i]);
	assert_null(strstr(buf_str(&said), "not found"));
	assert_true(world_running(&w, "s_a", "v1") && world_service(&w, "s_old") && !store_count(w.s, STORE_SECRET));
}

static void a_new_network_must_have_room_for_its_services(void **)
{
	deploy(400,
	       "{'Kind':'network','Action':'create','Name':'n','Spec':{'Name':'n','Driver':'overlay','IPAM':{'Config':["
	       "{'Subnet':'10.9.0.0/29'}]}}},%s,%s",
	       STEP("create", "a", "v1", "", ",'Networks':[{'Target':'n'}]", "", ""),
	       STEP("create", "b", "v1", "", ",'Networks':[{'Target':'n'}]", REPLICAS("8"), ""));
	assert_says(buf_str(&said), "no address left");
}

static void a_service_of_another_stack_is_left_alone(void **)
{
	world_add_service(&w, "s_a", 1, NULL);
	deploy(400, SERVICE("a", "v1", "", ""));
	assert_says(buf_str(&said), "already exists");
	deploy(201, REMOVE("service", "a"));
	assert_non_null(world_service(&w, "s_a"));
}

static void two_services_exchange_their_ports_and_names(void **)
{
	deploy(201, SERVICE("a", "v1", PORT("81") NAMED("a.test"), "") "," SERVICE("b", "v1",
	                                                                           PORT("82") NAMED("b.test"), ""));
	run(10);
	deploy(201, SERVICE("a", "v1", PORT("82") NAMED("b.test"),
	                    "") "," SERVICE("b", "v1", PORT("81") NAMED("a.test"), AFTER("a", "started")));
	run(1);
	assert_int_equal(world_service(&w, "s_a")->endpoint.ports.v[0].published, 82);
	assert_int_equal(world_service(&w, "s_b")->endpoint.ports.v[0].published, 81);
	deploy(400, SERVICE("a", "v1", PORT("81"), "") "," SERVICE("b", "v1", PORT("82"), AFTER("a", "healthy")));
	assert_says(buf_str(&said), "deploy that change first");
}

static void any_leader_follows_the_order_and_prunes_last(void **)
{
	deploy(201, SERVICE("web", "v1", PORT("81"), ""));
	run(10);
	deploy(201, REMOVE("service", "web") "," SERVICE("db", "v1", "", "") ",%s,%s",
	       SERVICE("migrate", "once", JOB, AFTER("db", "healthy")),
	       SERVICE("www", "v2", PORT("81"), AFTER("migrate", "completed_successfully")));
	bool migrated = false;
	for (int i = 0; i < 40; i++, w.now += NS_PER_SEC) {
		world_new_leader(&w);
		(void)world_step(&w);
		assert_true(!world_service(&w, "s_migrate") || world_running(&w, "s_db", NULL));
		assert_true(!world_service(&w, "s_www") || migrated);
		assert_true(!world_service(&w, "s_www") != !world_service(&w, "s_web"));
		migrated |= end_a_task();
		(void)world_obey(&w);
	}
	assert_release("completed", "");
	assert_int_equal(world_running(&w, "s_www", "v2"), 1);
}

static void a_renamed_service_gets_its_port_or_volume_at_once(void **)
{
	static const char mount[] = ",'Mounts':[{'Type':'bind','Source':'/d','Target':'/d'}]";
	deploy(201, SERVICE("a", "v1", PORT("81"), "") "," STEP("create", "db", "v1", "%s", "", "", ""), mount);
	deploy(201,
	       REMOVE("service", "db") "," STEP("create", "pg", "v1", "%s", "", "",
	                                        "") "," SERVICE("x", "v1", "", AFTER("pg", "healthy")),
	       mount);
	assert_true(!world_service(&w, "s_db") && world_service(&w, "s_pg") && !world_service(&w, "s_x"));
	deploy(201, REMOVE("service", "a") "," SERVICE("b", "v1", PORT("81"), "") "," SERVICE("y", "v1", "",
	                                                                                      AFTER("b", "healthy")));
	assert_true(!world_service(&w, "s_a") && world_service(&w, "s_b") && !world_service(&w, "s_y"));
	run(20);
	assert_release("completed", "");
	assert_int_equal(release_find(w.s, "s", 2)->state, MD_RELEASE_SUPERSEDED);
	assert_null(world_service(&w, "s_x"));
}

static void a_failed_migration_leaves_the_old_services(void **)
{
	deploy(201, SERVICE("web", "v1", "", "") "," SERVICE("old", "v1", "", ""));
	run(10);
	deploy(201, REMOVE("service", "old") "," STEP("create", "migrate", "bad", "", ONCE, JOB, "") "," SERVICE(
			    "web", "v2", "", AFTER("migrate", "completed_successfully")));
	run(10);
	assert_release("failed", "service migrate: the job has failed, and its tasks do not start again: exit 3");
	assert_true(world_running(&w, "s_web", "v1") && world_running(&w, "s_old", "v1"));
}

static void each_rollout_that_cannot_go_on_ends_with_its_reason(void **state)
{
	static const struct {
		const char *step, *reason;
		int seconds;
	} cases[] = {
		{ SERVICE("a", "bad", "", ""), "update paused", 5 },
		{ SERVICE("a", "bad", ",'UpdateConfig':{'FailureAction':'rollback'}", ""), "rolled back: exit 3", 30 },
		{ SERVICE("a", "bad", ",'UpdateConfig':{'FailureAction':'continue'}", ""), "exit 3", 320 },
		{ STEP("update", "a", "v2", "", CONSTRAINT("node.labels.x==y"), "", ""), "no suitable node", 320 },
		{ SERVICE("new", "bad", "", ""), "0 of 1 tasks: exit 3", 320 },
		{ STEP("create", "new", "bad", "", ONCE, "", ""), "do not start again", 10 },
		{ STEP("create", "new", "v1", "", CONSTRAINT("node.labels.x==y"), ",'Mode':{'Global':{}}", ""),
		  "no node takes", 320 },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		deploy(201, SERVICE("a", "v1", "", ""));
		run(10);
		for (int again = 0; again < 2; again++) {
			deploy(201, "%s", cases[i].step);
			run(again ? 400 : cases[i].seconds);
			assert_release("failed", again ? "service" : cases[i].reason);
		}
		close_world(state);
		open_world(state);
	}
}

static void a_label_that_makes_a_name_dead_fails_its_release(void **)
{
	deploy(201, SERVICE("a", "v1", NAMED("a.test"), ""));
	run(1);
	const struct md_task *t = store_all(w.s, STORE_TASK).v[0];
	WORLD_EDIT(&w, STORE_TASK, t->meta.id, struct md_task, e, str_set(&e->status.ingress_ports, "80/tcp"));
	run(10);
	assert_release("completed", "");
	deploy(201, SERVICE("a", "v1", ",'Labels':{'mesh.http.host':'a.test','mesh.http.port':'81'}", ""));
	run(320);
	assert_release("failed", "the front door calls port 81");
}

static void a_release_that_starts_no_task_is_not_watched(void **)
{
	deploy(201, SERVICE("a", "v1", REPLICAS("2"), ""));
	run(2);
	assert_release("running", "");
	run(10);

	deploy(201, SERVICE("a", "v1", REPLICAS("2") ",'Labels':{'note':'x'}", ""));
	run(1);
	assert_release("completed", "");
	deploy(201, SERVICE("a", "v1", REPLICAS("1"), ""));
	run(2);
	assert_release("completed", "");

	deploy(201, SERVICE("a", "v1", REPLICAS("2"), ""));
	run(3);
	assert_release("running", "");
	run(10);
	assert_release("completed", "");
}

static void a_label_does_not_end_the_watch_of_a_new_task(void **)
{
	deploy(201, SERVICE("a", "v1", "", ""));
	run(1);
	deploy(201, SERVICE("a", "v1", ",'Labels':{'note':'x'}", ""));
	run(2);
	assert_release("running", "");
	run(3);
	assert_release("completed", "");
}

static void a_label_after_a_crash_is_watched(void **)
{
	deploy(201, SERVICE("a", "v1", "", ""));
	run(10);
	const struct md_task *t = store_all(w.s, STORE_TASK).v[0];
	WORLD_EDIT(&w, STORE_TASK, t->meta.id, struct md_task, e, e->status.state = MD_TASK_FAILED);
	run(10);
	assert_int_equal(world_running(&w, "s_a", "v1"), 1);

	deploy(201, SERVICE("a", "v1", ",'Labels':{'note':'x'}", ""));
	run(2);
	assert_release("running", "");
	run(10);
	assert_release("completed", "");
}

static void slow_and_resting_services_are_no_failure(void **)
{
	static const char slow[] = REPLICAS("3") ",'UpdateConfig':{'Parallelism':1,'Delay':400000000000}";
	for (int i = 1; i <= 2; i++) {
		deploy(201, SERVICE("slow", "v%d", "%s", "") ",%s,%s,%s,%s,%s", i, slow,
		       STEP("create", "step", "once", "", ONCE, "", ""),
		       SERVICE("sleeps", "v1", REPLICAS("0") ",'Labels':{'mesh.autoscale':'0-2'}", ""),
		       SERVICE("cron", "v1", JOB ",'Labels':{'mesh.cron':'0 3 * * *'}", ""),
		       SERVICE("none", "v1", REPLICAS("0"), ""),
		       SERVICE("each", "v1", ",'Mode':{'Global':{}}", AFTER("sleeps", "healthy")));
		run(i == 1 ? 10 : 900);
		assert_release("completed", "");
	}
	assert_int_equal(world_running(&w, "s_slow", "v2"), 3);
}

static void neither_scaling_nor_failures_push_the_way_back_out(void **)
{
	CLEAN_MAP struct map images = { 0 };
	for (int i = 1; i <= 12; i++) {
		deploy(201, SERVICE("a", "v%d", "", ""), i);
		deploy(200, SERVICE("a", "v%d", "", ""), i);
		run(10);
	}
	for (int i = 0; i < 12; i++) {
		deploy(201, SERVICE("a", "v12", REPLICAS("%d"), ""), 2 + i % 2);
		run(10);
	}
	assert_true(release_find(w.s, "s", 3) && !release_find(w.s, "s", 2));
	for (int i = 0; i < 12; i++) {
		deploy(201, SERVICE("a", "bad", ",'Labels':{'n':'%d'}", ""), i);
		run(70);
	}
	assert_int_equal(release_find(w.s, "s", 24)->state, MD_RELEASE_COMPLETED);
	assert_int_equal(store_count(w.s, STORE_PLAN), RELEASES_KEPT + 1);
	needed_images(w.s, &images);
	assert_true(map_has(&images, "v12"));
}

static void a_job_that_has_failed_runs_again_and_one_that_works_has_time(void **)
{
	static const char web[] = SERVICE("web", "v1", "", AFTER("job", "completed_successfully"));
	deploy(201, STEP("update", "job", "bad", "", ONCE, JOB, "") ",%s", web);
	run(10);
	assert_release("failed", "exit 3");
	uint64_t failed = world_service(&w, "s_job")->job_status->iteration.index;
	deploy(201, "{'Kind':'service','Action':'keep','Name':'s_job'},%s", web);
	assert_says(buf_str(&said), "the job has failed, so it runs again");
	assert_int_equal(world_service(&w, "s_job")->job_status->iteration.index, failed + 1);

	run(10);
	deploy(201, STEP("update", "job", "long", "", ONCE, JOB, "") ",%s", web);
	run(1000);
	assert_release("running", "waits for service s_job");
	deploy(201, STEP("update", "job", "once", "", ONCE, JOB, "") ",%s", web);
	run(1000);
	assert_release("running", "job s_job is still running");
	assert_string_equal(world_service(&w, "s_job")->spec.task.container->image, "long");
	deploy(201, REMOVE("service", "job") "," STEP("create", "renamed", "once", "", ONCE, JOB, ""));
	run(1000);
	assert_release("running", "job s_job is still running");
	assert_true(world_service(&w, "s_job") && !world_service(&w, "s_renamed"));
}

static void a_change_of_a_scheduled_job_does_not_wait_for_its_run(void **)
{
	for (int i = 1; i <= 2; i++) {
		deploy(201, SERVICE("cron", "v%d", JOB ",'Labels':{'mesh.cron':'* * * * *'}", ""), i);
		run(70);
		assert_release("completed", "");
	}
}

static void a_version_of_a_secret_stays_while_a_release_uses_it(void **)
{
	deploy(201, SECRET("k") "," STEP("create", "a", "v0", ",'Secrets':[{'SecretName':'s_k'}]", "", "", ""));
	for (int i = 1; i <= RELEASES_KEPT; i++) {
		run(10);
		assert_int_equal(store_count(w.s, STORE_SECRET), 1);
		deploy(201, REMOVE("secret", "k") "," SERVICE("a", "v%d", "", ""), i);
	}
	assert_int_equal(store_count(w.s, STORE_SECRET), 0);
}

static void a_stack_that_is_removed_stays_away(void **)
{
	deploy(201, SERVICE("a", "v1", "", "") "," SERVICE("b", "v1", "", AFTER("a", "started")));
	struct store_tx *tx = store_tx_new(w.s, w.now);
	store_tx_delete(tx, STORE_SERVICE, world_service(&w, "s_a")->meta.id);
	assert_int_equal(world_commit(&w, tx), 0);
	run(40);
	assert_false(store_count(w.s, STORE_SERVICE) || store_count(w.s, STORE_RELEASE) ||
	             store_count(w.s, STORE_PLAN));
}

/* ---- other clients ---- */

enum command { UPDATE, FORCE, ROLLBACK, DOCKER_DEPLOY, RM };

/* image NULL and replicas -1 stay as they are. */
static void by_hand(enum command command, const char *name, const char *image, int replicas)
{
	const struct md_service *old = world_service(&w, name);
	CLEAN_STRS struct str_list warnings = { 0 };
	const struct admission a = { w.s, store_tx_new(w.s, w.now), &warnings };
	SCH_LOCAL(md_service_spec, spec);
	sch_copy(&md_service_spec_schema, &spec, &old->spec);
	spec.task.force_update += command == FORCE;
	if (image)
		str_set(&spec.task.container->image, image);
	if (replicas >= 0)
		spec.mode.replicated->replicas.v = (uint64_t)replicas;
	if (command == DOCKER_DEPLOY)
		free(TAKE(spec.task.runtime));

	if (command == RM)
		store_tx_delete(a.tx, STORE_SERVICE, old->meta.id);
	else if (command == ROLLBACK)
		assert_int_equal(admission_rollback_service(&a, old, NULL), 0);
	else
		assert_int_equal(admission_update_service(&a, old, &spec, false, NULL), 0);
	assert_int_equal(world_commit(&w, a.tx), 0);
}

/* ---- versions ---- */

static void deploy_version(int version, int replicas)
{
	deploy(201, SERVICE("web", "v%d", REPLICAS("%d"), "") "," SERVICE("worker", "v%d", "", ""), version, replicas,
	       version);
	run(20);
}

/* What a plain rollback makes of web, as "v1*2". */
static void assert_way_back(const char *want)
{
	uint64_t number = stack_way_back(w.s, "s");
	assert_int_not_equal(number, 0);
	const struct md_planned_service *p =
		md_planned_service(release_plan(w.s, release_find(w.s, "s", number)), "s_web");
	assert_non_null(p);
	CLEAN_FREE char *got = xasprintf("%s*%d", p->spec.task.container->image, (int)md_service_replicas(&p->spec));
	assert_string_equal(got, want);
}

static void roll_back_to(int version, int replicas)
{
	CLEAN_FREE char *want = xasprintf("v%d*%d", version, replicas);
	assert_way_back(want);
	rollback_of = (int)stack_way_back(w.s, "s");
	deploy_version(version, replicas);
	rollback_of = 0;
}

#define ORDER(config, order) ",'" config "Config':{'Order':'" order "-first'}"

static size_t tasks_of(const char *image, enum md_task_state desired)
{
	size_t n = 0;
	STORE_EACH(w.s, STORE_TASK, struct md_task, t)
		n += streq(t->spec.container->image, image) && t->desired_state == desired;
	return n;
}

static void a_rollback_has_its_own_settings_or_the_order_that_it_undoes(void **)
{
	static const struct {
		const char *earlier, *undone;
		size_t started; /* So many tasks start beside the ones that they replace. */
	} table[] = {
		{ "", ORDER("Update", "start"), 1 },
		{ ORDER("Update", "start"), ORDER("Update", "stop"), 0 },
		{ ORDER("Update", "start") ORDER("Rollback", "stop"), ORDER("Update", "start"), 0 },
		{ ",'UpdateConfig':{'Parallelism':2}", ORDER("Update", "start"), 2 },
		{ ",'RollbackConfig':{'Order':'start-first','Parallelism':2}", "", 2 },
	};
	for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
		close_world(NULL);
		open_world(NULL);
		deploy(201, SERVICE("web", "v1", REPLICAS("3") "%s", ""), table[i].earlier);
		run(20);
		deploy(201, SERVICE("web", "v2", REPLICAS("3") "%s", ""), table[i].undone);
		run(20);

		rollback_of = 1;
		deploy(201, SERVICE("web", "v1", REPLICAS("3") "%s", ""), table[i].earlier);
		world_settle(&w);
		assert_int_equal(tasks_of("v1", MD_TASK_RUNNING), table[i].started);

		run(20);
		assert_release("completed", "");
		assert_int_equal(world_running(&w, "s_web", "v1"), 3);
		assert_int_equal(world_service(&w, "s_web")->update_status->state, MD_UPDATE_COMPLETED);
	}
}

static void a_rollback_that_fails_is_paused_and_resumed_as_one(void **)
{
	deploy_version(1, 1);
	for (int attempt = 0; attempt < 2; attempt++) {
		rollback_of = 1;
		deploy(201, SERVICE("web", "bad", ",'UpdateConfig':{'FailureAction':'rollback'}", ""));
		run(30);
		assert_release("failed", "rollback paused");
		assert_string_equal(world_service(&w, "s_web")->spec.task.container->image, "bad");
	}
}

static void each_deploy_of_replicas_is_a_step_to_undo(void **)
{
	static const int deploys[][2] = { { 1, 1 }, { 1, 0 }, { 2, 1 }, { 2, 3 }, { 2, 1 }, { 2, 2 }, { 2, 0 } };
	for (size_t i = 0; i < ARRAY_SIZE(deploys); i++)
		deploy_version(deploys[i][0], deploys[i][1]);
	by_hand(UPDATE, "s_web", NULL, 5);

	for (size_t i = ARRAY_SIZE(deploys) - 1; i--;)
		roll_back_to(deploys[i][0], deploys[i][1]);
	assert_int_equal(stack_way_back(w.s, "s"), 0);
}

static void a_version_that_is_left_by_hand_is_left_with_all_its_replica_counts(void **)
{
	deploy_version(1, 1);
	deploy_version(2, 1);
	deploy_version(2, 2);
	by_hand(UPDATE, "s_web", "v1", -1);
	assert_way_back("v1*1");
}

/* Version 0.3.0 kept only the last two releases that scale. */
static void old_code_does_not_stand_in_for_forgotten_replica_counts(void **)
{
	deploy_version(1, 1);
	deploy_version(2, 1);
	deploy_version(2, 3);
	deploy_version(2, 1);
	deploy_version(2, 0);
	struct store_tx *tx = store_tx_new(w.s, w.now);
	store_tx_delete(tx, STORE_RELEASE, release_find(w.s, "s", 3)->meta.id);
	assert_int_equal(world_commit(&w, tx), 0);

	roll_back_to(2, 1);
	assert_int_equal(stack_way_back(w.s, "s"), 0);
}

/* Version 0.2.0 stored such states, as releases without steps. */
static void a_state_that_was_found_scaled_is_no_way_back(void **)
{
	deploy_version(1, 2);
	deploy_version(1, 0);
	const struct schema *step = md_release_schema.fields[md_json_field(&md_release_schema, "Services")].sub;
	WORLD_EDIT(&w, STORE_RELEASE, release_find(w.s, "s", 2)->meta.id, struct md_release, r,
	           (sch_list_clear(step, &r->steps), str_set(&r->message, "as found after changes without a release")));
	deploy_version(2, 2);
	assert_int_equal(migrate_all(w.s, w.now), 1);
	assert_way_back("v1*2");
}

static void a_version_that_was_found_stays_a_way_back(void **)
{
	deploy_version(1, 2);
	by_hand(UPDATE, "s_web", "v5", -1);
	run(60);
	deploy_version(2, 2);
	assert_int_equal(migrate_all(w.s, w.now), 0);
	assert_way_back("v5*2");
}

static void a_rollback_does_not_switch_off_what_was_off_for_a_deploy(void **)
{
	deploy_version(1, 2);
	by_hand(UPDATE, "s_web", NULL, 0);
	deploy_version(2, 2);
	assert_way_back("v1*2");
	by_hand(RM, "s_web", NULL, -1);
	deploy_version(3, 2);
	assert_way_back("v2*2");
	assert_int_equal(release_newest(w.s, "s")->number, 3);

	deploy_version(3, 4);
	by_hand(UPDATE, "s_web", NULL, 0);
	deploy_version(4, 4);
	assert_way_back("v3*4");

	by_hand(DOCKER_DEPLOY, "s_web", "v5", 0);
	deploy_version(6, 1);
	assert_way_back("v5*4");
	by_hand(DOCKER_DEPLOY, "s_worker", "v7", -1);
	by_hand(RM, "s_web", NULL, -1);
	deploy_version(8, 3);
	assert_way_back("v6*1");
}

static void a_rollback_leaves_the_newest_version_whatever_was_done_by_hand(void **)
{
	deploy_version(1, 1);
	deploy_version(2, 1);
	by_hand(ROLLBACK, "s_web", NULL, -1);
	assert_way_back("v1*1");
	by_hand(UPDATE, "s_web", NULL, 3);
	assert_way_back("v1*1");
	by_hand(UPDATE, "s_worker", "patched", -1);
	assert_way_back("v1*1");

	deploy_version(3, 1);
	deploy_version(4, 2);
	assert_way_back("v3*1");
	by_hand(UPDATE, "s_web", NULL, 0);
	assert_way_back("v3*1");
	by_hand(RM, "s_web", NULL, -1);
	assert_way_back("v3*1");
	by_hand(UPDATE, "s_worker", "v5", -1); /* this is a version of its own */
	assert_way_back("v4*2");
}

static void a_version_that_was_left_by_hand_does_not_come_back(void **)
{
	for (int version = 1; version <= 3; version++)
		deploy_version(version, 1);
	by_hand(ROLLBACK, "s_web", NULL, -1);
	by_hand(ROLLBACK, "s_worker", NULL, -1);
	deploy_version(2, 2);
	assert_way_back("v2*1");
	deploy_version(4, 1);
	roll_back_to(2, 2);
	roll_back_to(2, 1);
	assert_way_back("v1*1");
}

static void undoing_a_deploy_of_a_job_leaves_the_code(void **)
{
	deploy_version(1, 1);
	deploy_version(2, 1);
	for (int i = 0; i < 2; i++) {
		deploy(201, SERVICE("job", "once", JOB ",'Labels':{'n':'%d'}", ""), i);
		run(2);
	}

	roll_back_to(2, 1);
	roll_back_to(2, 1);
	assert_way_back("v1*1");
}

/* ---- the newest intent ---- */

#define MIGRATION(image, task, spec) STEP("update", "job", image, "", task, spec, "")
#define WEB_AFTER_JOB(image) SERVICE("web", image, "", AFTER("job", "completed_successfully"))
#define OLD_STACK SERVICE("web", "v1", "", "") "," SERVICE("worker", "v1", "", "")

static const struct md_task *wanted_task(const char *service)
{
	STORE_EACH(w.s, STORE_TASK, struct md_task, t)
		if (streq(t->service.s, world_service(&w, service)->meta.id) && md_task_wanted(t))
			return t;
	return NULL;
}

static void end_job(int state)
{
	WORLD_EDIT(&w, STORE_TASK, wanted_task("s_job")->meta.id, struct md_task, e, e->status.state = state);
	run(1);
}

/* Version 2 of worker runs, and that of web waits for the job. */
static void begin_migration(const char *job)
{
	deploy(201, OLD_STACK);
	run(10);
	deploy(201, "%s," WEB_AFTER_JOB("v2") "," SERVICE("worker", "v2", "", ""), job);
	run(12);
}

static void intend(int intent)
{
	switch (intent) {
	case 0:
		rollback_of = 1;
		deploy(201, OLD_STACK);
		break;
	case 1:
		deploy(201, SERVICE("worker", "v3", "", ""));
		break;
	case 2:
		by_hand(UPDATE, "s_worker", "v3", -1);
		break;
	case 3:
		by_hand(ROLLBACK, "s_worker", NULL, -1);
		break;
	case 4:
		by_hand(UPDATE, "s_web", "v1", -1); /* which it has */
		break;
	default:
		by_hand(DOCKER_DEPLOY, "s_web", NULL, -1);
	}
	world_new_leader(&w);
}
#define INTENTS 6

static void a_later_intent_ends_the_attempts_of_a_job(void **state)
{
	static const struct {
		const char *job;
		int seconds; /* after 400, the release has failed */
	} cases[] = {
		{ MIGRATION("bad", "", JOB), 0 },
		{ MIGRATION("bad", "", JOB), 400 },
		{ MIGRATION("bad", "", ",'Mode':{'GlobalJob':{}}"), 0 },
		{ MIGRATION("once", CONSTRAINT("node.hostname==later"), JOB), 0 },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases) * INTENTS; i++) {
		const char *job = cases[i / INTENTS].job;
		begin_migration(job);
		run(cases[i / INTENTS].seconds);
		assert_non_null(wanted_task("s_job"));
		intend(i % INTENTS);
		run(1);
		world_add_node(&w, "later");
		for (int second = 0; second < 20; second++, run(1))
			assert_null(wanted_task("s_job"));
		assert_int_not_equal(release_newest(w.s, "s")->state, MD_RELEASE_RUNNING);
		assert_int_not_equal(release_find(w.s, "s", 2)->state, MD_RELEASE_COMPLETED);

		deploy(201, "%s", job);
		assert_says(buf_str(&said), "so it runs again");
		world_settle(&w);
		assert_non_null(wanted_task("s_job"));
		close_world(state);
		open_world(state);
	}
}

static void a_later_intent_lets_a_job_end_and_starts_nothing_after_it(void **state)
{
	for (int i = 0; i < 2 * INTENTS; i++) {
		begin_migration(
			MIGRATION("long", "", ",'Mode':{'ReplicatedJob':{'MaxConcurrent':1,'TotalCompletions':2}}"));
		intend(i % INTENTS);
		run(10);
		end_job(MD_TASK_COMPLETE);
		assert_int_equal(world_running(&w, "s_job", "long"), 1);
		end_job(i < INTENTS ? MD_TASK_COMPLETE : MD_TASK_FAILED);
		run(20);
		assert_null(wanted_task("s_job"));
		assert_int_equal(world_running(&w, "s_web", "v1"), 1);
		if (i >= 2 && i < INTENTS)
			assert_release("superseded", "service web: cancelled by a later update of s_w");
		close_world(state);
		open_world(state);
	}
}

static void scaling_restarts_and_the_same_job_cancel_nothing(void **)
{
	begin_migration(MIGRATION("long", "", JOB));
	by_hand(UPDATE, "s_web", NULL, 0);
	by_hand(FORCE, "s_worker", NULL, -1);
	end_job(MD_TASK_FAILED);
	run(10);
	by_hand(FORCE, "s_job", NULL, -1);
	run(10);
	assert_release("running", "");
	assert_int_equal(md_release_step(release_newest(w.s, "s"), "s_web")->state, MD_STEP_WAITING);

	by_hand(UPDATE, "s_worker", "v3", -1);
	deploy(201, MIGRATION("long", "", JOB) "," WEB_AFTER_JOB("v3"));
	end_job(MD_TASK_FAILED);
	run(10);
	end_job(MD_TASK_COMPLETE);
	run(20);
	assert_release("completed", "");
	assert_int_equal(world_running(&w, "s_web", "v3"), 1);
}

/* It sends the services one by one, in any order. */
static void dockers_client_takes_over_the_job_that_its_file_has(void **state)
{
	for (int job_first = 0; job_first < 2; job_first++) {
		begin_migration(MIGRATION("long", "", JOB));
		for (int i = 0; i < 2; i++)
			by_hand(DOCKER_DEPLOY, i == job_first ? "s_web" : "s_job", i == job_first ? "v2" : NULL, -1);
		end_job(MD_TASK_FAILED);
		run(10);
		end_job(MD_TASK_COMPLETE);
		run(20);
		deploy_version(3, 1);
		assert_way_back("v2*1");
		close_world(state);
		open_world(state);
	}
}

static void a_new_token_leaves_completed_tasks_up_to_date(void **)
{
	for (int i = 0; i < 2; i++) {
		deploy(201,
		       SERVICE("job", "once", JOB, ",'RegistryAuth':'t%d'") "," STEP("update", "step", "once", "", ONCE,
		                                                                     "", ",'RegistryAuth':'t%d'"),
		       i, i);
		run(10);
		assert_release("completed", "");
	}
	assert_int_equal(store_count(w.s, STORE_TASK), 2);
	STORE_EACH(w.s, STORE_TASK, struct md_task, t)
		assert_int_equal(
			t->spec_version.index,
			((const struct md_service *)store_get(w.s, STORE_SERVICE, t->service.s))->spec_version.index);
}

#define TEST(t) cmocka_unit_test_setup_teardown(t, open_world, close_world)
int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_refusal_names_all_errors_and_changes_nothing),
		TEST(a_new_network_must_have_room_for_its_services),
		TEST(a_service_of_another_stack_is_left_alone),
		TEST(two_services_exchange_their_ports_and_names),
		TEST(any_leader_follows_the_order_and_prunes_last),
		TEST(a_renamed_service_gets_its_port_or_volume_at_once),
		TEST(a_failed_migration_leaves_the_old_services),
		TEST(each_rollout_that_cannot_go_on_ends_with_its_reason),
		TEST(a_label_that_makes_a_name_dead_fails_its_release),
		TEST(a_release_that_starts_no_task_is_not_watched),
		TEST(a_label_does_not_end_the_watch_of_a_new_task),
		TEST(a_label_after_a_crash_is_watched),
		TEST(slow_and_resting_services_are_no_failure),
		TEST(neither_scaling_nor_failures_push_the_way_back_out),
		TEST(a_job_that_has_failed_runs_again_and_one_that_works_has_time),
		TEST(a_change_of_a_scheduled_job_does_not_wait_for_its_run),
		TEST(a_version_of_a_secret_stays_while_a_release_uses_it),
		TEST(a_stack_that_is_removed_stays_away),
		TEST(a_rollback_has_its_own_settings_or_the_order_that_it_undoes),
		TEST(a_rollback_that_fails_is_paused_and_resumed_as_one),
		TEST(a_rollback_does_not_switch_off_what_was_off_for_a_deploy),
		TEST(a_rollback_leaves_the_newest_version_whatever_was_done_by_hand),
		TEST(a_version_that_was_left_by_hand_does_not_come_back),
		TEST(each_deploy_of_replicas_is_a_step_to_undo),
		TEST(a_version_that_is_left_by_hand_is_left_with_all_its_replica_counts),
		TEST(old_code_does_not_stand_in_for_forgotten_replica_counts),
		TEST(a_state_that_was_found_scaled_is_no_way_back),
		TEST(a_version_that_was_found_stays_a_way_back),
		TEST(undoing_a_deploy_of_a_job_leaves_the_code),
		TEST(a_later_intent_ends_the_attempts_of_a_job),
		TEST(a_later_intent_lets_a_job_end_and_starts_nothing_after_it),
		TEST(scaling_restarts_and_the_same_job_cancel_nothing),
		TEST(dockers_client_takes_over_the_job_that_its_file_has),
		TEST(a_new_token_leaves_completed_tasks_up_to_date),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
