/* SPDX-License-Identifier: GPL-2.0-or-later */
/* When a service goes to sleep, and what wakes it. */

#include "control/features/autoscale/autoscaler.h"
#include "control/features/autoscale/scale.h"
#include "control/features/autoscale/sleep.h"
#include "control/features/volumes/feature.h"
#include "control/manager/admission/admission.h"
#include "control/model/volumes/volumes.h"
#include "tests/support/orch_world.h"
#include "tests/support/test.h"

#define S NS_PER_SEC

static void rules(void **)
{
	static const struct {
		const char *what;
		uint32_t min;
		uint64_t target, running, floor;
		int64_t since, called;         /* seconds ago; called 0: never */
		int64_t quiet[2], reported[2]; /* of two nodes with a task each; reported 0: no report */
		int want;                      /* the new target, -1: none */
		int64_t again;                 /* in seconds, 0: never */
		int64_t idle;                  /* the label, in seconds; 0: 600 */
	} rows[] = {
		{ "nobody came", 0, 1, 1, 0, 900, 0, { 600 }, { 1 }, 0, 0 },
		{ "not yet", 0, 1, 1, 0, 900, 0, { 500 }, { 1 }, -1, 99 },
		{ "the last report counts on", 0, 1, 1, 0, 900, 0, { 595 }, { 5 }, 0, 0 },
		{ "one of two tasks has clients", 0, 2, 2, 0, 900, 0, { 600, 3 }, { 1, 1 }, -1, 596 },
		{ "a report is missing", 0, 2, 2, 0, 900, 0, { 600 }, { 1 }, -1, 0 },
		{ "a report is old", 0, 1, 1, 0, 900, 0, { 600 }, { 60 }, -1, 0 },
		{ "it has just begun", 0, 1, 1, 0, 10, 0, { 600 }, { 1 }, -1, 590 },
		{ "somebody wants tasks", 0, 1, 1, 1, 900, 0, { 600 }, { 1 }, -1, 0 },
		{ "it never sleeps", 1, 1, 1, 0, 900, 0, { 600 }, { 1 }, -1, 0 },
		{ "its task never runs", 0, 1, 0, 0, 900, 0, { 0 }, { 0 }, 0, 0 },
		{ "its task never runs, and clients wait", 0, 1, 0, 0, 900, 1, { 0 }, { 0 }, -1, 599 },
		{ "its task starts more slowly than it may be idle", 0, 1, 0, 0, 9, 9, { 0 }, { 0 }, -1, 591, 5 },
		{ "it is called", 0, 0, 0, 0, 900, 1, { 0 }, { 0 }, 1, 0 },
		{ "it was called before it slept", 0, 0, 0, 0, 900, 1000, { 0 }, { 0 }, -1, 0 },
		{ "it is not called", 0, 0, 0, 0, 900, 0, { 0 }, { 0 }, -1, 0 },
	};
	int64_t now = 100000 * S;
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct autoscale_load loads[2] = { 0 };
		struct autoscale_now in = {
			.want = { .min = rows[i].min, .max = 5, .idle = (rows[i].idle ? rows[i].idle : 600) * S },
			.target = rows[i].target,
			.running = rows[i].running,
			.floor = rows[i].floor,
			.loads = loads,
			.now = now
		};
		struct autoscale_choice c;
		for (int k = 0; k < 2; k++)
			if (rows[i].reported[k])
				loads[in.n++] =
					(struct autoscale_load){ now - rows[i].reported[k] * S,
					                         { .tasks = 1,
					                           .quiet_ns = (uint64_t)(rows[i].quiet[k] * S) } };
		bool moves =
			sleep_choose(&in, now - rows[i].since * S, rows[i].called ? now - rows[i].called * S : 0, &c);
		if (moves != (rows[i].want >= 0) || (moves && (int)c.target != rows[i].want) ||
		    (!moves && c.again != (rows[i].again ? now + rows[i].again * S : INT64_MAX)))
			fail_msg("%s: %d, %llu tasks, again in %lld s", rows[i].what, moves,
			         (unsigned long long)c.target, (long long)((c.again - now) / S));
	}
}

static void sleepy(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_AUTOSCALE, "0-5");
}

static void report_quiet(struct world *w, uint64_t quiet_s)
{
	struct wire_loads l = { 0 };
	struct wire_load *x = LIST_ADD(&l.services);
	mesh_id_set(x->service.s, world_service(w, "web")->meta.id);
	x->tasks = 1;
	x->quiet_ns = quiet_s * S;
	STORE_EACH(w->s, STORE_NODE, struct md_node, n)
		(void)autoscaler_report(w->b, n->meta.id, &l, w->now);
	sch_clear(&wire_loads_schema, &l);
}

static void the_leader_wakes_it_in_one_step(void **)
{
	struct world w;
	struct str_list called = { 0 };
	world_open(&w, 1);
	(void)world_add_service(&w, "web", 1, sleepy);
	world_run(&w);
	assert_int_equal(world_running(&w, "web", NULL), 1);
	for (uint64_t s = 0; s < 605; s++, world_run_for(&w, S))
		report_quiet(&w, s);
	assert_int_equal(world_running(&w, "web", NULL), 0);
	assert_string_equal(world_service(&w, "web")->scale->why, "asleep: no client for 10m0s");
	world_run_for(&w, 3600 * S);
	assert_int_equal(world_running(&w, "web", NULL), 0);

	strs_add(&called, world_service(&w, "web")->meta.id);
	strs_add(&called, "unknown");
	size_t commits = w.commits;
	autoscaler_wake(w.b, &called, w.now);
	assert_true(orch_pending(w.b));
	(void)world_step(&w);
	assert_int_equal(w.commits, commits + 1);
	struct store_list tasks = store_tasks_of_service(w.s, called.v[0]);
	size_t placed = 0;
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		placed += t->status.state == MD_TASK_ASSIGNED;
	}
	assert_int_equal(placed, 1);
	strs_clear(&called);
	world_close(&w);
}

/* ---- with the requests of clients ---- */

#define WEB(w) world_service(w, "web")

struct request {
	const char *name;  /* NULL: "web" */
	const char *label; /* mesh.autoscale; NULL: none */
	const char *split;
	const char *auth;
	const char *bind; /* a directory of the host that it writes */
	struct md_restart_policy restart;
	const char *image; /* NULL: "bb:1" */
	uint64_t replicas;
	int failure_action;
};

static struct admission admission_of(struct world *w, struct str_list *said)
{
	return (struct admission){ w->s, store_tx_new(w->s, w->now), said };
}

/* Sends the whole spec, as stack deploy does. */
static void deploy(struct world *w, struct request r)
{
	struct md_service_spec spec = { .name = xstrdup(r.name ? r.name : "web") };
	struct str_list said = { 0 };
	struct mesh_err err = { 0 };
	char id[MESH_ID_LEN + 1];
	spec.task.container = sch_new(&md_container_spec_schema);
	spec.task.container->image = xstrdup(r.image ? r.image : "bb:1");
	str_set(&spec.task.container->pull_auth, r.auth);
	spec.mode.replicated = XNEW(struct md_replicated);
	spec.mode.replicated->replicas = (struct opt_u64){ true, r.replicas };
	spec.update = XNEW(struct md_update_config);
	*spec.update = (struct md_update_config){ .parallelism = 1, .failure_action = r.failure_action };
	spec.task.restart = sch_dup(&md_restart_policy_schema, &r.restart);
	if (r.bind)
		*LIST_ADD(&spec.task.container->mounts) = (struct md_mount){ .type = MD_MOUNT_BIND,
			                                                     .source = xstrdup(r.bind),
			                                                     .target = xstrdup("/data") };
	if (r.label)
		smap_set(&spec.labels, MD_LABEL_AUTOSCALE, r.label);
	if (r.split)
		smap_set(&spec.labels, MD_LABEL_SPLIT, r.split);
	const struct md_service *old = world_service(w, spec.name);
	struct admission a = admission_of(w, &said);
	if (old ? admission_update_service(&a, old, &spec, false, &err)
	        : admission_create_service(&a, &spec, &w->rng, id, &err))
		fail_msg("%s", err.msg);
	assert_int_equal(world_commit(w, a.tx), 0);
	sch_clear(&md_service_spec_schema, &spec);
	strs_clear(&said);
}

/* Reads the spec and sends it back with another number, as service scale does. */
static void scale(struct world *w, const char *name, uint64_t replicas)
{
	struct md_service_spec *spec = sch_dup(&md_service_spec_schema, &world_service(w, name)->spec);
	struct str_list said = { 0 };
	struct admission a = admission_of(w, &said);
	spec->mode.replicated->replicas.v = replicas;
	assert_int_equal(admission_update_service(&a, world_service(w, name), spec, false, NULL), 0);
	assert_int_equal(world_commit(w, a.tx), 0);
	sch_free(&md_service_spec_schema, spec);
	strs_clear(&said);
}

static void call(struct world *w, const char *name)
{
	struct str_list called = { 0 };
	w->now += S;
	strs_add(&called, world_service(w, name)->meta.id);
	autoscaler_wake(w->b, &called, w->now);
	strs_clear(&called);
}

/* All nodes say that the service's tasks have received no packet for so long. */
static void report(struct world *w, const char *name, int64_t quiet_ns)
{
	struct wire_load x = { .tasks = (uint32_t)world_running(w, name, NULL), .quiet_ns = (uint64_t)quiet_ns + 1 };
	struct wire_loads l = { .services = { &x, 1 } };
	mesh_id_set(x.service.s, world_service(w, name)->meta.id);
	STORE_EACH(w->s, STORE_NODE, struct md_node, n) {
		int64_t at = autoscaler_report(w->b, n->meta.id, &l, w->now);
		w->wake = at < w->wake ? at : w->wake;
	}
}

static void be_idle(struct world *w, const char *name)
{
	world_run_for(w, 601 * S);
	report(w, name, 601 * S);
	world_run_for(w, 2 * S);
}

static const struct md_task *newest(const struct world *w)
{
	struct store_list l = store_tasks_of_service(w->s, WEB(w)->meta.id);
	assert_true(l.n > 0);
	return l.v[l.n - 1];
}

static int update_state(const struct world *w)
{
	return WEB(w)->update_status ? WEB(w)->update_status->state : MD_UPDATE_NONE;
}

static int open_world(void **state)
{
	struct world *w = *state = XNEW(struct world);
	world_open(w, 1);
	return 0;
}

static int close_world(void **state)
{
	world_close(*state);
	free(*state);
	return 0;
}

static void deploy_changes_nothing(struct world *w, struct request file)
{
	world_run(w);
	struct md_service *before = sch_dup(&md_service_schema, WEB(w));
	deploy(w, file);
	world_run(w);
	before->meta = WEB(w)->meta;
	assert_true(sch_equal(&md_service_schema, before, WEB(w)));
	sch_free(&md_service_schema, before);
}

static void the_same_file_changes_nothing(void **state)
{
	struct world *w = *state;
	for (uint64_t replicas = 0; replicas < 3; replicas++) {
		struct request file = { .label = "0-5", .replicas = replicas };
		deploy(w, file);
		deploy_changes_nothing(w, file);
		call(w, "web");
		deploy_changes_nothing(w, file);
		be_idle(w, "web");
		assert_true(scale_asleep(WEB(w)));
		deploy_changes_nothing(w, file);
		scale(w, "web", 4);
		deploy_changes_nothing(w, file);
		assert_int_equal(world_running(w, "web", NULL), 4);
		scale(w, "web", 0);
		deploy_changes_nothing(w, file);
		file.auth = "another token";
		deploy(w, file);
		assert_true(scale_asleep(WEB(w)));
		struct store_tx *tx = store_tx_new(w->s, w->now);
		store_tx_delete(tx, STORE_SERVICE, WEB(w)->meta.id);
		assert_int_equal(world_commit(w, tx), 0);
		world_run(w);
		assert_int_equal(store_count(w->s, STORE_TASK), 0);
	}
}

static void only_a_new_number_in_the_file_counts(void **state)
{
	struct world *w = *state;
	struct request file = { .label = "2-9", .replicas = 3 };
	deploy(w, file);
	for (uint64_t target = 2; target < 6; target++) {
		WORLD_EDIT(w, STORE_SERVICE, WEB(w)->meta.id, struct md_service, s,
		           scale_set(s->scale, target, w->now, "load"));
		deploy_changes_nothing(w, file);
	}
	file.replicas = 7;
	deploy(w, file);
	assert_int_equal(WEB(w)->scale->floor, 7);
	deploy_changes_nothing(w, file);
	scale(w, "web", 0);
	deploy(w, file); /* starts a stopped service, as with any other */
	assert_int_equal(md_service_wanted(WEB(w)), 7);
	assert_int_equal(WEB(w)->scale->floor, 0);
}

static void an_update_during_sleep_is_tried(void **state)
{
	struct world *w = *state;
	struct request file = { .label = "0-2", .failure_action = MD_FAILURE_ROLLBACK };
	deploy(w, file); /* without any task, like a service that an earlier release has put to sleep */
	world_run(w);
	for (int round = 0; round < 2; round++) {
		file.image = "bad";
		deploy(w, file);
		world_new_leader(w);
		world_run(w);
		assert_int_equal(update_state(w), MD_UPDATE_UPDATING);
		assert_int_equal(world_running(w, "web", "bad"), 1);
		world_status(w, newest(w)->meta.id, MD_TASK_FAILED, MD_TRAFFIC_NONE);
		world_run_for(w, 10 * S);
		assert_int_equal(update_state(w), MD_UPDATE_ROLLBACK_COMPLETED);
		assert_int_equal(world_running(w, "web", "bb:1"), 1);
		be_idle(w, "web");
		assert_true(scale_asleep(WEB(w)));
	}
	file.image = "good";
	deploy(w, file);
	world_run_for(w, 10 * S);
	assert_int_equal(update_state(w), MD_UPDATE_COMPLETED);
	assert_int_equal(world_running(w, "web", "good"), 1);
	be_idle(w, "web");
	struct str_list said = { 0 };
	struct admission a = admission_of(w, &said);
	assert_int_equal(admission_rollback_service(&a, WEB(w), NULL), 0);
	assert_int_equal(world_commit(w, a.tx), 0);
	world_run_for(w, 10 * S);
	assert_int_equal(update_state(w), MD_UPDATE_ROLLBACK_COMPLETED);
	assert_int_equal(world_running(w, "web", "bb:1"), 1);
}

static void an_update_does_not_end_by_sleep(void **state)
{
	struct world *w = *state;
	struct request file = { .label = "0-2", .replicas = 1, .failure_action = MD_FAILURE_PAUSE };
	deploy(w, file);
	world_run_for(w, 700 * S);
	file.image = "bad";
	report(w, "web", 700 * S);
	deploy(w, file); /* before the leader has acted on the report */
	world_run(w);
	assert_false(scale_asleep(WEB(w)));
	report(w, "web", 700 * S);
	world_run_for(w, 2 * S);
	assert_false(scale_asleep(WEB(w)));
	scale(w, "web", 0);
	world_run_for(w, 3600 * S);
	assert_int_equal(update_state(w), MD_UPDATE_UPDATING);
	call(w, "web");
	world_run(w);
	world_status(w, newest(w)->meta.id, MD_TASK_FAILED, MD_TRAFFIC_NONE);
	world_run_for(w, 10 * S);
	assert_int_equal(update_state(w), MD_UPDATE_PAUSED);
	be_idle(w, "web");
	assert_true(scale_asleep(WEB(w)));
	deploy(w, file); /* resumes it */
	world_run(w);
	assert_int_equal(update_state(w), MD_UPDATE_UPDATING);
	assert_int_equal(world_running(w, "web", "bad"), 1);
}

static void clients_of_a_split_wake_its_services(void **state)
{
	struct world *w = *state;
	deploy(w, (struct request){ .name = "green", .label = "0-2" });
	deploy(w, (struct request){ .name = "old", .label = "0-2" });
	deploy(w, (struct request){ .label = "0-2", .split = "web=0,green=100,old=0" });
	call(w, "web");
	world_run(w);
	assert_int_equal(world_running(w, "green", NULL), 1);
	assert_int_equal(world_running(w, "web", NULL), 0);

	deploy(w, (struct request){ .replicas = 1, .split = "web=99,green=1,old=0" });
	be_idle(w, "green");
	report(w, "web", 100 * S);
	world_run_for(w, 2 * S);
	assert_int_equal(world_running(w, "green", NULL), 0);
	report(w, "web", 0);
	world_run(w);
	assert_int_equal(world_running(w, "green", NULL), 1);
	world_run_for(w, 300 * S);
	report(w, "web", 0);
	world_run_for(w, 400 * S);
	report(w, "green", 700 * S);
	world_run_for(w, 2 * S);
	assert_int_equal(world_running(w, "green", NULL), 1); /* the next client of the split may be its own */
	assert_int_equal(world_running(w, "old", NULL), 0);
}

static size_t tasks_of_web(const struct world *w)
{
	return store_tasks_of_service(w->s, WEB(w)->meta.id).n;
}

static void slots_stay_through_sleep(void **state)
{
	struct world *w = *state;
	deploy(w, (struct request){ .label = "0-3", .replicas = 3 });
	be_idle(w, "web");
	assert_int_equal(world_running(w, "web", NULL), 0);
	assert_int_equal(tasks_of_web(w), 3);
	assert_int_equal(newest(w)->desired_state, MD_TASK_SHUTDOWN);
	for (size_t round = 1; round < 8; round++) {
		if (round % 2)
			world_new_leader(w);
		call(w, "web");
		world_run(w);
		assert_int_equal(world_running(w, "web", NULL), 1);
		assert_int_equal(newest(w)->slot, 1);
		be_idle(w, "web");
		assert_int_equal(tasks_of_web(w), round < 5 ? 3 + round : 7); /* the history has five of a slot */
	}
	scale(w, "web", 3);
	world_run(w);
	assert_int_equal(world_running(w, "web", NULL), 3);
	assert_int_equal(newest(w)->slot, 3);
}

static void a_woken_task_waits_if_it_could_meet_the_last_one(void **state)
{
	static const struct {
		struct request file;
		int desired;
	} rows[] = {
		{ { .name = "one", .label = "0-1" }, MD_TASK_READY },
		{ { .name = "files", .label = "0-3", .bind = "/srv" }, MD_TASK_READY },
		{ { .name = "plain", .label = "0-3" }, MD_TASK_RUNNING },
	};
	struct world *w = *state;
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		const char *name = rows[i].file.name;
		deploy(w, rows[i].file);
		call(w, name);
		world_run(w);
		scale(w, name, 0);
		world_settle(w);
		call(w, name);
		world_settle(w);
		struct store_list l = store_tasks_of_service(w->s, world_service(w, name)->meta.id);
		assert_int_equal(l.n, 2);
		assert_int_equal(((const struct md_task *)l.v[1])->desired_state, rows[i].desired);
		world_run(w);
		assert_int_equal(world_running(w, name, NULL), 1);
	}
}

static void a_wake_is_no_restart(void **state)
{
	struct world *w = *state;
	deploy(w, (struct request){ .label = "0-1", .restart = { MD_RESTART_ANY, .max_attempts = { true, 1 } } });
	for (int round = 0; round < 3; round++) {
		be_idle(w, "web");
		call(w, "web");
		world_run(w);
	}
	for (size_t restarts = 2; restarts-- > 0;) {
		world_status(w, newest(w)->meta.id, MD_TASK_FAILED, MD_TRAFFIC_NONE);
		world_run_for(w, 10 * S);
		assert_int_equal(world_running(w, "web", NULL), restarts);
	}
	be_idle(w, "web");
	assert_true(scale_asleep(WEB(w)));
	call(w, "web");
	world_run(w);
	assert_int_equal(world_running(w, "web", NULL), 1);
}

/* The newest task's node reports the volume that its image declares. */
static void mounts(struct world *w, const char *name)
{
	WORLD_EDIT(w, STORE_TASK, newest(w)->meta.id, struct md_task, t, {
		t->status.container = XNEW(struct md_container_status);
		smap_set(&t->status.anonymous, "/data", name);
	});
	world_run(w);
}

/* The nodes of this world are of an earlier level, and do not say which volumes are written. */
static void the_woken_task_goes_to_its_anonymous_volume(void **state)
{
	struct world *w = *state;
	struct wire_volume listed[] = { { .name = (char *)"abc", .size = 7, .anonymous = true },
		                        { .name = (char *)"other", .anonymous = true } };
	node_id home;
	(void)world_add_node(w, "n1");
	deploy(w, (struct request){ .label = "0-3", .replicas = 1 });
	world_run(w);
	home = newest(w)->node;
	volumes_report(w->b, home.s, &(struct wire_volumes){ .volumes = { listed, 2 } });
	world_run(w);
	mounts(w, "abc");
	assert_int_equal(store_count(w->s, STORE_VOLUME), 1);
	assert_int_equal(md_volume_copy_on(store_by_name(w->s, STORE_VOLUME, "abc"), home.s)->size, 7);
	be_idle(w, "web");
	WORLD_EDIT(w, STORE_NODE, home.s, struct md_node, n, n->status.state = MD_NODE_DOWN);
	call(w, "web");
	world_run_for(w, 60 * S);
	assert_non_null(strstr(newest(w)->status.err, "volume abc"));
	WORLD_EDIT(w, STORE_NODE, home.s, struct md_node, n, n->status.state = MD_NODE_READY);
	world_run(w);
	assert_int_equal(world_running(w, "web", NULL), 1);
	assert_string_equal(newest(w)->node.s, home.s);
}

#define IN_WORLD(test) cmocka_unit_test_setup_teardown(test, open_world, close_world)

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(rules),
		cmocka_unit_test(the_leader_wakes_it_in_one_step),
		IN_WORLD(the_same_file_changes_nothing),
		IN_WORLD(only_a_new_number_in_the_file_counts),
		IN_WORLD(an_update_during_sleep_is_tried),
		IN_WORLD(an_update_does_not_end_by_sleep),
		IN_WORLD(clients_of_a_split_wake_its_services),
		IN_WORLD(slots_stay_through_sleep),
		IN_WORLD(a_woken_task_waits_if_it_could_meet_the_last_one),
		IN_WORLD(a_wake_is_no_restart),
		IN_WORLD(the_woken_task_goes_to_its_anonymous_volume),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
