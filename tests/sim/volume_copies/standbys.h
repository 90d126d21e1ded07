/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: tests of when a standby takes over, and of what is kept then. */
#pragma once

#include "tests/sim/volume_copies/actions.h"

static int with_standby(struct moves *x, const char *failover)
{
	moves_open(x, 1);
	add_service(x, "db", 1, .volumes = { "data", "logs" }, .failover = failover, .pod = "shop");
	add_service(x, "proxy", 1, .pod = "shop", .constraint = "node.hostname!=n1");
	run_s(x, 1);
	assert_true(doctor_says(x, "has no whole standby yet: node n3 takes no tasks"));
	moves_spread(x);
	assert_that(x, standby_on(x, 0) > 1 && standby_on(x, 0) == standby_on(x, 1));
	return standby_on(x, 0);
}

static void a_standby_takes_over_and_the_lost_copy_is_kept(void **)
{
	struct moves x;
	int standby = with_standby(&x, "auto");
	cut_off(&x, 0, 1);
	run_s(&x, 5);
	assert_that(&x, writes(&x, &x.nodes[0], 0));
	run_s(&x, 2);
	assert_that(&x, !writes(&x, &x.nodes[0], 0) && waits(&x, "db", "have not found the machine of n0 silent"));
	run_s(&x, 9);
	assert_that(&x, runs_on(&x, "db", 1) == standby && runs_on(&x, "proxy", 1) == standby);

	/* The link is back long before the daemon. */
	x.nodes[0].side = 0;
	run_s(&x, 5);
	bring_back(&x, 0);
	run_s(&x, 5);
	prune(&x, 0);
	assert_that(&x, x.nodes[0].disk[0].stamp.role == COPY_DIVERGED && standby_on(&x, 0) == 5 - standby);
	assert_true(doctor_says(&x, "its copy of volume data is diverged"));
	assert_refused(&x, "data", 0, "with other data");
	moves_close(&x);
}

static void only_a_copy_that_another_has_gone_on_from_is_deleted_unasked(void **)
{
	struct moves x;
	with_database(&x);
	move(&x, "data", 3);
	move(&x, "data", 1);
	move(&x, "data", 2);
	set_state(&x, 2, MD_NODE_DOWN);
	run_s(&x, 2);
	assert_false(give_back(&x, 3));
	set_state(&x, 2, MD_NODE_READY);
	run_s(&x, 5);
	assert_true(give_back(&x, 3));
	/* The user goes back, and n2 has writes of its own. */
	set_scale(&x.w, "db", 0);
	run_s(&x, 5);
	assert_int_equal(choose(&x, "data", 1), 0);
	run_s(&x, 5);
	remove_service(&x, "db");
	prune_old_copies(&x, 0, PRUNE_REDUNDANT);
	prune(&x, 2);
	assert_that(&x, !give_back(&x, 2) && x.nodes[2].disk[0].has);
	moves_close(&x);
}

static void a_failover_by_hand_is_led_to_its_second_volume(void **)
{
	for (int first = 0; first < 2; first++) {
		struct moves x;
		int standby = with_standby(&x, "manual");
		CLEAN_FREE char *advice = xasprintf("meshctl volume use %s n%d", volume_names[!first], standby);
		lose_machine(&x, 0);
		run_s(&x, 20);
		assert_int_equal(choose(&x, volume_names[first], standby), 0);
		run_s(&x, 5);
		assert_that(&x, waits(&x, "db", advice) && !waits(&x, "db", "volume move"));
		moves_close(&x);
	}
}

static void no_prune_takes_the_standby_of_a_node_that_was_removed(void **)
{
	struct moves x;
	int standby = with_standby(&x, "manual");
	lose_machine(&x, 0);
	remove_service(&x, "db");
	remove_service(&x, "proxy");
	run_s(&x, 5);
	struct store_tx *tx = store_tx_new(x.w.s, x.w.now);
	store_tx_delete(tx, STORE_NODE, x.nodes[0].id);
	assert_int_equal(world_commit(&x.w, tx), 0);
	run_s(&x, 5);
	prune(&x, standby);
	assert_that(&x, x.nodes[standby].disk[0].has > EMPTY);
	moves_close(&x);
}

static void a_frozen_task_goes_on_if_nothing_has_taken_its_place(void **)
{
	struct moves x;
	with_standby(&x, "auto");
	size_t starts = x.starts;
	x.nodes[0].side = 1;
	run_s(&x, 8);
	assert_that(&x, !writes(&x, &x.nodes[0], 0));
	bring_back(&x, 0);
	run_s(&x, 1);
	assert_that(&x, writes(&x, &x.nodes[0], 0) && x.starts == starts && !doctor_says(&x, "cannot take over"));
	moves_close(&x);
}

/* After the fault, the database waits for this reason, and then goes on with all its writes. */
static void assert_no_failover(struct moves *x, const char *reason)
{
	run_s(x, 40);
	assert_that(x, waits(x, "db", reason) && waits(x, "db", "meshctl volume use data n"));
	x->error = NULL;
	for (int k = 0; k < NODES; k++) {
		if (!x->nodes[k].disk[0].has)
			boot(x, k, true);
		bring_back(x, k);
	}
	run_s(x, 10);
	assert_that(x, runs_on(x, "db", 1) == 0 && !x->failovers);
	moves_close(x);
}

static void only_a_machine_that_is_gone_is_replaced(void **)
{
	struct moves x;
	with_standby(&x, "auto");
	set_state(&x, 0, MD_NODE_DOWN);
	run_s(&x, 20);
	assert_that(&x, writes(&x, &x.nodes[0], 0));
	assert_no_failover(&x, "most nodes have not found the machine of n0 silent");

	/* The leader and the standby are cut off from the others, or from half of the nodes. */
	for (int others = 0; others < 2; others++) {
		int standby = with_standby(&x, "auto");
		for (int k = 0; k < NODES; k++)
			if (k != standby && k != (others ? 1 : -1))
				cut_off(&x, k, 1);
		run_s(&x, 20);
		assert_that(&x, writes(&x, &x.nodes[0], 0));
		assert_no_failover(&x, "most nodes have not found the machine of n0 silent");
	}

	with_standby(&x, "auto");
	boot(&x, 0, false);
	assert_no_failover(&x, "Its standby does not take over: n0 is not gone");
}

static void nothing_fails_over_without_a_fence(void **)
{
	struct moves x;
	int standby = with_standby(&x, "auto");
	lose_machine(&x, 1);
	lose_machine(&x, 5 - standby);
	run_s(&x, 2);
	assert_true(doctor_says(&x, "it cannot take over by itself: it takes two other nodes"));
	cut_off(&x, 0, 1);
	run_s(&x, 10);
	assert_that(&x, writes(&x, &x.nodes[0], 0));
	assert_no_failover(&x, "it takes two other nodes that are up");
}

static void a_stale_standby_does_not_take_over(void **)
{
	struct moves x;
	with_standby(&x, "auto");
	x.error = "no space left";
	run_s(&x, 20);
	lose_machine(&x, 0);
	assert_no_failover(&x, "older than the silence, and mesh.copies.max-age is 16s");

	/* The tasks have written on while the daemon made no passes. */
	with_standby(&x, "auto");
	set_state(&x, 0, MD_NODE_DOWN);
	run_s(&x, 20);
	lose_machine(&x, 0);
	assert_no_failover(&x, "older than the silence");
}

static void set_clock_back(struct moves *x, int seconds)
{
	x->w.now -= seconds * NS_PER_SEC;
	for (int k = 0; k < NODES; k++)
		x->nodes[k].presence.heard_at = x->w.now;
}

static void the_next_pass_counts_after_a_clock_was_far_ahead(void **)
{
	struct moves x;
	int standby = with_standby(&x, "auto");
	struct store_tx *ahead = store_tx_new(x.w.s, x.w.now + 3600 * NS_PER_SEC);
	STORE_EACH(x.w.s, STORE_VOLUME, struct md_volume, v)
		store_tx_touch_version(ahead, store_tx_edit(ahead, STORE_VOLUME, v->meta.id));
	assert_int_equal(world_commit(&x.w, ahead), 0);

	run_s(&x, 30);
	lose_machine(&x, 0);
	run_s(&x, 30);
	assert_that(&x, runs_on(&x, "db", 1) == standby);
	moves_close(&x);
}

static void a_clock_that_is_set_back_a_little_makes_no_standby_younger(void **)
{
	for (int leader_changes = 0; leader_changes < 2; leader_changes++) {
		struct moves x;
		with_standby(&x, "auto");
		x.error = "no space left";
		run_s(&x, 10);
		set_clock_back(&x, 4);
		if (leader_changes)
			new_leader(&x);
		run_s(&x, 7);
		lose_machine(&x, 0);
		assert_no_failover(&x, "older than the silence");
	}

	/* A standby that is recent enough still takes over. */
	struct moves x;
	int standby = with_standby(&x, "auto");
	x.error = "no space left";
	run_s(&x, 8);
	set_clock_back(&x, 4);
	new_leader(&x);
	lose_machine(&x, 0);
	run_s(&x, 30);
	assert_that(&x, runs_on(&x, "db", 1) == standby);
	moves_close(&x);
}

static void a_standby_of_unknown_age_does_not_take_over(void **)
{
	struct moves x;
	with_standby(&x, "auto");
	x.error = "no space left";
	run_s(&x, 30);
	set_clock_back(&x, 25);
	lose_machine(&x, 0);
	assert_no_failover(&x, "older than the silence");

	/* The clock of the next leader is behind, and has caught up before the machine is lost. */
	with_standby(&x, "auto");
	x.error = "no space left";
	run_s(&x, 30);
	set_clock_back(&x, 45);
	new_leader(&x);
	run_s(&x, 20);
	lose_machine(&x, 0);
	assert_no_failover(&x, "the leader's clock was set back");

	/* The next pass has a known age again. */
	int standby = with_standby(&x, "auto");
	set_clock_back(&x, 8);
	run_s(&x, 20);
	lose_machine(&x, 0);
	run_s(&x, 30);
	assert_that(&x, runs_on(&x, "db", 1) == standby);
	moves_close(&x);
}

static void the_lost_copy_goes_on_if_no_task_has_run_on_the_standby(void **)
{
	struct moves x;
	int standby = with_standby(&x, "auto");
	EDIT_NODE(&x, standby, n->spec.availability = MD_AVAIL_PAUSE);
	lose_machine(&x, 0);
	assert_no_failover(&x, "has the availability pause");

	standby = with_standby(&x, "auto");
	x.rejects = standby == 2 ? "n2" : "n3";
	lose_machine(&x, 0);
	run_s(&x, 30);
	assert_that(&x, md_volume_heir(stored(&x, 0))->takeover == MD_TAKEOVER_TRIED);
	/* Only the standby's disk knows whether the last of those tasks has run. */
	set_state(&x, standby, MD_NODE_DOWN);
	bring_back(&x, 0);
	assert_no_failover(&x, "has said whether a task has run on its standby");
}

static void each_service_takes_over_by_itself(void **)
{
	struct moves x;
	moves_open(&x, 1);
	add_service(&x, "db", 1, .volumes = { "data" }, .failover = "auto", .memory = 3LL << 30);
	add_service(&x, "cache", 1, .volumes = { "cache" }, .failover = "auto");
	run_s(&x, 1);
	EDIT_NODE(&x, 2, n->spec.availability = MD_AVAIL_ACTIVE);
	add_service(&x, "large", 1, .memory = 6LL << 30, .constraint = "node.hostname==n2");
	run_s(&x, 3);
	lose_machine(&x, 0);
	run_s(&x, 20);
	assert_that(&x, runs_on(&x, "cache", 1) == 2);
	x.failovers = 0;
	assert_no_failover(&x, "Its standby does not take over: n2 does not take the task: memory");
}

static void a_task_that_no_report_has_seen_keeps_the_standby(void **)
{
	struct moves x;
	int standby = with_standby(&x, "auto");
	lose_machine(&x, 0);
	run_s(&x, 12);
	x.nodes[standby].slow = true;
	run_s(&x, 5);
	assert_that(&x, x.failovers && data_on(&x, "data") == 0);
	bring_back(&x, 0);
	run_s(&x, 10);
	x.nodes[standby].slow = false;
	run_s(&x, 10);
	assert_that(&x, runs_on(&x, "db", 1) == standby && x.nodes[0].disk[0].stamp.role == COPY_DIVERGED);
	moves_close(&x);
}

static void passes_go_on_while_a_move_waits(void **)
{
	struct moves x;
	int standby = with_standby(&x, "auto");
	x.slow_image = true;
	assert_int_equal(request(&x, "data", standby, NULL), 0);
	run_s(&x, 40);
	assert_that(&x, md_move_open(last_move(&x)));
	lose_machine(&x, 0);
	run_s(&x, 20);
	assert_that(&x, runs_on(&x, "db", 1) == standby);
	moves_close(&x);
}

static void no_write_is_given_up_for_a_reboot_or_without_a_task(void **)
{
	struct moves x;
	int standby = with_standby(&x, "auto");
	EDIT_NODE(&x, 0, n->description.leaving = true);
	run_s(&x, 1);
	lose_machine(&x, 0);
	run_s(&x, 60);
	assert_that(&x, waits(&x, "db", "n0 has shut down in order"));
	set_scale(&x.w, "db", 0);
	run_s(&x, 1);
	x.w.now += 3600 * NS_PER_SEC;
	new_leader(&x);
	run_s(&x, 20);
	assert_int_equal(data_on(&x, "data"), 0);
	set_scale(&x.w, "db", 1);
	run_s(&x, 5);
	assert_that(&x, runs_on(&x, "db", 1) == standby);
	moves_close(&x);
}

static void a_standby_follows_moves_and_waits_for_the_user(void **)
{
	struct moves x;
	int standby = with_standby(&x, "manual");
	move(&x, "data", standby);
	run_s(&x, 3);
	assert_int_equal(standby_on(&x, 0), 0);
	x.error = "no space left";
	run_s(&x, 3);
	assert_true(doctor_says(&x, "old: no space left"));
	set_state(&x, standby, MD_NODE_DOWN);
	run_s(&x, 30);
	assert_that(&x, waits(&x, "db", "To go on with the standby: meshctl volume use data n0"));
	assert_int_equal(choose(&x, "data", 0) | choose(&x, "logs", 0), 0);
	run_s(&x, 5);
	assert_that(&x, runs_on(&x, "db", 1) == 0);
	moves_close(&x);
}

static void a_disk_that_was_set_back_overwrites_no_standby(void **)
{
	for (int run = 0; run < 2; run++) {
		struct image last_night = { 0 };
		struct moves x;
		int standby = with_standby(&x, "manual"), chosen = run ? standby : 0;
		take_image(&last_night, &x.nodes[0]);
		run_s(&x, 5);
		uint64_t today = x.nodes[standby].disk[0].has;
		set_back(&x, 0, &last_night);
		x.nodes[0].slow = true;
		run_s(&x, 10);
		assert_that(&x, x.refusals && doctor_says(&x, "its standby has later files"));
		x.nodes[0].slow = false;
		run_s(&x, 20);
		assert_that(&x, waits(&x, "db", "the disk of n0 was set back or emptied"));
		prune_old_copies(&x, 0, PRUNE_REDUNDANT);
		assert_that(&x, !give_back(&x, standby) && x.nodes[standby].disk[0].has == today);

		/* Passes to another standby do not make up for those that the disk has lost. */
		EDIT_NODE(&x, standby, n->spec.availability = MD_AVAIL_DRAIN);
		run_s(&x, 20);
		prune(&x, standby);
		assert_that(&x, standby_on(&x, 0) == 5 - standby && waits(&x, "db", "was set back"));
		EDIT_NODE(&x, standby, n->spec.availability = MD_AVAIL_ACTIVE);
		assert_that(&x, x.nodes[standby].disk[0].has == today);

		assert_int_equal(choose(&x, "data", chosen) | choose(&x, "logs", chosen), 0);
		run_s(&x, 10);
		assert_that(&x, runs_on(&x, "db", 1) == chosen &&
		                        x.nodes[standby - chosen].disk[0].stamp.role == COPY_DIVERGED);
		image_fini(&last_night);
		moves_close(&x);
	}
}
