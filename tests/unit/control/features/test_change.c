/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The state of a change, with the real orchestrator and simulated nodes in virtual time. */
#include "control/features/releases/change.h"
#include "control/manager/admission/admission.h"
#include "tests/support/release_world.h"
#include "tests/support/test.h"

static struct world w;
static struct change_query query;

static const struct md_service *web(void)
{
	return world_service(&w, "s_web");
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

/* Lets the seconds pass. With 0, the leader does not even see the change. */
static void run(int seconds)
{
	for (int i = 0; i < seconds; i++, w.now += NS_PER_SEC)
		do
			world_settle(&w);
		while (world_obey(&w) + end_a_task());
}

static void run_leader(int seconds)
{
	for (int i = 0; i < seconds; i++, w.now += NS_PER_SEC)
		world_settle(&w);
}

/* In the text, ' stands for ". */
static json_t *parse(const char *text)
{
	CLEAN_FREE char *copy = xstrdup(text);
	for (char *p = copy; (p = strchr(p, '\'')); p++)
		*p = '"';
	json_t *value = json_loads(copy, 0, NULL);
	assert_non_null(value);
	return value;
}

static void deploy(const char *spec)
{
	CLEAN_FREE char *text = xasprintf("{'Steps':[{'Kind':'service','Action':'%s','Name':'s_web','Spec':%s}]}",
	                                  web() ? "update" : "create", spec);
	json_auto_t *body = parse(text);
	CLEAN_BUF struct buf said = { 0 };

	if (world_release(&w, body, &said) >= 400)
		fail_msg("%s", buf_str(&said));
}

/* Creates or updates the service. NULL asks for a rollback. */
static void submit(const char *text)
{
	struct store_tx *tx = store_tx_new(w.s, w.now);
	CLEAN_STRS struct str_list warnings = { 0 };
	const struct admission a = { .store = w.s, .tx = tx, .warnings = &warnings, .load_zone = zone_load };
	struct mesh_err err = { 0 };
	SCH_LOCAL(md_service_spec, spec);
	json_auto_t *json = text ? parse(text) : NULL;
	char id[MESH_ID_LEN + 1];

	int rc = json ? md_json_read(&md_service_spec_schema, &spec, json, "", &warnings, &err) : 0;
	assert_int_equal(rc, 0);
	if (!json)
		rc = admission_rollback_service(&a, web(), &err);
	else if (web())
		rc = admission_update_service(&a, web(), &spec, false, &err);
	else
		rc = admission_create_service(&a, &spec, &w.rng, id, &err);
	if (rc)
		fail_msg("%s", err.msg);
	assert_int_equal(world_commit(&w, tx), 0);
}

#define TASK(image, task, spec)                                                                                        \
	"{'Name':'s_web','TaskTemplate':{'ContainerSpec':{'Image':'" image "'}" task "}" spec "}"
#define SPEC(image, spec) TASK(image, "", spec)
#define REPLICAS(n) ",'Mode':{'Replicated':{'Replicas':" #n "}}"
#define JOB ",'Mode':{'ReplicatedJob':{}}"
#define GLOBAL ",'Mode':{'Global':{}}"
#define LABEL(key, value) ",'Labels':{'" key "':'" value "'}"
#define ONCE ",'RestartPolicy':{'Condition':'none'}"
#define NOWHERE ",'Placement':{'Constraints':['node.hostname==nowhere']}"
#define PORT ",'EndpointSpec':{'Ports':[{'TargetPort':80,'PublishedPort':80}]}"
#define HOUR ",'UpdateConfig':{'Monitor':3600000000000}"
#define GO_ON ",'UpdateConfig':{'FailureAction':'continue'}"
#define UNDO ",'UpdateConfig':{'FailureAction':'rollback'}"

struct row {
	const char *name;
	const char *earlier[2]; /* Each of these specs runs for `age` seconds before the change. */
	int age;
	const char *spec; /* NULL asks for a rollback. */
	int seconds;      /* The state is asked for this long after the change. */
	enum change_state state;
	const char *message;
	bool undelivered;
	bool slow_nodes; /* After the change, no task starts or stops. */
	bool is_release;
	const char *next; /* A newer release has this spec. */
};

// clang-format off
static const struct row rows[] = {
	{ "a new service before the leader's step", {}, 0, SPEC("a", ""), 0, CHANGE_RUNNING },
	{ "a new task is watched", {}, 0, SPEC("a", ""), 4, CHANGE_VERIFYING, "Already serving; watching for 5s" },
	{ "a new task has stayed up", {}, 0, SPEC("a", ""), 5, CHANGE_COMPLETED },
	{ "a global service", {}, 0, SPEC("a", GLOBAL), 5, CHANGE_COMPLETED },
	{ "no node takes the task", {}, 0, TASK("a", NOWHERE, ""), 99, CHANGE_RUNNING, "no suitable node" },
	{ "a crash loop", {}, 0, SPEC("bad", ""), 99, CHANGE_RUNNING, "exit 3" },
	{ "a crash without a restart", {}, 0, TASK("bad", ONCE, ""), 5, CHANGE_FAILED, "do not start again: exit 3" },
	{ "a program that is meant to end", {}, 0, TASK("once", ONCE, HOUR), 1, CHANGE_COMPLETED },
	{ "a server that ends with 0", {}, 0, TASK("once", ONCE, PORT), 5, CHANGE_FAILED },
	{ "a program that ends at once and restarts", {}, 0, SPEC("once", ""), 99, CHANGE_RUNNING },

	{ "a label", { SPEC("a", HOUR) }, 9, SPEC("a", HOUR LABEL("a", "b")), 0, CHANGE_COMPLETED },
	{ "a label that a node lacks", { SPEC("a", HOUR) }, 9, SPEC("a", HOUR LABEL("a", "b")), 2, CHANGE_VERIFYING, "all nodes", .undelivered = true },
	{ "a silent node holds up until the monitor time", { SPEC("a", "") }, 9, SPEC("a", LABEL("a", "b")), 5, CHANGE_COMPLETED, .undelivered = true },
	{ "a label on a young task", { SPEC("a", HOUR) }, 1, SPEC("a", HOUR LABEL("a", "b")), 2, CHANGE_VERIFYING, "just started" },
	{ "fewer replicas before the leader's step", { SPEC("a", REPLICAS(3)) }, 9, SPEC("a", REPLICAS(1)), 0, CHANGE_RUNNING },
	{ "fewer replicas", { SPEC("a", HOUR REPLICAS(3)) }, 9, SPEC("a", HOUR REPLICAS(1)), 1, CHANGE_COMPLETED },
	{ "no replicas and a new image, before the leader's step", { SPEC("a", "") }, 9, SPEC("b", REPLICAS(0)), 0, CHANGE_RUNNING },
	{ "no replicas and a new image", { SPEC("a", HOUR) }, 9, SPEC("b", HOUR REPLICAS(0)), 1, CHANGE_COMPLETED },
	{ "the same while the task stops", { SPEC("a", "") }, 9, SPEC("b", REPLICAS(0)), 2, CHANGE_VERIFYING, "have ended", .slow_nodes = true },
	{ "a task that does not stop holds up until the monitor time", { SPEC("a", "") }, 9, SPEC("b", REPLICAS(0)), 5, CHANGE_COMPLETED, .slow_nodes = true },
	{ "no replicas after a paused update", { SPEC("a", REPLICAS(2)), SPEC("bad", REPLICAS(2)) }, 9, SPEC("bad", REPLICAS(0)), 2, CHANGE_VERIFYING, "have ended", .slow_nodes = true },
	{ "more replicas", { SPEC("a", HOUR) }, 9, SPEC("a", HOUR REPLICAS(2)), 99, CHANGE_VERIFYING, "watching for 1h" },

	{ "an update before the leader's step", { SPEC("a", "") }, 9, SPEC("b", ""), 0, CHANGE_RUNNING },
	{ "an update with tasks to replace", { SPEC("a", GLOBAL) }, 9, SPEC("b", GLOBAL), 2, CHANGE_RUNNING },
	{ "an update is watched", { SPEC("a", "") }, 9, SPEC("b", ""), 3, CHANGE_VERIFYING },
	{ "an update", { SPEC("a", "") }, 9, SPEC("b", ""), 7, CHANGE_COMPLETED },
	{ "an update that would tolerate failures is watched", { SPEC("a", "") }, 9, SPEC("b", GO_ON), 3, CHANGE_VERIFYING },
	{ "such an update", { SPEC("a", "") }, 9, SPEC("b", GO_ON), 7, CHANGE_COMPLETED },
	{ "an update that fails", { SPEC("a", "") }, 9, SPEC("bad", ""), 2, CHANGE_PAUSED, "service update paused: " },
	{ "an update that is undone", { SPEC("a", "") }, 9, SPEC("bad", UNDO), 20, CHANGE_ROLLED_BACK, "a new task has failed: exit 3" },
	{ "a label after such an update", { SPEC("a", ""), SPEC("bad", UNDO) }, 3, SPEC("a", LABEL("a", "b")), 20, CHANGE_COMPLETED },
	{ "a rollback", { SPEC("a", ""), SPEC("b", "") }, 9, NULL, 7, CHANGE_COMPLETED },

	{ "a job that runs", {}, 0, SPEC("a", JOB), 99, CHANGE_RUNNING },
	{ "a job that completes", {}, 0, SPEC("once", JOB), 1, CHANGE_COMPLETED },
	{ "a job that fails", {}, 0, TASK("bad", ONCE, JOB), 5, CHANGE_FAILED, "the job has failed" },
	{ "a job with a schedule", {}, 0, SPEC("a", JOB LABEL("mesh.cron", "@daily")), 1, CHANGE_COMPLETED },
	{ "a forced run of it", { SPEC("a", JOB LABEL("mesh.cron", "@daily")) }, 9,
	  TASK("a", ",'ForceUpdate':1", JOB LABEL("mesh.cron", "@daily")), 9, CHANGE_RUNNING },

	{ "a step is watched", {}, 0, SPEC("a", ""), 3, CHANGE_VERIFYING, .is_release = true },
	{ "a step completes", {}, 0, SPEC("a", ""), 7, CHANGE_COMPLETED, .is_release = true },
	{ "a step that would tolerate failures is watched", { SPEC("a", "") }, 9, SPEC("b", GO_ON), 3, CHANGE_VERIFYING, .is_release = true },
	{ "a step to no replicas while the task stops", { SPEC("a", "") }, 9, SPEC("a", REPLICAS(0)), 2, CHANGE_VERIFYING, "have ended", .slow_nodes = true, .is_release = true },
	{ "a step stalls", {}, 0, TASK("a", NOWHERE, ""), 320, CHANGE_FAILED, "no progress", .is_release = true },
	{ "a step is undone", { SPEC("a", "") }, 9, SPEC("bad", UNDO), 20, CHANGE_ROLLED_BACK, .is_release = true },
	{ "a step is superseded", {}, 0, SPEC("a", ""), 1, CHANGE_SUPERSEDED, "release 2", .is_release = true, .next = SPEC("b", "") },
	{ "a completed step stays so", {}, 0, SPEC("a", ""), 7, CHANGE_COMPLETED, .is_release = true, .next = SPEC("b", "") },
};
// clang-format on

static bool has_expected_state(const struct row *row)
{
	void (*change)(const char *spec) = row->is_release ? deploy : submit;

	for (size_t i = 0; i < ARRAY_SIZE(row->earlier) && row->earlier[i]; i++) {
		change(row->earlier[i]);
		run(row->age);
	}
	query = (struct change_query){ .since = web() ? w.now : 0,
		                       .is_rollback = !row->spec,
		                       .delivered = !row->undelivered };
	change(row->spec);
	if (row->is_release)
		query.release = release_newest(w.s, "s")->number;
	if (row->slow_nodes)
		run_leader(row->seconds);
	else
		run(row->seconds);
	if (row->next)
		deploy(row->next);

	query.now = w.now;
	const struct service_change c = change_of(w.s, web(), query);
	if (c.state == row->state && strstr(c.message, row->message ?: ""))
		return true;
	print_error("%s: %s: %s\n", row->name, change_state_names[c.state], c.message);
	return false;
}

static void each_change_has_its_state(void **)
{
	size_t wrong = 0;

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		world_open(&w, 1);
		world_add_node(&w, "n1");
		wrong += !has_expected_state(&rows[i]);
		world_close(&w);
	}
	assert_int_equal(wrong, 0);
}

static void another_clients_rollback_blames_no_task(void **)
{
	world_open(&w, 1);
	world_add_node(&w, "n1");
	submit(SPEC("a", ""));
	run(9);

	int64_t since = w.now;
	submit(SPEC("b", ""));
	run(2);
	submit(NULL);
	run(9);

	const struct service_change c =
		change_of(w.s, web(), (struct change_query){ .since = since, .delivered = true, .now = w.now });
	assert_int_equal(c.state, CHANGE_ROLLED_BACK);
	assert_string_equal(c.message, "service update rolled back: another client has asked for that");
	world_close(&w);
}

static void a_jobs_rollback_does_not_last(void **)
{
	world_open(&w, 1);
	world_add_node(&w, "n1");
	submit(SPEC("once", JOB));
	submit(TASK("bad", ONCE, JOB));
	run(9);
	submit(NULL);
	run(9);

	assert_int_equal(change_of(w.s, web(), (struct change_query){ .now = w.now }).state, CHANGE_COMPLETED);
	assert_null(web()->update_status);
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_change_has_its_state),
		cmocka_unit_test(another_clients_rollback_blames_no_task),
		cmocka_unit_test(a_jobs_rollback_does_not_last),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
