/* SPDX-License-Identifier: GPL-2.0-or-later */
/* When a service goes to sleep, and what wakes it. */

#include "control/manager/orchestrator/scale.h"
#include "control/manager/orchestrator/sleep.h"
#include "tests/support/brain_world.h"
#include "tests/support/test.h"

#define S NS_PER_SEC

static void rules(void **state)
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
	(void)state;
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
		(void)brain_load(w->b, n->meta.id, &l, w->now);
	sch_clear(&wire_loads_schema, &l);
}

static void the_leader_wakes_it_in_one_step(void **state)
{
	struct world w;
	struct str_list called = { 0 };
	(void)state;
	world_open(&w, 1);
	WORLD_EDIT(&w, STORE_CLUSTER, store_cluster(w.s)->meta.id, struct md_cluster, c, c->level = SCALE_LEVEL);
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
	brain_called(w.b, &called, w.now);
	assert_true(brain_pending(w.b));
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

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(rules),
		cmocka_unit_test(the_leader_wakes_it_in_one_step),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
