/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Rates from the nodes' counters, and the last hour of them. */
#include <math.h>

#include "control/features/usage/usage.h"
#include "tests/support/orch_services.h"

#define assert_near(a, b) assert_true(fabs((double)(a) - (double)(b)) < 1e-3)

static void points_are_means_and_gaps_stay_gaps(void **)
{
	struct series s = { .width = 1 };
	series_add(&s, 0, SERIES_STEP, (double[]){ NAN });
	series_add(&s, SERIES_STEP, SERIES_STEP, (double[]){ 2 });
	series_add(&s, SERIES_STEP + 1, SERIES_STEP, (double[]){ 4 });
	series_add(&s, 3 * SERIES_STEP, SERIES_STEP, (double[]){ 5 }); /* a late answer stands for its time */
	series_add(&s, 6 * SERIES_STEP, SERIES_STEP, (double[]){ 7 });
	assert_int_equal(s.n, 7);
	assert_true(isnan(s.points[0]) && isnan(s.points[4]) && isnan(s.points[5]));
	assert_true(s.points[1] == 3 && s.points[2] == 5 && s.points[3] == 5 && s.points[6] == 7);
	for (int64_t i = 7; i < 1000; i++)
		series_add(&s, i * SERIES_STEP, SERIES_STEP, (double[]){ (double)i });
	assert_int_equal(s.n, SERIES_POINTS);
	assert_true(s.points[0] == 1000 - SERIES_POINTS && s.points[SERIES_POINTS - 1] == 999);
	series_add(&s, 1000000 * SERIES_STEP, SERIES_STEP, (double[]){ 1 });
	assert_true(s.n == SERIES_POINTS && isnan(s.points[0]) && s.points[SERIES_POINTS - 1] == 1);
	series_fini(&s);
}

/* The node reports the task twice, and counters that grow with the seconds. */
static void report(struct usage *u, const struct world *w, const char *node, const struct md_task *t, uint64_t seconds,
                   int64_t now)
{
	struct wire_task_usage one = { .memory = 1000, .cpu_ns = seconds * NS_PER_SEC / 4, .bytes_in = seconds * 300 };
	mesh_id_set(one.task.s, t->meta.id);
	struct wire_usage answer = { .at = (int64_t)seconds * NS_PER_SEC,
		                     .cpus = 2,
		                     .cpu_ns = seconds * NS_PER_SEC / 2,
		                     .tasks = { (struct wire_task_usage[]){ one, one }, 2 } };
	usage_heard(u, w->s, node, &answer, now);
}

static void services_are_the_sum_of_their_tasks(void **)
{
	struct usage u = { 0 };
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "web", 2, NULL);
	world_run_for(&w, NS_PER_SEC);
	const struct md_task *a = task_of(&w, "web", 0), *b = task_of(&w, "web", 1);
	for (uint64_t i = 1; i <= 2; i++) {
		report(&u, &w, a->node.s, a, 10 * i, (int64_t)i * SERIES_STEP);
		report(&u, &w, b->node.s, b, 500 + 10 * i, (int64_t)i * SERIES_STEP);
	}
	usage_record(&u, w.s, 2 * SERIES_STEP, SERIES_STEP);
	const struct usage_service *web = map_get(&u.services, a->service.s);
	const struct usage_node *first = map_get(&u.nodes, a->node.s);
	assert_near(first->v[USAGE_CPU], 0.5);
	assert_near(web->v[USAGE_TASKS], 2);
	assert_near(web->v[USAGE_CPU], 0.5);
	assert_near(web->v[USAGE_BYTES_IN], 600);
	assert_near(web->hour.points[USAGE_MEMORY], 2000);

	/* A node cannot speak for another one's task. A machine that has started again has no rates yet. */
	report(&u, &w, a->node.s, b, 30, 3 * SERIES_STEP);
	report(&u, &w, b->node.s, b, 1, 3 * SERIES_STEP);
	usage_record(&u, w.s, 3 * SERIES_STEP, SERIES_STEP);
	assert_near(web->v[USAGE_TASKS], 1);
	assert_near(web->v[USAGE_CPU], 0);

	/* Silence is not measured, and is no zero. */
	usage_record(&u, w.s, 9 * SERIES_STEP, SERIES_STEP);
	assert_false(first->fresh);
	assert_int_equal(web->hour.n, 2);
	usage_fini(&u);
	world_close(&w);
}

static void memory_is_bounded(void **)
{
	struct usage u = { 0 };
	struct world w;
	size_t hours = 0;
	three_nodes(&w);
	for (int i = 0; i < USAGE_SERIES_MAX + 5; i++) {
		CLEAN_FREE char *name = xasprintf("s%d", i);
		world_add_service(&w, name, 0, NULL);
	}
	usage_heard(&u, w.s, world_node(&w, "n1")->meta.id, &(struct wire_usage){ .at = 1 }, 0);
	usage_heard(&u, w.s, "a node that was removed", &(struct wire_usage){ .at = 1 }, 0);
	usage_record(&u, w.s, 0, SERIES_STEP);
	MAP_FOREACH(&u.services, e)
		hours += ((struct usage_service *)e->value)->hour.n;
	assert_int_equal(hours, USAGE_SERIES_MAX);
	assert_int_equal(u.nodes.count, 1);
	struct store_tx *tx = store_tx_new(w.s, w.now);
	store_tx_delete(tx, STORE_SERVICE, world_service(&w, "s0")->meta.id);
	assert_int_equal(world_commit(&w, tx), 0);
	usage_record(&u, w.s, 0, SERIES_STEP);
	assert_int_equal(u.services.count, USAGE_SERIES_MAX + 4);
	usage_fini(&u);
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(points_are_means_and_gaps_stay_gaps),
		cmocka_unit_test(services_are_the_sum_of_their_tasks),
		cmocka_unit_test(memory_is_bounded),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
