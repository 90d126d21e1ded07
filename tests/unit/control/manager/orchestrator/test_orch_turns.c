/* SPDX-License-Identifier: GPL-2.0-or-later */
/* In which order, and how fast, the tasks of services with mesh.ready or mesh.stateful are replaced. */
#include "control/manager/admission/admission.h"
#include "control/manager/orchestrator/tasks/apart.h"
#include "control/model/labels/pod.h"
#include "tests/support/turn_world.h"

static void cold(struct md_service_spec *s)
{
	str_set(&s->task.container->image, "bb:cold");
	s->task.force_update++;
}

static void cold_first(struct md_service_spec *s)
{
	image2_first(s);
	cold(s);
}

static void cold_at_once(struct md_service_spec *s)
{
	cold(s);
	s->update->parallelism = 0;
}

static void cold_checked(struct md_service_spec *s)
{
	cold(s);
	checked(s);
}

static void goes_on(struct md_service_spec *s)
{
	s->update->failure_action = MD_FAILURE_CONTINUE;
}

static void unchecked(struct md_service_spec *s)
{
	smap_clear(&s->labels);
	image2(s);
}

static void sick(struct md_service_spec *s)
{
	stateful(s);
	str_set(&s->task.container->image, "bb:sick");
}

static void global_database(struct md_service_spec *s)
{
	s->mode.global = XNEW(struct md_empty);
	database(s);
}

static void in_pod(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_POD, "p");
}

static void member_in_pod(struct md_service_spec *s)
{
	stateful(s);
	in_pod(s);
}

static void checked_in_pod(struct md_service_spec *s)
{
	checked(s);
	in_pod(s);
}

static void on_n0(struct md_service_spec *s)
{
	md_service_spec_defaults(s);
	strs_add(&s->task.placement->constraints, "node.hostname==n0");
}

enum kind { WEB, PRIMARY };

static void begin(struct world *w, enum kind kind, uint64_t replicas, void (*set)(struct md_service_spec *))
{
	open_cluster(w, 1, 3);
	program.elects = kind == PRIMARY;
	world_add_service(w, "s", replicas, set);
	warm_up(w);
}

/* The leader changes meanwhile. */
static void update(struct world *w, void (*set)(struct md_service_spec *))
{
	world_update(w, "s", set);
	for (int i = 0; i < 20; i++) {
		run_s(w, 11);
		world_new_leader(w);
	}
}

static void drain(struct world *w, const char *node)
{
	EDIT_NODE(w, node, n->spec.availability = MD_AVAIL_DRAIN);
}

static void assert_drain_says(const struct world *w, const char *node, const char *part)
{
	CLEAN_STRS struct str_list notes = { 0 };
	CLEAN_BUF struct buf text = { 0 };
	apart_drain_notes(w->s, world_node(w, node), &notes);
	strs_put(&text, &notes, "; ");
	if (!strstr(buf_str(&text), part))
		fail_msg("no '%s' in '%s'", part, buf_str(&text));
}

static void an_update_waits_for_each_web_task(void **)
{
	struct world w;
	begin(&w, WEB, 3, checked);

	update(&w, image2);
	assert_update(&w, "s", MD_UPDATE_COMPLETED, "completed");
	assert_int_equal(program.least_ready, 2);
	world_close(&w);
}

static void start_first_keeps_the_old_task_until_the_new_one_is_ready(void **)
{
	struct world w;
	begin(&w, WEB, 3, checked);

	update(&w, image2_first);
	assert_update(&w, "s", MD_UPDATE_COMPLETED, "completed");
	assert_int_equal(program.least_ready, 3);

	update(&w, cold);
	assert_update(&w, "s", MD_UPDATE_UPDATING, "waits for the new task of s.1 to be ready");
	assert_int_equal(program.least_ready, 3);
	world_close(&w);
}

static void start_first_keeps_a_single_task(void **)
{
	struct world w;
	begin(&w, WEB, 1, checked);

	update(&w, cold_first);
	assert_update(&w, "s", MD_UPDATE_UPDATING, "to be ready");
	assert_int_equal(program.least_ready, 1);
	world_close(&w);
}

static void start_first_replaces_a_primary(void **)
{
	struct world w;
	begin(&w, PRIMARY, 3, checked);

	update(&w, image2_first);
	assert_update(&w, "s", MD_UPDATE_COMPLETED, "completed");
	assert_running(&w, "s", "bb:2", 3);
	assert_int_equal(program.elections, 1);
	world_close(&w);
}

static void a_release_that_is_never_ready_costs_one_replica(void **)
{
	struct world w;
	begin(&w, WEB, 3, checked);

	update(&w, cold);

	update(&w, cold);
	assert_update(&w, "s", MD_UPDATE_UPDATING, "update in progress: waits for tasks to be ready: 2 of 3");

	update(&w, image2);
	assert_update(&w, "s", MD_UPDATE_COMPLETED, "completed");
	assert_int_equal(program.least_ready, 2);
	world_close(&w);
}

static void a_rollback_begins_with_the_unready_task(void **)
{
	struct world w;
	begin(&w, WEB, 3, checked);

	update(&w, cold);
	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "s")->meta.id, struct md_service, s, admission_swap_specs(s));
	run_s(&w, 12);
	assert_update(&w, "s", MD_UPDATE_ROLLBACK_STARTED, "requested rollback: waits for tasks");
	run_s(&w, 30);
	assert_update(&w, "s", MD_UPDATE_ROLLBACK_COMPLETED, "");
	assert_int_equal(program.least_ready, 2);
	world_close(&w);
}

static void no_parallelism_takes_the_last_ready_task(void **)
{
	struct world w;
	begin(&w, WEB, 3, checked);

	update(&w, cold_at_once);
	assert_update(&w, "s", MD_UPDATE_UPDATING, "1 of 3");
	assert_int_equal(program.least_ready, 1);
	world_close(&w);
}

static void watched_long(struct md_service_spec *s)
{
	image2(s);
	s->update->monitor = 2 * WARM_S * NS_PER_SEC;
}

static void an_update_that_begins_while_a_replica_starts_keeps_one_ready(void **)
{
	struct world w;
	begin(&w, WEB, 2, checked);

	world_status(&w, task_of(&w, "s", 0)->meta.id, MD_TASK_FAILED, MD_TRAFFIC_NONE);
	run_s(&w, 1);
	world_update(&w, "s", watched_long);
	run_s(&w, 120);
	assert_update(&w, "s", MD_UPDATE_COMPLETED, "completed");
	assert_int_equal(program.least_ready, 1);
	world_close(&w);
}

static void the_number_follows_scaling(void **)
{
	struct world w;
	begin(&w, WEB, 3, checked);

	update(&w, cold);
	set_scale(&w, "s", 5);
	run_s(&w, 30);
	assert_update(&w, "s", MD_UPDATE_UPDATING, "2 of 5");

	set_scale(&w, "s", 2);
	world_settle(&w);
	assert_running(&w, "s", "bb:1", 2);

	update(&w, image2);
	assert_update(&w, "s", MD_UPDATE_COMPLETED, "completed");
	world_close(&w);
}

static void a_first_check_that_never_passes_leaves_an_old_task(void **)
{
	struct world w;
	begin(&w, WEB, 3, NULL);

	update(&w, cold_checked);
	assert_update(&w, "s", MD_UPDATE_UPDATING, "before the last old one stops");
	assert_int_equal(program.least_ready, 1);

	update(&w, goes_on);
	assert_running(&w, "s", "bb:cold", 3);
	assert_update(&w, "s", MD_UPDATE_UPDATING, "0 of 1");
	world_close(&w);
}

static void an_update_that_goes_on_anyway_keeps_the_last_replica(void **)
{
	void (*const releases[])(struct md_service_spec *) = { cold, cold_first };

	for (size_t i = 0; i < ARRAY_SIZE(releases); i++) {
		struct world w;
		begin(&w, WEB, 3, checked);
		update(&w, goes_on);

		update(&w, releases[i]);
		assert_running(&w, "s", "bb:1", 1);
		assert_int_equal(program.least_ready, 1);

		update(&w, image2);
		assert_update(&w, "s", MD_UPDATE_COMPLETED, "completed");
		world_close(&w);
	}
}

static void the_label_comes_and_goes(void **)
{
	struct world w;
	begin(&w, WEB, 3, NULL);

	update(&w, checked);
	assert_update(&w, "s", MD_UPDATE_COMPLETED, "completed");

	update(&w, cold);

	update(&w, unchecked);
	assert_update(&w, "s", MD_UPDATE_COMPLETED, "completed");
	assert_int_equal(program.least_ready, 2);
	world_close(&w);
}

static void a_database_gets_both_labels(void **)
{
	struct world w;
	begin(&w, PRIMARY, 3, NULL);

	update(&w, database);
	assert_update(&w, "s", MD_UPDATE_COMPLETED, "completed");
	assert_int_equal(program.least_up, 2);
	world_close(&w);
}

static void the_primary_goes_last(void **)
{
	struct world w;
	begin(&w, PRIMARY, 3, database);

	update(&w, image2);
	assert_update(&w, "s", MD_UPDATE_COMPLETED, "completed");
	assert_int_equal(program.least_up, 2);
	assert_int_equal(program.elections, 1);
	world_close(&w);
}

static void a_global_service_takes_turns(void **)
{
	struct world w;
	begin(&w, PRIMARY, 0, global_database);

	update(&w, image2);
	assert_update(&w, "s", MD_UPDATE_COMPLETED, "completed");
	assert_int_equal(program.least_up, 2);
	assert_int_equal(program.elections, 1);

	drain(&w, "n0");
	drain(&w, "n1");
	world_settle(&w);
	assert_running(&w, "s", "bb:2", 2);
	run_s(&w, 10);
	assert_running(&w, "s", "bb:2", 1);
	world_close(&w);
}

static void two_drains_take_turns(void **)
{
	struct world w;
	begin(&w, PRIMARY, 3, database);
	assert_null(apart_crowd(w.s, world_service(&w, "s")).node);
	assert_drain_says(&w, "n0", "would get most of the members, 2 of 3");

	drain(&w, "n0");
	drain(&w, "n1");
	world_settle(&w);
	assert_int_equal(count_tasks(&w, task_ready), 1);
	run_s(&w, 60);
	assert_int_equal(program.least_up, 2);
	assert_drain_says(&w, "n2", "n2 has most of the members, 3 of 3");
	world_close(&w);
}

static void a_lost_successor_does_not_stop_a_member_on_a_drained_node(void **)
{
	struct world w;
	open_cluster(&w, 1, 3);
	world_add_service(&w, "s", 3, stateful);
	warm_up(&w);
	world_update(&w, "s", image2);
	world_settle(&w);

	/* The first successor is on a node of its own, and another member fails for good. */
	world_add_node(&w, "n3");
	program.sick_slot = newest(&w, "s")->slot % 3 + 1;
	WORLD_EDIT(&w, STORE_TASK, newest(&w, "s")->meta.id, struct md_task, t,
	           mesh_id_set(t->node.s, world_node(&w, "n3")->meta.id));
	task_id sick = { 0 };
	STORE_EACH(w.s, STORE_TASK, struct md_task, t)
		if (t->slot == program.sick_slot)
			mesh_id_set(sick.s, t->meta.id);
	world_status(&w, sick.s, MD_TASK_FAILED, MD_TRAFFIC_NONE);

	drain(&w, "n0");
	drain(&w, "n1");
	drain(&w, "n2");
	EDIT_NODE(&w, "n3", n->status.state = MD_NODE_DOWN);
	run_s(&w, 10);
	assert_int_equal(program.least_up, 2);
	world_close(&w);
}

static void no_healthy_member_stops_while_another_is_down(void **)
{
	struct world w;
	open_cluster(&w, 1, 3);
	program.sick_slot = 3;
	world_add_service(&w, "s", 3, stateful);
	warm_up(&w);
	assert_drain_says(&w, "n0", "waits for member s.3");
	drain(&w, "n0");

	update(&w, image2);
	assert_update(&w, "s", MD_UPDATE_UPDATING, "waits for member s.3 to be healthy");
	assert_running(&w, "s", "bb:1", 2);

	program.sick_slot = 0;
	run_s(&w, 60);
	assert_update(&w, "s", MD_UPDATE_COMPLETED, "completed");
	assert_int_equal(program.least_up, 2);
	world_close(&w);
}

static void an_update_repairs_members_that_are_healthy_only_together(void **)
{
	struct world w;
	begin(&w, WEB, 3, sick);
	assert_int_equal(count_tasks(&w, task_started), 3);
	program.needs_quorum = true;

	update(&w, image2);
	assert_update(&w, "s", MD_UPDATE_COMPLETED, "completed");
	world_close(&w);
}

static void services_of_one_member_stay_apart_and_take_turns(void **)
{
	struct world w;
	static const char *const names[] = { "a", "b", "c" };
	open_cluster(&w, 1, 3);
	world_add_service(&w, "load", 4, on_n0);
	warm_up(&w);

	for (size_t i = 0; i < 3; i++)
		world_add_service(&w, names[i], 1, database);
	warm_up(&w);
	assert_int_equal(on_node(&w, "n0"), 5);
	set_scale(&w, "load", 0);
	program.elects = true;
	warm_up(&w);

	for (size_t i = 0; i < 3; i++)
		world_update(&w, names[i], image2);
	run_s(&w, 60);
	for (size_t i = 0; i < 3; i++)
		assert_update(&w, names[i], MD_UPDATE_COMPLETED, "");
	assert_null(apart_crowd(w.s, world_service(&w, "a")).node);
	assert_int_equal(program.least_up, 2);
	assert_int_equal(program.elections, 1);
	world_close(&w);
}

static void a_pod_waits_with_its_member(void **)
{
	struct world w;
	begin(&w, WEB, 3, member_in_pod);
	world_add_service(&w, "side", 3, in_pod);
	warm_up(&w);

	drain(&w, "n0");
	drain(&w, "n1");
	run_s(&w, 3);
	assert_running(&w, "side", NULL, 2);
	run_s(&w, 60);
	assert_int_equal(on_node(&w, "n2"), 6);
	world_close(&w);
}

static void a_pod_that_leaves_serves_until_its_successor_is_ready(void **)
{
	struct world w;
	begin(&w, WEB, 1, checked_in_pod);
	world_add_service(&w, "side", 1, in_pod);
	warm_up(&w);

	EDIT_NODE(&w, "n0", n->description.leaving = true);
	run_s(&w, WARM_S);
	assert_int_equal(on_node(&w, "n0"), 2);
	run_s(&w, WARM_S);
	assert_int_equal(on_node(&w, "n0"), 0);
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_update_waits_for_each_web_task),
		cmocka_unit_test(start_first_keeps_the_old_task_until_the_new_one_is_ready),
		cmocka_unit_test(start_first_keeps_a_single_task),
		cmocka_unit_test(start_first_replaces_a_primary),
		cmocka_unit_test(a_release_that_is_never_ready_costs_one_replica),
		cmocka_unit_test(a_rollback_begins_with_the_unready_task),
		cmocka_unit_test(no_parallelism_takes_the_last_ready_task),
		cmocka_unit_test(an_update_that_begins_while_a_replica_starts_keeps_one_ready),
		cmocka_unit_test(the_number_follows_scaling),
		cmocka_unit_test(a_first_check_that_never_passes_leaves_an_old_task),
		cmocka_unit_test(an_update_that_goes_on_anyway_keeps_the_last_replica),
		cmocka_unit_test(the_label_comes_and_goes),
		cmocka_unit_test(a_database_gets_both_labels),
		cmocka_unit_test(the_primary_goes_last),
		cmocka_unit_test(a_global_service_takes_turns),
		cmocka_unit_test(two_drains_take_turns),
		cmocka_unit_test(a_lost_successor_does_not_stop_a_member_on_a_drained_node),
		cmocka_unit_test(no_healthy_member_stops_while_another_is_down),
		cmocka_unit_test(an_update_repairs_members_that_are_healthy_only_together),
		cmocka_unit_test(services_of_one_member_stay_apart_and_take_turns),
		cmocka_unit_test(a_pod_waits_with_its_member),
		cmocka_unit_test(a_pod_that_leaves_serves_until_its_successor_is_ready),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
