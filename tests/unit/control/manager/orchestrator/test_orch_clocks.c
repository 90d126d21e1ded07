/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The orchestrator with times in the store that are not to be trusted: from a wrong clock, or from before a restore. */
#include "control/manager/swarm/recovery.h"
#include "control/model/labels/cron.h"
#include "tests/support/orch_services.h"

#define SEC NS_PER_SEC
#define DAY (24 * 3600 * SEC)
#define FAR (100 * DAY)

static void begin(struct world *w)
{
	three_nodes(w);
	w->now = 20000 * DAY;
}

/* With a new leader, only the store remembers the former clock. */
static void set_clock(struct world *w, int64_t by, bool new_leader)
{
	w->now += by;
	if (new_leader)
		world_new_leader(w);
	(void)world_step(w);
}

static size_t tasks(const struct world *w)
{
	return store_tasks_of_service(w->s, world_service(w, "s")->meta.id).n;
}

static const struct md_task *last(const struct world *w)
{
	return task_of(w, "s", tasks(w) - 1);
}

/* The node's clock differs from the leader's by skew. */
static void fail_task(struct world *w, const struct md_task *t, int64_t skew)
{
	WORLD_EDIT(w, STORE_TASK, t->meta.id, struct md_task, e, {
		e->status.state = MD_TASK_FAILED;
		e->status.traffic = MD_TRAFFIC_NONE;
		e->status.timestamp = w->now + skew;
	});
}

/* ---- updates ---- */

static void slowly(struct md_service_spec *s)
{
	md_service_spec_defaults(s);
	s->update->delay = s->rollback->delay = 10 * SEC;
}

static void image1(struct md_service_spec *s)
{
	str_set(&s->task.container->image, "bb:1");
}

static void an_update_goes_on_after_the_clock_is_set_back(void **)
{
	for (int leader = 0; leader < 2; leader++) {
		struct world w;
		begin(&w);
		world_add_service(&w, "s", 4, slowly);
		world_run_for(&w, SEC);
		world_update(&w, "s", image2);
		world_run(&w);
		set_clock(&w, -FAR, leader);
		world_run_for(&w, SEC);
		for (size_t done = 1; done <= 3; done++) {
			assert_running(&w, "s", "bb:2", done);
			world_run_for(&w, 10 * SEC);
		}
		assert_running(&w, "s", "bb:2", 4);
		fail_task(&w, last(&w), 0);
		world_run(&w);
		assert_int_equal(update_state(&w, "s"), MD_UPDATE_PAUSED);
		world_close(&w);
	}
}

/* Every slot has a failure of the same spec in its history, at a time after the update's start. */
static void earlier_failures_are_not_of_this_update(void **)
{
	for (int clock_is_put_right = 0; clock_is_put_right < 2; clock_is_put_right++) {
		struct world w;
		begin(&w);
		world_add_service(&w, "s", 3, slowly);
		world_run(&w);
		for (size_t i = 0; i < 3; i++)
			fail_task(&w, task_of(&w, "s", i), 0);
		world_run_for(&w, 10 * SEC);
		world_update(&w, "s", image2);
		world_run_for(&w, 60 * SEC);
		set_clock(&w, -FAR, true);
		size_t before = tasks(&w);
		world_update(&w, "s", image1);
		world_settle(&w);
		if (clock_is_put_right)
			set_clock(&w, FAR, true);
		world_settle(&w);
		assert_int_equal(tasks(&w), before + 1);
		world_run_for(&w, 60 * SEC);
		assert_int_equal(update_state(&w, "s"), MD_UPDATE_COMPLETED);
		world_close(&w);
	}
}

static void a_task_from_a_clock_that_was_ahead_is_not_of_a_resumed_update(void **)
{
	struct world w;
	begin(&w);
	world_add_service(&w, "s", 2, slowly);
	world_run(&w);
	set_clock(&w, FAR, true);
	world_update(&w, "s", image2);
	world_run(&w);
	set_clock(&w, -FAR, true);
	fail_task(&w, last(&w), 0);
	world_run_for(&w, SEC / 2);
	assert_int_equal(update_state(&w, "s"), MD_UPDATE_PAUSED);
	size_t before = tasks(&w);
	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "s")->meta.id, struct md_service, s,
	           s->update_status->state = MD_UPDATE_NONE);
	world_settle(&w);
	assert_int_equal(tasks(&w), before);
	world_close(&w);
}

static void a_task_that_does_not_stop_holds_nothing_up(void **)
{
	struct world w;
	begin(&w);
	world_add_service(&w, "s", 1, NULL);
	world_run_for(&w, SEC);
	world_update(&w, "s", image2);
	world_settle(&w);
	world_status(&w, last(&w)->meta.id, MD_TASK_READY, 0);
	world_settle(&w);
	set_clock(&w, -FAR, true);
	world_settle(&w);
	assert_int_equal(last(&w)->desired_state, MD_TASK_READY);
	w.now += 3600 * SEC;
	world_settle(&w);
	assert_int_equal(last(&w)->desired_state, MD_TASK_RUNNING);
	world_close(&w);
}

/* ---- restarts and placement ---- */

static void twice_a_minute(struct md_service_spec *s)
{
	md_service_spec_defaults(s);
	s->task.restart->max_attempts = (struct opt_u64){ true, 2 };
	s->task.restart->window.set = true;
	s->task.restart->window.v = 60 * SEC;
}

static void fail_and_wait(struct world *w, int times, int64_t skew, int64_t ns)
{
	while (times--) {
		assert_running(w, "s", NULL, 1);
		fail_task(w, last(w), skew);
		world_run_for(w, ns);
	}
}

static void the_restart_window_ignores_the_clock_of_the_node(void **)
{
	for (int64_t skew = -FAR; skew <= FAR; skew += FAR) {
		struct world w;
		begin(&w);
		world_add_service(&w, "s", 1, twice_a_minute);
		world_run(&w);
		fail_and_wait(&w, 4, skew, 70 * SEC);
		fail_and_wait(&w, 3, skew, 6 * SEC);
		assert_running(&w, "s", NULL, 0);
		world_close(&w);
	}
}

static void restarts_by_a_clock_that_was_ahead_do_not_count(void **)
{
	for (int leader = 0; leader < 2; leader++) {
		struct world w;
		begin(&w);
		world_add_service(&w, "s", 1, twice_a_minute);
		world_run(&w);
		fail_and_wait(&w, 2, 0, 6 * SEC);
		set_clock(&w, -FAR, leader);
		fail_and_wait(&w, 3, 0, 6 * SEC);
		assert_running(&w, "s", NULL, 0);
		world_close(&w);
	}
}

/* Fails the service's task until the scheduler avoids one of two nodes, then says how many of 4 tasks go there. */
static size_t placed_after_failures(int64_t skew, int64_t set, int64_t wait)
{
	struct world w;
	world_open(&w, 1);
	w.now = 20000 * DAY;
	world_add_service(&w, "s", 1, NULL);
	world_run(&w);
	fail_and_wait(&w, 5, skew, 6 * SEC);
	world_add_node(&w, "n1");
	set_clock(&w, set, false);
	world_run_for(&w, wait);
	set_scale(&w, "s", 4);
	world_run(&w);
	size_t n = on_node(&w, "n0");
	world_close(&w);
	return n;
}

static void a_node_is_avoided_for_minutes_whatever_the_clocks_say(void **)
{
	for (int64_t skew = -FAR; skew <= FAR; skew += FAR) {
		assert_int_equal(placed_after_failures(skew, 0, SEC), 1);
		assert_int_equal(placed_after_failures(skew, 0, 600 * SEC), 2);
	}
	assert_int_equal(placed_after_failures(0, -FAR, 600 * SEC), 2);
}

/* ---- jobs ---- */

static const char *schedule;

static void job(struct md_service_spec *s)
{
	s->mode.replicated_job = XNEW(struct md_replicated_job);
	s->mode.replicated_job->max_concurrent = (struct opt_u64){ true, 1 };
	s->mode.replicated_job->total_completions = (struct opt_u64){ true, schedule ? 1 : 2 };
	if (schedule)
		smap_set(&s->labels, MD_LABEL_CRON, schedule);
}

static void end_run(struct world *w)
{
	assert_running(w, "s", NULL, 1);
	world_status(w, last(w)->meta.id, MD_TASK_COMPLETE, 0);
	world_run(w);
}

static void a_job_keeps_its_times_after_a_start_far_ahead(void **)
{
	static const struct {
		const char *schedule;
		int64_t every;
	} jobs[] = { { "0 * * * *", 3600 * SEC }, { "0 0 * * *", DAY } };
	for (size_t i = 0; i < 2 * ARRAY_SIZE(jobs); i++) {
		struct world w;
		begin(&w);
		w.now += SEC;
		schedule = jobs[i / 2].schedule;
		world_add_service(&w, "s", 0, job);
		world_run(&w);
		set_clock(&w, FAR, true);
		world_run(&w);
		end_run(&w);
		set_clock(&w, -FAR, i % 2);
		world_run_for(&w, jobs[i / 2].every - 2 * SEC);
		assert_running(&w, "s", NULL, 0);
		world_run_for(&w, 2 * SEC);
		end_run(&w);
		world_close(&w);
	}
}

static void restore(struct world *w)
{
	struct store_tx *tx = store_tx_new(w->s, w->now);
	alone_begin(tx, &(struct alone){ world_node(w, "n0")->meta.id, 1, "172.31.0.1:2377" }, &w->rng);
	assert_int_equal(world_commit(w, tx), 0);
	world_new_leader(w);
	world_settle(w);
}

static void after_a_restore_a_job_whose_node_is_down_does_not_run_again(void **)
{
	schedule = NULL;
	for (int global = 0; global < 2; global++) {
		struct world w;
		begin(&w);
		world_add_service(&w, "s", 0, global ? is_global_job : job);
		world_run(&w);
		size_t before = tasks(&w);
		node_id node = last(&w)->node;
		restore(&w);
		for (int down = 1; down >= 0; down--) {
			WORLD_EDIT(&w, STORE_NODE, node.s, struct md_node, n,
			           n->status.state = down ? MD_NODE_DOWN : MD_NODE_READY);
			world_run_for(&w, 60 * SEC);
			assert_int_equal(tasks(&w), before);
			assert_int_equal(last(&w)->status.state, MD_TASK_ORPHANED);
			assert_non_null(strstr(last(&w)->status.err, "outcome unknown"));
		}
		world_close(&w);
	}
}

static void after_a_restore_a_job_goes_on_when_its_node_reports(void **)
{
	struct world w;
	schedule = NULL;
	begin(&w);
	world_add_service(&w, "s", 0, job);
	world_run(&w);
	restore(&w);
	end_run(&w);
	end_run(&w);
	assert_int_equal(tasks(&w), 2);
	world_close(&w);
}

static void after_a_restore_past_times_make_no_run(void **)
{
	struct world w;
	schedule = "0 0 * * *";
	begin(&w);
	w.now += SEC;
	world_add_service(&w, "s", 0, job);
	world_run(&w);
	w.now += 2 * DAY;
	restore(&w);
	assert_int_equal(tasks(&w), 0);
	world_run_for(&w, DAY);
	end_run(&w);
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_update_goes_on_after_the_clock_is_set_back),
		cmocka_unit_test(earlier_failures_are_not_of_this_update),
		cmocka_unit_test(a_task_from_a_clock_that_was_ahead_is_not_of_a_resumed_update),
		cmocka_unit_test(a_task_that_does_not_stop_holds_nothing_up),
		cmocka_unit_test(the_restart_window_ignores_the_clock_of_the_node),
		cmocka_unit_test(restarts_by_a_clock_that_was_ahead_do_not_count),
		cmocka_unit_test(a_node_is_avoided_for_minutes_whatever_the_clocks_say),
		cmocka_unit_test(a_job_keeps_its_times_after_a_start_far_ahead),
		cmocka_unit_test(after_a_restore_a_job_whose_node_is_down_does_not_run_again),
		cmocka_unit_test(after_a_restore_a_job_goes_on_when_its_node_reports),
		cmocka_unit_test(after_a_restore_past_times_make_no_run),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
