/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The tasks of a machine that shuts down. */
#include "control/manager/orchestrator/placement/home.h"
#include "control/model/labels/pod.h"
#include "control/model/nodes/replace.h"
#include "tests/support/orch_services.h"

#define EDIT_NODE(w, name, change) WORLD_EDIT(w, STORE_NODE, world_node(w, name)->meta.id, struct md_node, n, change)

static void comes_back(struct world *w, const char *node)
{
	EDIT_NODE(w, node, (n->description.leaving = false, n->status.state = MD_NODE_READY));
	world_run(w);
}

static void shut_down(struct world *w, const char *node)
{
	WORLD_EDIT(w, STORE_NODE, world_node(w, node)->meta.id, struct md_node, n, n->description.leaving = true);
	world_settle(w);
}

/* Services a and, unless it is NULL, b run on n0. Then n1 joins and n0 shuts down. */
static void begin(struct world *w, void (*a)(struct md_service_spec *), void (*b)(struct md_service_spec *))
{
	world_open(w, 1);
	world_add_service(w, "a", 1, a);
	if (b)
		world_add_service(w, "b", 1, b);
	world_run(w);
	world_add_node(w, "n1");
	shut_down(w, "n0");
}

static bool old_stays(const struct world *w, const char *service)
{
	return task_of(w, service, 0)->desired_state == MD_TASK_RUNNING;
}

static void successor_is(struct world *w, const char *service, int state, int traffic)
{
	world_status(w, task_of(w, service, 1)->meta.id, state, traffic);
	world_settle(w);
}

static void the_successor_serves_first(void **)
{
	struct world w;
	begin(&w, publish, NULL);
	assert_int_equal(task_of(&w, "a", 1)->desired_state, MD_TASK_RUNNING);
	successor_is(&w, "a", MD_TASK_RUNNING, MD_TRAFFIC_STARTING);
	world_new_leader(&w);
	world_settle(&w);
	assert_true(old_stays(&w, "a"));
	successor_is(&w, "a", MD_TASK_RUNNING, MD_TRAFFIC_SERVING);
	assert_false(old_stays(&w, "a"));
	world_close(&w);
}

static void mounts(struct md_service_spec *s, int type, const char *source, bool read_only)
{
	*LIST_ADD(&s->task.container->mounts) = (struct md_mount){
		.type = type, .source = xstrdup(source), .target = xstrdup("/data"), .read_only = read_only
	};
}

static void writes_volume(struct md_service_spec *s)
{
	publish(s);
	mounts(s, MD_MOUNT_VOLUME, "rows", false);
}

static void writes_folder(struct md_service_spec *s)
{
	publish(s);
	mounts(s, MD_MOUNT_BIND, "/mnt/nfs", false);
}

static void reads_folder(struct md_service_spec *s)
{
	publish(s);
	mounts(s, MD_MOUNT_BIND, "/mnt/nfs", true);
}

static void pinned_and_starts_first(struct md_service_spec *s)
{
	image2_first(s);
	s->task.placement = s->task.placement ? s->task.placement : sch_new(&md_placement_schema);
	strs_add(&s->task.placement->constraints, "node.hostname==n0");
}

static void job(struct md_service_spec *s)
{
	s->mode.replicated_job = XNEW(struct md_replicated_job);
}

static void who_stays(void **)
{
	static const struct {
		void (*set)(struct md_service_spec *);
		bool stays;
	} table[] = {
		{ publish, true },
		{ NULL, false },
		{ reads_folder, true },
		{ writes_volume, false },
		{ writes_folder, false },
		{ job, true },
		{ pinned_and_starts_first, false },
	};
	for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
		struct world w;
		begin(&w, table[i].set, NULL);
		if (old_stays(&w, "a") != table[i].stays)
			fail_msg("row %zu", i);
		world_close(&w);
	}
}

static void a_failed_successor_ends_the_wait(void **)
{
	struct world w;
	begin(&w, publish, NULL);
	successor_is(&w, "a", MD_TASK_REJECTED, MD_TRAFFIC_NONE);
	assert_false(old_stays(&w, "a"));
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "a", NULL, 1);
	world_close(&w);
}

static void first_image(struct md_service_spec *s)
{
	str_set(&s->task.container->image, "first");
	md_service_spec_defaults(s);
	s->update->order = MD_ORDER_START_FIRST;
}

static void the_failed_task_of_an_update_that_was_taken_back_is_no_successor(void **)
{
	struct world w;
	world_open(&w, 1);
	world_add_service(&w, "a", 1, first_image);
	world_run(&w);
	world_update(&w, "a", image2_first);
	world_settle(&w);
	successor_is(&w, "a", MD_TASK_FAILED, MD_TRAFFIC_NONE);
	world_update(&w, "a", first_image);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_true(old_stays(&w, "a"));
	world_add_node(&w, "n1");
	shut_down(&w, "n0");
	assert_true(old_stays(&w, "a") && !task_of(&w, "a", 0)->stays);
	assert_string_equal(newest(&w, "a")->home.s, world_node(&w, "n0")->meta.id);
	world_close(&w);
}

static void so_does_the_shutdown_of_the_last_node(void **)
{
	struct world w;
	begin(&w, publish, NULL);
	shut_down(&w, "n1");
	assert_false(old_stays(&w, "a"));
	world_close(&w);
}

static void in_pod(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_POD, "p");
}

static void in_pod_after_a(struct md_service_spec *s)
{
	in_pod(s);
	publish(s);
	smap_set(&s->labels, MD_LABEL_POD_AFTER, "a");
}

static void in_pod_and_writes(struct md_service_spec *s)
{
	in_pod(s);
	writes_folder(s);
}

static void a_pod_leaves_together(void **)
{
	struct world w;
	begin(&w, in_pod, in_pod_after_a);
	assert_int_equal(task_of(&w, "b", 1)->desired_state, MD_TASK_READY);
	successor_is(&w, "a", MD_TASK_RUNNING, MD_TRAFFIC_SERVING);
	assert_int_equal(task_of(&w, "b", 1)->desired_state, MD_TASK_RUNNING);
	assert_true(old_stays(&w, "a") && old_stays(&w, "b"));
	successor_is(&w, "b", MD_TASK_RUNNING, MD_TRAFFIC_SERVING);
	assert_false(old_stays(&w, "a") || old_stays(&w, "b"));
	world_close(&w);

	begin(&w, in_pod, in_pod_and_writes);
	assert_false(old_stays(&w, "a") || old_stays(&w, "b"));
	world_close(&w);
}

/* ---- tasks that stay ---- */

static void never_twice(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_REPLACE_AFTER, "never");
}

static void global(struct md_service_spec *s)
{
	s->mode.global = XNEW(struct md_empty);
}

static void what_cannot_move_stops_last_and_starts_in_place(void **)
{
	static void (*const table[])(struct md_service_spec *) = { never_twice, pinned_and_starts_first, global };
	for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
		struct world w;
		begin(&w, NULL, table[i]);
		successor_is(&w, "a", MD_TASK_RUNNING, MD_TRAFFIC_SERVING);
		world_new_leader(&w);
		world_settle(&w);
		assert_true(!old_stays(&w, "a") && old_stays(&w, "b"));
		world_status(&w, task_of(&w, "a", 0)->meta.id, MD_TASK_SHUTDOWN, MD_TRAFFIC_NONE);
		world_settle(&w);
		assert_false(old_stays(&w, "b"));

		world_run(&w);
		EDIT_NODE(&w, "n0", n->status.state = MD_NODE_DOWN);
		world_run_for(&w, 3600 * NS_PER_SEC);
		assert_running(&w, "b", NULL, (size_t)(table[i] == global));
		comes_back(&w, "n0");
		assert_int_equal(on_node(&w, "n0"), 1);
		world_close(&w);
	}
}

static void a_drain_ends_the_wait_for_a_machine(void **)
{
	struct world w;
	begin(&w, never_twice, NULL);
	world_run(&w);
	assert_int_equal(newest(&w, "a")->status.cause, CAUSE_AWAITS_NODE);
	EDIT_NODE(&w, "n0", n->spec.availability = MD_AVAIL_DRAIN);
	world_run(&w);
	assert_int_equal(on_node(&w, "n1"), 1);
	world_close(&w);
}

/* ---- all machines go ---- */

static void all_go(struct world *w, bool one_by_one)
{
	static const char *const names[] = { "n0", "n1", "n2" };
	three_nodes(w);
	world_add_service(w, "web", 6, publish);
	world_run(w);
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		shut_down(w, names[i]);
		if (one_by_one)
			world_run(w);
	}
	world_run(w);
	assert_running(w, "web", NULL, 0);
	w->now += 3600 * NS_PER_SEC;
	world_new_leader(w);
}

static void slots_keep_their_nodes(void **)
{
	for (int one_by_one = 0; one_by_one < 2; one_by_one++) {
		struct world w;
		all_go(&w, one_by_one);
		comes_back(&w, "n1");
		world_run_for(&w, HOME_PATIENCE - NS_PER_SEC);
		assert_int_equal(on_node(&w, "n1"), 2);
		comes_back(&w, "n2");
		world_run_for(&w, HOME_PATIENCE - NS_PER_SEC);
		comes_back(&w, "n0");
		assert_true(on_node(&w, "n0") == 2 && on_node(&w, "n1") == 2 && on_node(&w, "n2") == 2);
		world_close(&w);
	}
}

static void the_tasks_of_a_late_machine_start_elsewhere_and_return(void **)
{
	struct world w;
	all_go(&w, false);
	comes_back(&w, "n0");
	world_run_for(&w, HOME_PATIENCE + NS_PER_SEC);
	assert_running(&w, "web", NULL, 6);
	comes_back(&w, "n1");
	comes_back(&w, "n2");
	assert_true(on_node(&w, "n0") == 2 && on_node(&w, "n1") == 2 && on_node(&w, "n2") == 2);
	world_close(&w);
}

static void after_the_reboot_of_one_machine_nothing_moves_again(void **)
{
	struct world w;
	begin(&w, publish, NULL);
	world_run(&w);
	comes_back(&w, "n0");
	world_run_for(&w, 3600 * NS_PER_SEC);
	assert_int_equal(on_node(&w, "n1"), 1);
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_successor_serves_first),
		cmocka_unit_test(who_stays),
		cmocka_unit_test(a_failed_successor_ends_the_wait),
		cmocka_unit_test(the_failed_task_of_an_update_that_was_taken_back_is_no_successor),
		cmocka_unit_test(so_does_the_shutdown_of_the_last_node),
		cmocka_unit_test(a_pod_leaves_together),
		cmocka_unit_test(what_cannot_move_stops_last_and_starts_in_place),
		cmocka_unit_test(a_drain_ends_the_wait_for_a_machine),
		cmocka_unit_test(slots_keep_their_nodes),
		cmocka_unit_test(the_tasks_of_a_late_machine_start_elsewhere_and_return),
		cmocka_unit_test(after_the_reboot_of_one_machine_nothing_moves_again),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
