/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The orchestrator: updates of services, and the way back. */
#include "control/manager/admission/admission.h"
#include "control/manager/orchestrator/placement/room.h"
#include "control/model/objects/network.h"
#include "tests/support/orch_services.h"

static void by_two(struct md_service_spec *s)
{
	md_service_spec_defaults(s);
	s->update->parallelism = 2;
	s->update->delay = 3 * NS_PER_SEC;
}

static void rolling_update(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "web", 5, by_two);
	world_run(&w);
	world_update(&w, "web", image2);
	world_settle(&w);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_UPDATING);
	assert_string_equal(world_service(&w, "web")->update_status->message, "update in progress");
	/* Two tasks get a successor at once, and run until that is prepared. */
	assert_int_equal(store_count(w.s, STORE_TASK), 7);
	assert_running(&w, "web", "bb:1", 5);
	world_run(&w);
	assert_running(&w, "web", "bb:1", 3);
	assert_running(&w, "web", "bb:2", 2);
	world_run_for(&w, 4 * NS_PER_SEC); /* the first two must outlast the monitor period */
	assert_running(&w, "web", "bb:2", 2);
	world_run_for(&w, 2 * NS_PER_SEC);
	assert_running(&w, "web", "bb:2", 4);
	world_run_for(&w, 3 * NS_PER_SEC);
	assert_running(&w, "web", "bb:2", 5);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_UPDATING);
	world_run_for(&w, 6 * NS_PER_SEC);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_COMPLETED);
	assert_string_equal(world_service(&w, "web")->update_status->message, "update completed");
	/* An update without changes and scaling leave the tasks alone. */
	size_t before = store_count(w.s, STORE_TASK);
	set_scale(&w, "web", 6);
	world_run(&w);
	assert_int_equal(store_count(w.s, STORE_TASK), before + 1);
	world_close(&w);
}

static void start_first_waits_for_traffic(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "web", 2, start_first);
	world_run(&w);
	world_update(&w, "web", image2);
	world_settle(&w);
	assert_int_equal(store_count(w.s, STORE_TASK), 3);
	const struct md_task *t = task_of(&w, "web", 2);
	char id[MESH_ID_LEN + 1];
	mesh_id_set(id, t->meta.id);
	world_status(&w, id, MD_TASK_RUNNING, MD_TRAFFIC_STARTING);
	world_settle(&w);
	assert_running(&w, "web", "bb:1", 2); /* the new task runs, but takes no traffic yet */
	world_status(&w, id, MD_TASK_RUNNING, MD_TRAFFIC_SERVING);
	world_settle(&w);
	assert_running(&w, "web", "bb:1", 1);
	world_run_for(&w, 20 * NS_PER_SEC);
	assert_running(&w, "web", "bb:2", 2);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_COMPLETED);
	world_close(&w);
}

static void failure_pauses(void **)
{
	struct world w;
	char want[128];
	three_nodes(&w);
	world_add_service(&w, "web", 3, NULL);
	world_run_for(&w, NS_PER_SEC);
	world_update(&w, "web", image2);
	world_run(&w);
	const struct md_task *t = newest(&w, "web");
	assert_string_equal(t->spec.container->image, "bb:2");
	snprintf(want, sizeof(want), "update paused due to failure or early termination of task %s", t->meta.id);
	world_status(&w, t->meta.id, MD_TASK_FAILED, 0);
	world_run_for(&w, 30 * NS_PER_SEC);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_PAUSED);
	assert_string_equal(world_service(&w, "web")->update_status->message, want);
	assert_running(&w, "web", "bb:1", 2);
	/* Another update replaces the paused one. */
	world_update(&w, "web", image3);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_COMPLETED);
	assert_running(&w, "web", "bb:3", 3);
	world_close(&w);
}

static void rolls_back(struct md_service_spec *s)
{
	md_service_spec_defaults(s);
	s->update->failure_action = MD_FAILURE_ROLLBACK;
	s->rollback->parallelism = 0;
}

static void failure_rolls_back(void **)
{
	struct world w;
	char want[128];
	three_nodes(&w);
	world_add_service(&w, "web", 3, rolls_back);
	world_run_for(&w, NS_PER_SEC);
	world_update(&w, "web", image2);
	world_run(&w);
	const struct md_task *t = newest(&w, "web");
	snprintf(want, sizeof(want), "update rolled back due to failure or early termination of task %s", t->meta.id);
	world_status(&w, t->meta.id, MD_TASK_FAILED, 0);
	world_settle(&w);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_ROLLBACK_STARTED);
	assert_string_equal(world_service(&w, "web")->update_status->message, want);
	assert_string_equal(world_service(&w, "web")->spec.task.container->image, "bb:1");
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_ROLLBACK_COMPLETED);
	assert_string_equal(world_service(&w, "web")->update_status->message, "rollback completed");
	assert_running(&w, "web", "bb:1", 3);
	world_close(&w);
}

static void manual_rollback(void **)
{
	struct world w;
	struct mesh_err err = { 0 };
	three_nodes(&w);
	world_add_service(&w, "web", 3, NULL);
	world_run_for(&w, NS_PER_SEC);
	struct admission a = { .store = w.s };
	assert_int_equal(admission_rollback_service(&a, world_service(&w, "web"), &err), MESH_E_IN_USE);
	world_update(&w, "web", image2);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "web", "bb:2", 3);
	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "web")->meta.id, struct md_service, s, admission_swap_specs(s));
	world_run(&w);
	assert_string_equal(world_service(&w, "web")->update_status->message,
	                    "manually requested rollback: waits for the first new task to stay up for 5s");
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_ROLLBACK_COMPLETED);
	assert_running(&w, "web", "bb:1", 3);
	world_close(&w);
}

static void new_leader_finishes_the_update(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "web", 4, NULL);
	world_run_for(&w, NS_PER_SEC);
	world_update(&w, "web", image2);
	for (int i = 0; i < 6; i++) {
		world_settle(&w);
		world_new_leader(&w);
		world_obey(&w);
	}
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_COMPLETED);
	assert_running(&w, "web", "bb:2", 4);
	world_close(&w);
}

static void another_version_of_the_same_spec_replaces_nothing(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "web", 3, NULL);
	world_run_for(&w, NS_PER_SEC);
	uint64_t version = world_service(&w, "web")->spec_version.index + 100;
	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "web")->meta.id, struct md_service, s,
	           s->spec_version.index = version);
	world_run_for(&w, 20 * NS_PER_SEC);
	assert_int_equal(store_count(w.s, STORE_TASK), 3);
	for (size_t i = 0; i < 3; i++) /* clients compare the tasks' versions */
		assert_int_equal(task_of(&w, "web", i)->spec_version.index, version);
	/* Changed registry credentials do not replace tasks; they count for the next pull. */
	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "web")->meta.id, struct md_service, s, {
		str_set(&s->spec.task.container->pull_auth, "another");
		s->spec_version.index++;
	});
	world_run_for(&w, 20 * NS_PER_SEC);
	assert_int_equal(store_count(w.s, STORE_TASK), 3);
	/* A new constraint replaces only tasks whose node does not satisfy it. */
	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "web")->meta.id, struct md_service, s, {
		strs_add(&s->spec.task.placement->constraints, "node.platform.os==linux");
		s->spec_version.index++;
	});
	world_run_for(&w, 20 * NS_PER_SEC);
	assert_int_equal(store_count(w.s, STORE_TASK), 3);
	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "web")->meta.id, struct md_service, s, {
		strs_add(&s->spec.task.placement->constraints, "node.hostname!=n1");
		s->spec_version.index++;
	});
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "web", NULL, 3);
	assert_int_equal(on_node(&w, "n1"), 0);
	world_close(&w);
}

static void stop_first_waits_for_the_old_one(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "web", 1, NULL);
	world_run_for(&w, NS_PER_SEC);
	char old[MESH_ID_LEN + 1];
	mesh_id_set(old, newest(&w, "web")->meta.id);
	world_update(&w, "web", image2);
	world_settle(&w);
	const struct md_task *t = newest(&w, "web");
	assert_int_equal(t->desired_state, MD_TASK_READY);
	world_status(&w, t->meta.id, MD_TASK_READY, 0);
	world_settle(&w);
	/* The old task drains. Its successor is ready and waits. */
	w.now += 30 * NS_PER_SEC;
	world_settle(&w);
	assert_int_equal(newest(&w, "web")->desired_state, MD_TASK_READY);
	world_status(&w, old, MD_TASK_SHUTDOWN, 0);
	world_settle(&w);
	assert_int_equal(newest(&w, "web")->desired_state, MD_TASK_RUNNING);
	/* A task that never stops must not block an update for ever. */
	world_run_for(&w, 20 * NS_PER_SEC);
	mesh_id_set(old, newest(&w, "web")->meta.id);
	world_update(&w, "web", image3);
	world_settle(&w);
	/* The time for that counts from the order to stop, however long the pull took. */
	w.now += 100 * NS_PER_SEC;
	world_status(&w, newest(&w, "web")->meta.id, MD_TASK_READY, 0);
	world_settle(&w);
	assert_int_equal(newest(&w, "web")->desired_state, MD_TASK_READY);
	w.now += 100 * NS_PER_SEC;
	world_settle(&w);
	assert_int_equal(newest(&w, "web")->desired_state, MD_TASK_RUNNING);
	world_close(&w);
}

/* ---- successors that fail or find no room ---- */

/* Runs for a time in which nodes reject every task with the image bb:2. */
static void run_rejecting(struct world *w, int seconds)
{
	for (int64_t end = w->now + seconds * NS_PER_SEC; w->now < end; w->now += NS_PER_SEC / 10) {
		world_settle(w);
		for (size_t i = 0; i < store_count(w->s, STORE_TASK); i++) {
			const struct md_task *t = store_all(w->s, STORE_TASK).v[i];
			if (t->status.state == MD_TASK_ASSIGNED && streq(t->spec.container->image, "bb:2"))
				world_status(w, t->meta.id, MD_TASK_REJECTED, 0);
		}
	}
}

static void three_run(struct world *w, void (*set)(struct md_service_spec *))
{
	three_nodes(w);
	world_add_service(w, "web", 3, set);
	world_run_for(w, NS_PER_SEC);
}

static void a_missing_image_costs_no_task(void **)
{
	void (*const kinds[])(struct md_service_spec *) = { NULL, start_first, rolls_back };
	const int ends[] = { MD_UPDATE_PAUSED, MD_UPDATE_PAUSED, MD_UPDATE_ROLLBACK_COMPLETED };
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
		struct world w;
		three_run(&w, kinds[i]);
		world_update(&w, "web", image2);
		run_rejecting(&w, 30);
		assert_int_equal(update_state(&w, "web"), ends[i]);
		assert_running(&w, "web", "bb:1", 3);
		assert_int_equal(store_count(w.s, STORE_TASK), 4);
		world_close(&w);
	}
}

static void goes_on(struct md_service_spec *s)
{
	md_service_spec_defaults(s);
	s->update->failure_action = MD_FAILURE_CONTINUE;
}

static void an_image_that_comes_late_replaces_one_task_at_a_time(void **)
{
	struct world w;
	three_run(&w, goes_on);
	world_update(&w, "web", image2);
	run_rejecting(&w, 30);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_UPDATING);
	assert_running(&w, "web", "bb:1", 3);
	for (int i = 0; i < 300; i++, w.now += NS_PER_SEC / 10) {
		world_settle(&w);
		assert_in_range(world_running(&w, "web", NULL), 2, 3);
		if (i >= 100 || i % 50 == 49) /* at first the nodes report together */
			world_obey(&w);
	}
	assert_running(&w, "web", "bb:2", 3);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_COMPLETED);
	world_close(&w);
}

static void goes_on_without_restarts(struct md_service_spec *s)
{
	goes_on(s);
	s->task.restart->condition = MD_RESTART_NONE;
}

static void an_update_that_cannot_complete_is_paused_and_can_be_resumed(void **)
{
	struct world w;
	three_run(&w, goes_on_without_restarts);
	world_update(&w, "web", image2);
	run_rejecting(&w, 30);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_PAUSED);
	assert_running(&w, "web", "bb:1", 3);
	assert_int_equal(store_count(w.s, STORE_TASK), 6);
	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "web")->meta.id, struct md_service, s, {
		free(s->update_status->message);
		free(TAKE(s->update_status));
	});
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_COMPLETED);
	assert_running(&w, "web", "bb:2", 3);
	world_close(&w);
}

static void a_pause_withdraws_successors_that_still_pull(void **)
{
	struct world w;
	three_run(&w, by_two);
	world_update(&w, "web", image2);
	world_settle(&w);
	world_status(&w, task_of(&w, "web", 3)->meta.id, MD_TASK_REJECTED, 0);
	world_run_for(&w, 30 * NS_PER_SEC);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_PAUSED);
	assert_running(&w, "web", "bb:1", 3);
	assert_int_equal(task_of(&w, "web", 4)->status.state, MD_TASK_SHUTDOWN);
	world_close(&w);
}

static void host_port(struct md_service_spec *s)
{
	s->endpoint = sch_new(&md_endpoint_spec_schema);
	*LIST_ADD(&s->endpoint->ports) = (struct md_port){ .target = 80, .published = 80, .mode = MD_PUBLISH_HOST };
}

static void global_host_port(struct md_service_spec *s)
{
	host_port(s);
	s->mode.global = XNEW(struct md_empty);
}

static void most_memory(struct md_service_spec *s)
{
	md_service_spec_defaults(s);
	s->task.resources->reservations->memory_bytes = 6LL << 30;
	s->update->parallelism = 0;
}

static void one_a_node(struct md_service_spec *s)
{
	md_service_spec_defaults(s);
	s->task.placement->max_replicas = 1;
	s->update->parallelism = 2;
}

static void a_successor_takes_the_room_of_its_predecessor(void **)
{
	void (*const kinds[])(struct md_service_spec *) = { host_port, global_host_port, most_memory, one_a_node };
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
		struct world w;
		three_run(&w, kinds[i]);
		world_update(&w, "web", image2);
		world_settle(&w);
		const struct md_task *t = task_of(&w, "web", 3);
		assert_int_equal(t->status.state, MD_TASK_ASSIGNED);
		assert_running(&w, "web", "bb:1", 3);
		for (size_t k = 0; k < 3 && t->slot; k++)
			assert_int_equal(ID_EQ(task_of(&w, "web", k)->node, t->node),
			                 task_of(&w, "web", k)->slot == t->slot);
		world_run_for(&w, 60 * NS_PER_SEC);
		assert_running(&w, "web", "bb:2", 3);
		assert_int_equal(update_state(&w, "web"), MD_UPDATE_COMPLETED);
		world_close(&w);
	}
}

static void all_at_once(struct md_service_spec *s)
{
	md_service_spec_defaults(s);
	s->update->parallelism = 0;
}

static void successors_are_spread_as_if_the_old_tasks_were_gone(void **)
{
	struct world w;
	world_open(&w, 1);
	world_add_service(&w, "web", 3, all_at_once);
	world_run_for(&w, NS_PER_SEC);
	world_add_node(&w, "n1");
	world_add_node(&w, "n2");
	world_update(&w, "web", image2);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_int_equal(on_node(&w, "n0"), 1);
	assert_int_equal(on_node(&w, "n1"), 1);
	world_close(&w);
}

static void nowhere(struct md_service_spec *s)
{
	strs_add(&s->task.placement->constraints, "node.hostname==n7");
}

static void a_successor_without_a_node_costs_no_task(void **)
{
	struct world w;
	three_run(&w, NULL);
	world_update(&w, "web", nowhere);
	world_run_for(&w, 600 * NS_PER_SEC);
	assert_running(&w, "web", "bb:1", 3);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_UPDATING);
	assert_non_null(strstr(newest(&w, "web")->status.err, "no suitable node"));
	world_close(&w);
}

static void add_gpu(struct md_resources *r)
{
	struct md_discrete_resource *d = LIST_ADD(&r->generic)->discrete = XNEW(struct md_discrete_resource);
	*d = (struct md_discrete_resource){ xstrdup("gpu"), 1 };
}

static void a_gpu(struct md_service_spec *s)
{
	md_service_spec_defaults(s);
	add_gpu(s->task.resources->reservations);
}

static void (*const crowded[])(struct md_service_spec *) = { host_port, most_memory, one_a_node, a_gpu,
	                                                     global_host_port };

/* Each of three nodes has room for one task. */
static void crowd(struct world *w, size_t kind, uint64_t replicas)
{
	static const char *const nodes[] = { "n0", "n1", "n2" };
	three_nodes(w);
	for (size_t i = 0; i < ARRAY_SIZE(nodes); i++)
		WORLD_EDIT(w, STORE_NODE, world_node(w, nodes[i])->meta.id, struct md_node, n,
		           add_gpu(&n->description.resources));
	world_add_service(w, "web", replicas, crowded[kind]);
	world_run_for(w, NS_PER_SEC);
}

/* Lets the monitor period pass for the present leader. Each new one watches a task again, but not for ever. */
static bool outlasts_monitor(struct world *w, unsigned *times)
{
	if (!world_running(w, "web", "bb:1") || ++*times > 10)
		return false;
	w->now += 6 * NS_PER_SEC;
	world_settle(w);
	return true;
}

/* Runs the update to its end, and returns how few tasks were up at a time. No node may run two. */
static size_t fewest_up(struct world *w, bool new_leaders)
{
	size_t fewest = SIZE_MAX;
	unsigned waited = 0;
	do {
		CLEAN_MAP struct map nodes = { 0 };
		size_t up = 0;
		if (new_leaders)
			world_new_leader(w);
		world_settle(w);
		STORE_EACH(w->s, STORE_TASK, struct md_task, t) {
			up += t->status.state == MD_TASK_RUNNING && md_task_wanted(t);
			if (t->status.state == MD_TASK_RUNNING)
				assert_null(map_put(&nodes, t->node.s, w));
		}
		fewest = up < fewest ? up : fewest;
	} while (world_obey(w) || outlasts_monitor(w, &waited));
	world_run_for(w, 10 * NS_PER_SEC);
	assert_int_equal(update_state(w, "web"), MD_UPDATE_COMPLETED);
	return fewest;
}

static void start_first_without_room_stops_one_task_at_a_time(void **)
{
	for (size_t i = 0; i < 2 * ARRAY_SIZE(crowded); i++) {
		struct world w;
		crowd(&w, i / 2, 3);
		world_update(&w, "web", image2_first);
		assert_int_equal(fewest_up(&w, i % 2), 2);
		assert_running(&w, "web", "bb:2", 3);
		assert_non_null(strstr(newest(&w, "web")->no_room, "no suitable node"));
		world_close(&w);
	}
}

static void start_first_waits_for_the_room_that_its_update_frees(void **)
{
	for (size_t i = 0; crowded[i] != global_host_port; i++) {
		struct world w;
		crowd(&w, i, 2);
		world_update(&w, "web", image2_first);
		assert_int_equal(fewest_up(&w, false), 2);
		assert_running(&w, "web", "bb:2", 2);
		world_close(&w);
	}
}

static void a_replica_too_many_holds_up_no_update(void **)
{
	for (size_t i = 0; crowded[i / 2] != global_host_port; i++) {
		struct world w;
		crowd(&w, i / 2, 6);
		world_update(&w, "web", i % 2 ? image2_first : image2);
		world_run_for(&w, 30 * NS_PER_SEC);
		assert_running(&w, "web", "bb:2", 3);
		assert_int_equal(update_state(&w, "web"), MD_UPDATE_UPDATING);
		world_close(&w);
	}
}

static void services_take_turns_in_the_spare_room(void **)
{
	struct world w;
	crowd(&w, 1, 1);
	world_add_service(&w, "api", 1, crowded[1]);
	world_run_for(&w, NS_PER_SEC);
	world_update(&w, "web", image2_first);
	world_update(&w, "api", image2_first);
	assert_int_equal(fewest_up(&w, false), 2);
	assert_running(&w, "api", "bb:2", 1);
	world_close(&w);
}

static void start_first_stops_no_task_in_vain(void **)
{
	for (int fits = 0; fits < 2; fits++) {
		struct world w;
		crowd(&w, 0, 3);
		world_update(&w, "web", image2_first);
		if (!fits)
			world_update(&w, "web", nowhere);
		run_rejecting(&w, 30);
		assert_int_equal(update_state(&w, "web"), fits ? MD_UPDATE_PAUSED : MD_UPDATE_UPDATING);
		assert_running(&w, "web", "bb:1", 3);
		world_close(&w);
	}
}

static void on_small(struct md_service_spec *s)
{
	LIST_ADD(&s->task.networks)->target = xstrdup("small");
}

static void update_on_a_full_network(void (*set)(struct md_service_spec *))
{
	struct world w;
	char id[MESH_ID_LEN + 1];
	size_t used, total;
	three_nodes(&w);
	mesh_id_make(&w.rng, id);
	struct store_tx *tx = store_tx_new(w.s, w.now);
	struct md_network *n = store_tx_create(tx, STORE_NETWORK, id);
	n->spec.name = xstrdup("small");
	n->spec.ipam = sch_new(&md_ipam_options_schema);
	LIST_ADD(&n->spec.ipam->configs)->subnet = xstrdup("10.9.0.0/29");
	assert_int_equal(world_commit(&w, tx), 0);
	world_add_service(&w, "web", 4, on_small);
	world_run_for(&w, NS_PER_SEC);
	assert_true(orch_network_usage(w.b, id, &used, &total));
	assert_int_equal(used, total);
	world_update(&w, "web", set);
	world_run_for(&w, 120 * NS_PER_SEC);
	assert_running(&w, "web", "bb:2", 4);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_COMPLETED);
	world_close(&w);
}

static void on_a_full_network_the_old_task_gives_its_address_up(void **)
{
	update_on_a_full_network(image2);
	update_on_a_full_network(image2_first);
}

static void on_every_node(struct md_service_spec *s)
{
	s->mode.global = XNEW(struct md_empty);
}

static void not_completed_while_all_nodes_are_away(void **)
{
	struct world w;
	world_open(&w, 1);
	world_add_service(&w, "web", 0, on_every_node);
	world_run(&w);
	world_update(&w, "web", image2);
	world_settle(&w);
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n0")->meta.id, struct md_node, n,
	           n->spec.availability = MD_AVAIL_DRAIN);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_UPDATING);
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n0")->meta.id, struct md_node, n,
	           n->spec.availability = MD_AVAIL_ACTIVE);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "web", "bb:2", 1);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_COMPLETED);
	world_close(&w);
}

/* The slot that has paused the update is between two of its tasks when the update is resumed. */
static void a_resumed_update_counts_a_slot_that_crashes(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "web", 2, NULL);
	world_run(&w);
	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "web")->meta.id, struct md_service, s,
	           s->spec.update->delay = 60 * NS_PER_SEC);
	world_run_for(&w, NS_PER_SEC);
	world_update(&w, "web", image2);
	world_run(&w);
	world_status(&w, newest(&w, "web")->meta.id, MD_TASK_FAILED, 0);
	world_run_for(&w, 10 * NS_PER_SEC);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_PAUSED);
	world_status(&w, newest(&w, "web")->meta.id, MD_TASK_FAILED, 0);
	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "web")->meta.id, struct md_service, s,
	           s->update_status->state = MD_UPDATE_NONE);
	world_run(&w);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_UPDATING);
	struct store_list l = store_tasks_of_service(w.s, world_service(&w, "web")->meta.id);
	size_t wanted = 0;
	for (size_t i = 0; i < l.n; i++)
		wanted += md_task_wanted(l.v[i]);
	assert_int_equal(wanted, 2); /* the healthy slot has no successor */
	assert_running(&w, "web", "bb:1", 1);
	world_close(&w);
}

/* Runs for a time in which every task with the image bb:2 crashes when it has run for 3 s. */
static void run_crashing(struct world *w, int seconds)
{
	for (int i = 0; i < 2 * seconds; i++) {
		world_run_for(w, NS_PER_SEC / 2);
		for (size_t k = 0; k < store_count(w->s, STORE_TASK); k++) {
			const struct md_task *t = store_all(w->s, STORE_TASK).v[k];
			if (t->status.state == MD_TASK_RUNNING && streq(t->spec.container->image, "bb:2") &&
			    w->now - t->status.timestamp >= 3 * NS_PER_SEC)
				world_status(w, t->meta.id, MD_TASK_FAILED, 0);
		}
	}
}

static void slowly(struct md_service_spec *s)
{
	md_service_spec_defaults(s);
	s->update->delay = s->update->monitor = 15 * NS_PER_SEC;
}

static void slowly_without_restarts(struct md_service_spec *s)
{
	slowly(s);
	s->task.restart->condition = MD_RESTART_NONE;
}

static void resume_with_delay(struct world *w, int seconds)
{
	WORLD_EDIT(w, STORE_SERVICE, world_service(w, "web")->meta.id, struct md_service, s, {
		s->spec.update->delay = seconds * NS_PER_SEC;
		free(s->update_status->message);
		free(TAKE(s->update_status));
	});
}

static void retry_crashing_release(void (*set)(struct md_service_spec *), int delay_seconds)
{
	struct world w;
	three_run(&w, set);
	world_update(&w, "web", image2);
	/* The attempts find the broken slot in each phase of its restarts. */
	for (int seconds = 20; seconds < 30; seconds++) {
		run_crashing(&w, seconds);
		assert_running(&w, "web", "bb:1", 2);
		assert_int_equal(update_state(&w, "web"), MD_UPDATE_PAUSED);
		resume_with_delay(&w, delay_seconds);
	}
	world_run_for(&w, 90 * NS_PER_SEC); /* the cause of the crashes is gone */
	assert_running(&w, "web", "bb:2", 3);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_COMPLETED);
	world_close(&w);
}

static void a_retried_release_costs_no_further_replica(void **)
{
	retry_crashing_release(slowly, 15);
	retry_crashing_release(slowly, 0);
	retry_crashing_release(slowly_without_restarts, 15);
}

static void a_resumed_update_does_not_wait_for_a_task_that_has_stayed_up(void **)
{
	struct world w;
	three_run(&w, slowly);
	world_update(&w, "web", image2);
	run_crashing(&w, 5);
	world_run_for(&w, 30 * NS_PER_SEC);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_PAUSED);
	resume_with_delay(&w, 15);
	world_run_for(&w, NS_PER_SEC);
	assert_running(&w, "web", "bb:2", 2);
	world_close(&w);
}

static void no_replicas(struct md_service_spec *s)
{
	s->mode.replicated->replicas.v = 0;
}

static void a_rollback_waits_for_the_replicas_that_it_adds(void **)
{
	struct world w;
	three_run(&w, NULL);
	world_update(&w, "web", no_replicas);
	world_run_for(&w, NS_PER_SEC);
	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "web")->meta.id, struct md_service, s, admission_swap_specs(s));
	world_settle(&w);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_ROLLBACK_STARTED);
	world_run_for(&w, 10 * NS_PER_SEC);
	assert_running(&w, "web", "bb:1", 3);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_ROLLBACK_COMPLETED);
	world_close(&w);
}

/* The node comes back in the step in which the successor in the other slot is prepared. */
static void the_empty_slot_of_a_node_that_is_back_goes_first(void **)
{
	struct world w;
	world_open(&w, 1);
	world_add_node(&w, "n1");
	world_add_service(&w, "web", 0, on_every_node);
	world_run(&w);
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n0")->meta.id, struct md_node, n,
	           n->spec.availability = MD_AVAIL_DRAIN);
	world_run_for(&w, NS_PER_SEC);
	world_update(&w, "web", image2);
	world_settle(&w);
	world_status(&w, newest(&w, "web")->meta.id, MD_TASK_READY, 0);
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n0")->meta.id, struct md_node, n,
	           n->spec.availability = MD_AVAIL_ACTIVE);
	world_settle(&w);
	assert_running(&w, "web", "bb:1", 1);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "web", "bb:2", 2);
	world_close(&w);
}

static void long_delay(struct md_service_spec *s)
{
	md_service_spec_defaults(s);
	s->update->delay = 30 * NS_PER_SEC;
}

static void a_crash_after_the_monitor_period_frees_no_slot(void **)
{
	struct world w;
	three_run(&w, long_delay);
	world_update(&w, "web", image2);
	world_run_for(&w, 10 * NS_PER_SEC);
	world_status(&w, newest(&w, "web")->meta.id, MD_TASK_FAILED, 0);
	world_run_for(&w, NS_PER_SEC);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_UPDATING);
	assert_running(&w, "web", "bb:1", 2);
	world_run_for(&w, 120 * NS_PER_SEC);
	assert_running(&w, "web", "bb:2", 3);
	world_close(&w);
}

static void a_slot_whose_new_task_loses_its_node_goes_first(void **)
{
	struct world w;
	three_run(&w, long_delay);
	world_update(&w, "web", image2);
	world_settle(&w);
	world_status(&w, newest(&w, "web")->meta.id, MD_TASK_READY, 0);
	world_settle(&w);
	size_t before = store_count(w.s, STORE_TASK);
	WORLD_EDIT(&w, STORE_NODE, newest(&w, "web")->node.s, struct md_node, n, n->spec.availability = MD_AVAIL_DRAIN);
	world_settle(&w);
	assert_int_equal(store_count(w.s, STORE_TASK), before + 1);
	world_run_for(&w, 120 * NS_PER_SEC);
	assert_running(&w, "web", "bb:2", 3);
	world_close(&w);
}

static void the_failed_task_is_stored(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "web", 3, NULL);
	world_run_for(&w, NS_PER_SEC);
	world_update(&w, "web", image2);
	world_run(&w);

	CLEAN_FREE char *failed = xstrdup(newest(&w, "web")->meta.id);
	world_status(&w, failed, MD_TASK_FAILED, 0);
	world_run_for(&w, 30 * NS_PER_SEC);
	assert_string_equal(world_service(&w, "web")->update_status->failed_task.s, failed);

	world_update(&w, "web", image3);
	world_run(&w);
	assert_true(ID_EMPTY(world_service(&w, "web")->update_status->failed_task));
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(not_completed_while_all_nodes_are_away),
		cmocka_unit_test(the_failed_task_is_stored),
		cmocka_unit_test(a_resumed_update_counts_a_slot_that_crashes),
		cmocka_unit_test(a_retried_release_costs_no_further_replica),
		cmocka_unit_test(a_resumed_update_does_not_wait_for_a_task_that_has_stayed_up),
		cmocka_unit_test(a_rollback_waits_for_the_replicas_that_it_adds),
		cmocka_unit_test(the_empty_slot_of_a_node_that_is_back_goes_first),
		cmocka_unit_test(a_crash_after_the_monitor_period_frees_no_slot),
		cmocka_unit_test(a_slot_whose_new_task_loses_its_node_goes_first),
		cmocka_unit_test(rolling_update),
		cmocka_unit_test(start_first_waits_for_traffic),
		cmocka_unit_test(start_first_without_room_stops_one_task_at_a_time),
		cmocka_unit_test(start_first_waits_for_the_room_that_its_update_frees),
		cmocka_unit_test(a_replica_too_many_holds_up_no_update),
		cmocka_unit_test(services_take_turns_in_the_spare_room),
		cmocka_unit_test(start_first_stops_no_task_in_vain),
		cmocka_unit_test(failure_pauses),
		cmocka_unit_test(failure_rolls_back),
		cmocka_unit_test(manual_rollback),
		cmocka_unit_test(new_leader_finishes_the_update),
		cmocka_unit_test(another_version_of_the_same_spec_replaces_nothing),
		cmocka_unit_test(stop_first_waits_for_the_old_one),
		cmocka_unit_test(a_missing_image_costs_no_task),
		cmocka_unit_test(an_image_that_comes_late_replaces_one_task_at_a_time),
		cmocka_unit_test(an_update_that_cannot_complete_is_paused_and_can_be_resumed),
		cmocka_unit_test(a_pause_withdraws_successors_that_still_pull),
		cmocka_unit_test(a_successor_takes_the_room_of_its_predecessor),
		cmocka_unit_test(successors_are_spread_as_if_the_old_tasks_were_gone),
		cmocka_unit_test(a_successor_without_a_node_costs_no_task),
		cmocka_unit_test(on_a_full_network_the_old_task_gives_its_address_up),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
