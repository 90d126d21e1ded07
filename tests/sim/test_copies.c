/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which copy of a volume counts, under commands, lost disks and nodes, standbys and restores of the swarm. At every step
 * (tests/support/move_world.h): no write is deleted unless the user has named its copy, a task finds all writes before
 * it, and a program never runs twice on one copy. A failover gives up writes only of a machine that most nodes did not reach,
 * and none that is older than its limit.
 */
#include "tests/sim/volume_copies/status.h"
#include "tests/sim/volume_copies/walk.h"

/* ---- disks ---- */

static void a_task_waits_for_a_missing_disk(void **)
{
	struct moves x;
	with_database(&x);
	move(&x, "data", 1);
	boot(&x, 1, false);
	run_s(&x, 10);
	assert_that(&x, waits(&x, "db", "waits for volume data, which is missing from the disk of n1"));
	assert_true(doctor_says(&x, "volume data is missing"));
	assert_string_equal(told_about(&x, 0, "data"), "kept");
	assert_refused(&x, "data", 2, "missing");
	boot(&x, 1, true);
	run_s(&x, 10);
	assert_that(&x, runs_on(&x, "db", 1) == 1);
	/* The user gives it up, and the disk comes back after all. */
	boot(&x, 1, false);
	run_s(&x, 10);
	assert_int_equal(choose(&x, "data", -1), 0);
	run_s(&x, 10);
	boot(&x, 1, true);
	run_s(&x, 10);
	assert_that(&x, runs_on(&x, "db", 1) > 1 && x.nodes[1].disk[0].stamp.role != COPY_CURRENT);
	moves_close(&x);
}

static void an_earlier_state_of_the_disk_is_not_used(void **)
{
	struct moves x;
	with_database(&x);
	boot(&x, 0, true);
	x.nodes[0].disk[0].has--;
	x.nodes[0].disk[0].stamp.generation--;
	x.nodes[0].slow = true;
	run_s(&x, 10);
	assert_that(&x, x.refusals);
	x.nodes[0].slow = false;
	run_s(&x, 20);
	assert_that(&x, waits(&x, "db", "the copy in use is gone, and n0 has an old one"));
	assert_int_equal(choose(&x, "data", 0), 0);
	run_s(&x, 20);
	assert_that(&x, runs_on(&x, "db", 1) == 0);
	moves_close(&x);
}

static void files_that_no_report_has_seen_count(void **)
{
	struct moves x;
	moves_open(&x, 1);
	for (int k = 1; k < NODES; k++)
		make_copy(&x, &x.nodes[k], 0, EMPTY);
	moves_spread(&x);
	x.nodes[3].disk[0].has = FOREIGN;
	add_service(&x, "db", 1, .volumes = { "data" });
	run_s(&x, 2);
	assert_that(&x, runs_on(&x, "db", 1) == 3);
	/* A move that meets such files leaves them as they are, also after it was cancelled. */
	x.nodes[2].disk[0].has = FOREIGN;
	assert_int_equal(request(&x, "data", 2, NULL), 0);
	run_s(&x, 10);
	assert_int_equal(request(&x, "data", -1, NULL), 0);
	run_s(&x, 1);
	prune_old(&x, 0);
	assert_that(&x, x.nodes[2].disk[0].has == FOREIGN && runs_on(&x, "db", 1) == 3);
	moves_close(&x);
}

static void the_disks_correct_a_restored_swarm(void **)
{
	CLEAN_BUF struct buf saved = { 0 };
	struct moves x;
	with_database(&x);
	back_up(&x, &saved);
	set_state(&x, 0, MD_NODE_DOWN);
	run_s(&x, 1);
	assert_int_equal(choose(&x, "data", -1), 0);
	run_s(&x, 1);
	move(&x, "data", 3);
	/* n0 has never heard that its copy is old. */
	for (int k = 0; k < NODES; k++)
		set_state(&x, k, k ? MD_NODE_DOWN : MD_NODE_READY);
	boot(&x, 0, true);
	restore(&x, &saved);
	run_s(&x, 20);
	assert_that(&x, waits(&x, "db", "the swarm was restored, and n1"));
	for (int k = 0; k < NODES; k++)
		set_state(&x, k, MD_NODE_READY);
	run_s(&x, 20);
	assert_that(&x, runs_on(&x, "db", 1) == 3 && x.nodes[0].disk[0].stamp.role == COPY_DIVERGED);
	moves_close(&x);
}

static void a_restored_swarm_does_not_wait_for_its_lost_managers(void **)
{
	CLEAN_BUF struct buf saved = { 0 };
	struct moves x;
	with_database(&x);
	EDIT_NODE(&x, 3, n->manager = XNEW(struct md_manager_status));
	back_up(&x, &saved);
	move(&x, "data", 1);
	set_state(&x, 3, MD_NODE_DOWN);
	restore(&x, &saved);
	run_s(&x, 20);
	assert_that(&x, runs_on(&x, "db", 1) == 1);
	moves_close(&x);
}

static void a_restored_swarm_waits_for_a_volume_that_nobody_reports(void **)
{
	CLEAN_BUF struct buf saved = { 0 };
	struct moves x;
	with_database(&x);
	back_up(&x, &saved);
	move(&x, "data", 3);
	run_s(&x, 1);
	prune_old(&x, 0);
	/* The backup is to know nothing of n3, so that is not waited for. */
	set_state(&x, 3, MD_NODE_DOWN);
	restore(&x, &saved);
	EDIT_NODE(&x, 3, n->volumes_known = true);
	run_s(&x, 20);
	assert_that(&x, waits(&x, "db", "got the volume after the swarm's backup join again"));
	set_state(&x, 3, MD_NODE_READY);
	run_s(&x, 20);
	assert_that(&x, runs_on(&x, "db", 1) == 3 && stored(&x, 0)->copies.n == 1);
	moves_close(&x);
}

static void only_a_command_ends_a_binding(void **)
{
	struct image without_volumes = { 0 };
	struct moves x;
	with_database(&x);
	set_scale(&x.w, "db", 0);
	run_s(&x, 1);
	replace_copy(&x, &x.nodes[0], 0, (struct copy){ 0 }, true);
	run_s(&x, 1);
	set_scale(&x.w, "db", 1);
	run_s(&x, 5);
	int k = runs_on(&x, "db", 1);
	assert_that(&x, k >= 0);

	set_back(&x, k, &without_volumes);
	run_s(&x, 20);
	assert_that(&x, waits(&x, "db", "is missing from the disk"));
	assert_int_equal(choose(&x, "data", -1), 0);
	run_s(&x, 10);
	assert_that(&x, runs_on(&x, "db", 1) >= 0);
	moves_close(&x);
}

/* ---- users ---- */

static void services_that_share_volumes_meet_in_any_order(void **)
{
	static const char *const names[] = { "saver", "shipper", "db" };
	static const struct shape shapes[] = {
		{ .volumes = { "data" }, .stack = "shop" },
		{ .volumes = { "logs" }, .stack = "shop" },
		{ .volumes = { "data", "logs" }, .constraint = "node.hostname==n2", .stack = "shop" }
	};
	for (int run = 0; run < 9; run++) {
		struct moves x;
		int pause = run / 3 * (run / 3) * 2;
		moves_open(&x, 1);
		moves_spread(&x);
		for (int i = run; i < run + 3; i++) {
			shape = shapes[i % 3];
			(void)world_add_service(&x.w, names[i % 3], 1, with_shape);
			for (int k = 0; k < pause; k++)
				tick(&x);
		}
		run_s(&x, 10);
		assert_that(&x, runs_on(&x, "db", 1) == 2 && runs_on(&x, "saver", 1) == 2 &&
		                        runs_on(&x, "shipper", 1) == 2);
		assert_that(&x, pause || !last_move(&x));
		moves_close(&x);
	}
}

static void a_renamed_service_waits_for_its_former_task(void **)
{
	struct moves x;
	moves_open(&x, 1);
	x.stop_ticks = 50;
	add_service(&x, "db", 1, .volumes = { "data" });
	moves_spread(&x);
	remove_service(&x, "db");
	add_service(&x, "db2", 1, .volumes = { "data" });
	run_s(&x, 6);
	assert_that(&x, runs_on(&x, "db2", 1) == 0);
	moves_close(&x);
}

static void put_plan(void *text, const struct move_group *g, int64_t bytes, const struct md_node *to, const char *why)
{
	buf_printf(text, "%s %lld: %s\n", g->volumes.v[0], (long long)bytes, to ? md_node_name(to) : why);
}

static void a_drain_does_what_its_plan_says(void **)
{
	CLEAN_BUF struct buf plan = { 0 };
	struct moves x;
	with_database(&x);
	add_service(&x, "pinned", 1, .volumes = { "logs" }, .constraint = "node.hostname==n1");
	move(&x, "data", 1);
	for (int k = 0; k < NODES; k++)
		EDIT_NODE(&x, k, n->description.disk_free = 1000);
	drain_plan(x.w.s, world_node(&x.w, "n1"), x.w.now, put_plan, &plan);
	assert_true(starts_with(buf_str(&plan),
	                        "data 1000000000: n0\nlogs 1000000000: node n0 does not meet the constraints"));
	size_t starts = x.starts;
	EDIT_NODE(&x, 1, n->spec.availability = MD_AVAIL_DRAIN);
	run_s(&x, 10);
	assert_that(&x, runs_on(&x, "db", 1) == 0 && runs_on(&x, "pinned", 1) == 1 && x.starts == starts + 1);
	moves_close(&x);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_task_waits_for_a_missing_disk),
		cmocka_unit_test(an_earlier_state_of_the_disk_is_not_used),
		cmocka_unit_test(files_that_no_report_has_seen_count),
		cmocka_unit_test(the_disks_correct_a_restored_swarm),
		cmocka_unit_test(a_restored_swarm_does_not_wait_for_its_lost_managers),
		cmocka_unit_test(a_restored_swarm_waits_for_a_volume_that_nobody_reports),
		cmocka_unit_test(only_a_command_ends_a_binding),
		cmocka_unit_test(services_that_share_volumes_meet_in_any_order),
		cmocka_unit_test(a_renamed_service_waits_for_its_former_task),
		cmocka_unit_test(a_drain_does_what_its_plan_says),
		cmocka_unit_test(a_standby_takes_over_and_the_lost_copy_is_kept),
		cmocka_unit_test(only_a_copy_that_another_has_gone_on_from_is_deleted_unasked),
		cmocka_unit_test(a_failover_by_hand_is_led_to_its_second_volume),
		cmocka_unit_test(no_prune_takes_the_standby_of_a_node_that_was_removed),
		cmocka_unit_test(a_frozen_task_goes_on_if_nothing_has_taken_its_place),
		cmocka_unit_test(a_volume_says_whether_it_can_fail_over),
		cmocka_unit_test(a_deploy_warns_before_the_volume_exists),
		cmocka_unit_test(a_restore_ends_a_freeze_unless_a_worker_may_have_taken_over),
		cmocka_unit_test(only_a_machine_that_is_gone_is_replaced),
		cmocka_unit_test(nothing_fails_over_without_a_fence),
		cmocka_unit_test(a_stale_standby_does_not_take_over),
		cmocka_unit_test(the_next_pass_counts_after_a_clock_was_far_ahead),
		cmocka_unit_test(a_clock_that_is_set_back_a_little_makes_no_standby_younger),
		cmocka_unit_test(a_standby_of_unknown_age_does_not_take_over),
		cmocka_unit_test(the_lost_copy_goes_on_if_no_task_has_run_on_the_standby),
		cmocka_unit_test(each_service_takes_over_by_itself),
		cmocka_unit_test(a_task_that_no_report_has_seen_keeps_the_standby),
		cmocka_unit_test(passes_go_on_while_a_move_waits),
		cmocka_unit_test(no_write_is_given_up_for_a_reboot_or_without_a_task),
		cmocka_unit_test(a_standby_follows_moves_and_waits_for_the_user),
		cmocka_unit_test(a_disk_that_was_set_back_overwrites_no_standby),
		cmocka_unit_test_teardown(random_walks, name_the_seed),
		cmocka_unit_test_teardown(walks_that_found_faults, name_the_seed),
	};
	if (getenv("MESH_SIM_SEED"))
		cmocka_set_test_filter("random_walks");
	return cmocka_run_group_tests_name("copies", tests, NULL, NULL);
}
