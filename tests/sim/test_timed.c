/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Jobs that run by the clock, in virtual time: each time makes one run, over changes of the leader, refused
 * transactions, clocks that are set, and hours without any manager.
 */
#include "control/model/labels/cron.h"
#include "tests/support/orch_services.h"
#include "tests/support/test.h"

#define MINUTE (60 * NS_PER_SEC)
#define HOUR (60 * MINUTE)

static struct {
	const char *cron, *zone, *overlap, *now;
	uint64_t total;
	bool global;
	struct md_restart_policy restart;
} shape;

static void timed(struct md_service_spec *s)
{
	if (shape.global) {
		s->mode.global_job = XNEW(struct md_empty);
	} else {
		s->mode.replicated_job = XNEW(struct md_replicated_job);
		s->mode.replicated_job->max_concurrent = (struct opt_u64){ true, 1 };
		s->mode.replicated_job->total_completions = (struct opt_u64){ true, shape.total ? shape.total : 1 };
	}
	s->task.restart = XNEW(struct md_restart_policy);
	*s->task.restart = shape.restart;
	if (!shape.restart.condition)
		s->task.restart->condition = MD_RESTART_NONE;
	smap_set(&s->labels, MD_LABEL_CRON, shape.cron);
	if (shape.zone)
		smap_set(&s->labels, "mesh.cron.zone", shape.zone);
	if (shape.overlap)
		smap_set(&s->labels, "mesh.cron.overlap", shape.overlap);
	if (shape.now)
		smap_set(&s->labels, "mesh.cron.now", shape.now);
}

static int berlin(const char *name, struct zone **out, struct mesh_err *err)
{
	if (!streq(name, "Europe/Berlin"))
		return mesh_fail(err, MESH_E_INVALID, "no such zone");
	*out = zone_of_rule("CET-1CEST,M3.5.0,M10.5.0/3");
	return 0;
}

static int64_t at(const char *text)
{
	int64_t ns = 0;
	assert_int_equal(clock_parse(text, &ns), 0);
	return ns;
}

/* A cluster of three nodes at this time, with the job of shape. */
static void begin(struct world *w, const char *time)
{
	world_open(w, 1);
	w->now = at(time);
	orch_zones(w->b, berlin);
	world_add_node(w, "n1");
	world_add_node(w, "n2");
	world_add_service(w, "job", 0, timed);
	world_run(w);
}

static void new_leader(struct world *w)
{
	world_new_leader(w);
	orch_zones(w->b, berlin);
}

static const struct md_job_status *status(const struct world *w)
{
	return world_service(w, "job")->job_status;
}

static size_t running(const struct world *w)
{
	return world_running(w, "job", NULL);
}

/* All tasks that run end now. */
static void end_run(struct world *w, int state)
{
	struct store_list l = store_tasks_of_service(w->s, world_service(w, "job")->meta.id);
	char ids[8][MESH_ID_LEN + 1];
	size_t n = 0;
	for (size_t i = 0; i < l.n && n < 8; i++)
		if (!md_task_ended(l.v[i]) && ((const struct md_task *)l.v[i])->status.state == MD_TASK_RUNNING)
			mesh_id_set(ids[n++], ((const struct md_meta *)l.v[i])->id);
	for (size_t i = 0; i < n; i++)
		world_status(w, ids[i], state, 0);
	world_run(w);
}

static size_t history(const struct world *w)
{
	return store_tasks_of_service(w->s, world_service(w, "job")->meta.id).n;
}

static void go_to(struct world *w, const char *time)
{
	world_run_for(w, at(time) - w->now);
}

#define assert_next(w, text) assert_int_equal(status(w)->next_execution, at(text))

#define assert_missed(w, n, last, reason)                                                                              \
	do {                                                                                                           \
		assert_int_equal(status(w)->missed, n);                                                                \
		assert_int_equal(status(w)->last_missed, at(last));                                                    \
		assert_non_null(strstr(status(w)->missed_reason, reason));                                             \
	} while (0)

static void runs_at_its_time(void **)
{
	struct world w;
	memset(&shape, 0, sizeof(shape));
	shape.cron = "0 3 * * *";
	shape.zone = "Europe/Berlin";
	begin(&w, "2026-12-20T12:00:00Z");
	assert_int_equal(running(&w), 0);
	assert_int_equal(history(&w), 0);
	assert_next(&w, "2026-12-21T02:00:00Z");
	go_to(&w, "2026-12-21T01:59:59Z");
	assert_int_equal(running(&w), 0);
	for (int day = 0; day < 8; day++) {
		world_run_for(&w, day ? 24 * HOUR : NS_PER_SEC);
		assert_int_equal(running(&w), 1);
		assert_int_equal(status(&w)->iteration.index, day + 1);
		end_run(&w, day % 2 ? MD_TASK_COMPLETE : MD_TASK_FAILED);
		assert_int_equal(running(&w), 0);
	}
	assert_int_equal(history(&w), 5); /* as many as the swarm keeps */
	size_t commits = w.commits;
	world_run_for(&w, HOUR);
	assert_int_equal(w.commits, commits);
	world_close(&w);
}

static void overlaps(void **)
{
	struct world w;
	memset(&shape, 0, sizeof(shape));
	shape.cron = "0 * * * *";
	begin(&w, "2026-12-20T12:30:00Z");
	go_to(&w, "2026-12-20T15:30:00Z"); /* 13:00 still runs: 14:00 and 15:00 are left out */
	assert_int_equal(status(&w)->iteration.index, 1);
	assert_int_equal(running(&w), 1);
	end_run(&w, MD_TASK_COMPLETE);
	assert_int_equal(running(&w), 0);
	assert_next(&w, "2026-12-20T16:00:00Z");
	assert_missed(&w, 2, "2026-12-20T15:00:00Z", "previous run");
	world_close(&w);

	shape.overlap = "queue";
	begin(&w, "2026-12-20T12:30:00Z");
	go_to(&w, "2026-12-20T15:30:00Z");
	assert_missed(&w, 1, "2026-12-20T14:00:00Z", "previous run");
	assert_int_equal(status(&w)->iteration.index, 1);
	end_run(&w, MD_TASK_COMPLETE); /* one run makes up for both */
	assert_int_equal(status(&w)->iteration.index, 2);
	assert_int_equal(running(&w), 1);
	assert_next(&w, "2026-12-20T16:00:00Z");
	end_run(&w, MD_TASK_COMPLETE);
	assert_int_equal(running(&w), 0);
	world_close(&w);

	shape.overlap = "replace";
	begin(&w, "2026-12-20T12:30:00Z");
	go_to(&w, "2026-12-20T13:30:00Z");
	char first[MESH_ID_LEN + 1];
	struct store_list l = store_tasks_of_service(w.s, world_service(&w, "job")->meta.id);
	mesh_id_set(first, ((const struct md_meta *)l.v[0])->id);
	w.now = at("2026-12-20T14:00:00Z");
	world_settle(&w); /* the new task waits until the old one has stopped */
	const struct md_task *old = store_get(w.s, STORE_TASK, first);
	assert_int_equal(old->desired_state, MD_TASK_SHUTDOWN);
	l = store_tasks_of_service(w.s, world_service(&w, "job")->meta.id);
	assert_int_equal(l.n, 2);
	for (size_t i = 0; i < l.n; i++)
		if (l.v[i] != old)
			assert_int_equal(((const struct md_task *)l.v[i])->desired_state, MD_TASK_READY);
	world_run(&w);
	assert_int_equal(running(&w), 1);
	assert_int_equal(status(&w)->iteration.index, 2);
	assert_int_equal(history(&w), 2);
	assert_int_equal(status(&w)->missed, 0);
	world_close(&w);
}

/* An update changes the next run and leaves the present one alone. A node that joins waits, too. */
static void changes_wait(void **)
{
	struct world w;
	memset(&shape, 0, sizeof(shape));
	shape.cron = "0 * * * *";
	shape.global = true;
	begin(&w, "2026-12-20T12:30:00Z");
	go_to(&w, "2026-12-20T13:30:00Z");
	assert_int_equal(running(&w), 3);
	world_update(&w, "job", image2);
	world_run(&w);
	assert_int_equal(world_running(&w, "job", "bb:1"), 3);
	end_run(&w, MD_TASK_COMPLETE);
	world_add_node(&w, "n3");
	world_run(&w);
	assert_int_equal(running(&w), 0);
	go_to(&w, "2026-12-20T14:00:00Z");
	assert_int_equal(world_running(&w, "job", "bb:2"), 4);
	end_run(&w, MD_TASK_COMPLETE);
	world_add_node(&w, "n4");
	world_run(&w);
	assert_int_equal(running(&w), 0);
	world_close(&w);
	shape.now = "true";
	begin(&w, "2026-12-20T12:30:00Z");
	assert_int_equal(running(&w), 3);
	world_close(&w);
}

/* The leader changes at the moment of the run: before its transaction, and between it and the tasks. */
static void leaders_change(void **)
{
	struct world w;
	memset(&shape, 0, sizeof(shape));
	shape.cron = "0 3 * * *";
	begin(&w, "2026-12-20T12:00:00Z");
	w.now = at("2026-12-21T03:00:00Z");
	struct store_tx *lost = store_tx_new(w.s, w.now);
	(void)orch_step(w.b, lost); /* decided, but never in the log */
	assert_int_not_equal(store_tx_changes(lost), 0);
	new_leader(&w);
	assert_true(world_step(&w));
	assert_int_equal(status(&w)->iteration.index, 1);
	/* The first leader's transaction arrives after all: it is refused. */
	assert_int_not_equal(world_commit(&w, lost), 0);
	assert_int_equal(status(&w)->iteration.index, 1);
	assert_int_equal(history(&w), 0);
	new_leader(&w);
	world_run(&w);
	assert_int_equal(running(&w), 1);
	new_leader(&w);
	world_run(&w);
	assert_int_equal(status(&w)->iteration.index, 1);
	assert_int_equal(history(&w), 1);
	world_close(&w);
}

static void clocks_jump(void **)
{
	struct world w;
	memset(&shape, 0, sizeof(shape));
	shape.cron = "0 3 * * *";
	begin(&w, "2026-12-20T12:00:00Z");
	/* Back by an hour after the run: not again. */
	go_to(&w, "2026-12-21T03:10:00Z");
	end_run(&w, MD_TASK_COMPLETE);
	w.now -= HOUR;
	go_to(&w, "2026-12-21T12:00:00Z");
	assert_int_equal(status(&w)->iteration.index, 1);
	/* Forward over the time: it is made up for. */
	go_to(&w, "2026-12-22T02:30:00Z");
	w.now += HOUR;
	world_run(&w);
	assert_int_equal(status(&w)->iteration.index, 2);
	end_run(&w, MD_TASK_COMPLETE);
	w.now -= HOUR; /* it was wrong */
	go_to(&w, "2026-12-22T12:00:00Z");
	assert_int_equal(status(&w)->iteration.index, 2);
	/* A clock that was years ahead: its next time does not count. */
	w.now = at("2036-06-01T00:00:00Z");
	world_run(&w);
	assert_int_equal(status(&w)->iteration.index, 3);
	end_run(&w, MD_TASK_COMPLETE);
	w.now = at("2026-12-22T12:01:00Z");
	w.wake = w.now; /* the leader looks at the clock every 30 s */
	world_run(&w);
	assert_next(&w, "2026-12-23T03:00:00Z");
	world_close(&w);
}

static void managers_away(void **)
{
	struct world w;
	memset(&shape, 0, sizeof(shape));
	shape.cron = "*/10 * * * *";
	begin(&w, "2026-12-20T12:05:00Z");
	w.now += 24 * HOUR;
	new_leader(&w);
	world_run(&w);
	assert_int_equal(status(&w)->iteration.index, 1);
	end_run(&w, MD_TASK_COMPLETE);
	assert_next(&w, "2026-12-21T12:10:00Z");
	assert_missed(&w, 143, "2026-12-21T11:50:00Z", "no leader");
	world_close(&w);
}

/* How many tasks start in the next half hour, if each fails. */
static unsigned failing_starts(struct world *w, bool leaders_change)
{
	unsigned starts = 0;
	for (int i = 0; i < 180; i++) {
		world_run_for(w, 10 * NS_PER_SEC);
		starts += (unsigned)running(w);
		end_run(w, MD_TASK_FAILED);
		if (leaders_change)
			new_leader(w);
	}
	return starts;
}

static void a_run_that_fails_ends(void **)
{
	static const struct {
		struct md_restart_policy restart;
		bool global;
		unsigned starts;
	} cases[] = {
		{ { .condition = MD_RESTART_ON_FAILURE }, false, 4 },
		{ { .condition = MD_RESTART_ON_FAILURE }, true, 12 },
		{ { .condition = MD_RESTART_ON_FAILURE, .window = { true, NS_PER_SEC } }, false, 4 },
		{ { .condition = MD_RESTART_ON_FAILURE, .max_attempts = { true, 1 } }, false, 2 },
		{ { .condition = MD_RESTART_ON_FAILURE, .max_attempts = { true, 9 } }, false, 10 },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct world w;
		memset(&shape, 0, sizeof(shape));
		shape.cron = "0 * * * *";
		shape.restart = cases[i].restart;
		shape.global = cases[i].global;
		begin(&w, "2026-12-20T12:59:00Z");
		assert_int_equal(failing_starts(&w, false), cases[i].starts);
		go_to(&w, "2026-12-20T13:59:00Z");
		assert_int_equal(failing_starts(&w, true), cases[i].starts);
		assert_int_equal(status(&w)->iteration.index, 2);
		assert_int_equal(status(&w)->missed, 0);
		world_close(&w);
	}
}

/* A task that a drain has stopped was an attempt, too. */
static void a_drain_takes_an_attempt(void **)
{
	struct world w;
	memset(&shape, 0, sizeof(shape));
	shape.cron = "0 * * * *";
	shape.restart = (struct md_restart_policy){ .condition = MD_RESTART_ON_FAILURE, .max_attempts = { true, 2 } };
	begin(&w, "2026-12-20T12:59:00Z");
	go_to(&w, "2026-12-20T13:00:10Z");
	WORLD_EDIT(&w, STORE_NODE, newest(&w, "job")->node.s, struct md_node, n, n->spec.availability = MD_AVAIL_DRAIN);
	assert_int_equal(failing_starts(&w, false), 2);
	world_close(&w);
}

static void the_leader_lacks_the_zone(void **)
{
	struct world w;
	memset(&shape, 0, sizeof(shape));
	shape.cron = "0 3 * * *";
	shape.zone = "Europe/Berlin";
	begin(&w, "2026-12-20T12:00:00Z");
	world_new_leader(&w);
	go_to(&w, "2026-12-21T02:00:00Z");
	assert_int_equal(running(&w), 1);
	assert_int_equal(status(&w)->next_execution, 0);
	assert_non_null(strstr(status(&w)->error, "Europe/Berlin"));
	end_run(&w, MD_TASK_COMPLETE);
	size_t commits = w.commits;
	go_to(&w, "2026-12-23T12:00:00Z");
	assert_int_equal(w.commits, commits);
	orch_zones(w.b, berlin);
	world_run_for(&w, MINUTE);
	assert_int_equal(status(&w)->iteration.index, 2);
	assert_null(status(&w)->error);
	assert_missed(&w, 1, "2026-12-22T02:00:00Z", "time zone");
	assert_next(&w, "2026-12-24T02:00:00Z");
	world_close(&w);
}

/* Random leaders, refused transactions and absences: a run for each time, or one for all that were missed. */
static void at_random(void **)
{
	for (uint64_t seed = 1; seed <= 200; seed++) {
		struct world w;
		struct mesh_rng rng;
		mesh_rng_seed(&rng, seed);
		memset(&shape, 0, sizeof(shape));
		shape.cron = "0 * * * *";
		shape.total = 1 + seed % 3;
		begin(&w, "2026-12-20T12:30:00Z");
		uint64_t want = 0;
		for (int step = 0; step < 60; step++) {
			int64_t before = w.now;
			w.now += (int64_t)mesh_rng_below(&rng, step % 10 ? 50 : 600) * MINUTE;
			want += w.now / HOUR > before / HOUR;
			if (mesh_rng_below(&rng, 3) == 0) {
				struct store_tx *tx = store_tx_new(w.s, w.now);
				(void)orch_step(w.b, tx);
				store_tx_free(tx);
				orch_retry(w.b);
			}
			if (mesh_rng_below(&rng, 3) == 0)
				new_leader(&w);
			world_run(&w);
			for (uint64_t i = 0; i < shape.total; i++)
				end_run(&w, MD_TASK_COMPLETE);
			if (status(&w)->iteration.index != want || running(&w))
				fail_msg("seed %d step %d: %d runs, not %d", (int)seed, step,
				         (int)status(&w)->iteration.index, (int)want);
		}
		world_close(&w);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(runs_at_its_time),
		cmocka_unit_test(overlaps),
		cmocka_unit_test(changes_wait),
		cmocka_unit_test(leaders_change),
		cmocka_unit_test(clocks_jump),
		cmocka_unit_test(managers_away),
		cmocka_unit_test(at_random),
		cmocka_unit_test(a_run_that_fails_ends),
		cmocka_unit_test(the_leader_lacks_the_zone),
		cmocka_unit_test(a_drain_takes_an_attempt),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
