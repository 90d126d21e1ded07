/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Weights in virtual time. Tasks have a port with a queue of connections, and workers; the leader's decisions are the real ones.
 *   MESH_SIM_SEED=n  runs one seed      MESH_SIM_SEEDS=n  runs that many
 */
#include <math.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/os/clock.h"
#include "base/core/id.h"
#include "control/features/balance/weights.h"
#include "tests/sim/seeds.h"
#include "tests/support/test.h"

#define TICK (10 * NS_PER_MS)
#define TICKS(seconds) ((int64_t)((seconds) * 100))
#define TASKS 4
#define BACKLOG 128
#define OPEN_MAX 4096
#define ANSWER_TICKS_MAX 65536

struct task {
	uint32_t weight;
	unsigned workers;
	double answer_ticks;
	uint64_t came, taken;
	uint16_t ending[ANSWER_TICKS_MAX]; /* the connections that end at each tick, in a ring */
	size_t open;
	double credit; /* of the weighted round robin */
	struct wire_task_load sums;
	struct task_load load;
};
struct world {
	struct mesh_rng rng;
	struct task tasks[TASKS];
	int64_t tick;
	double rate; /* a second */
	uint64_t changes, sent[TASKS];
};

static double uniform(struct world *w)
{
	return ((double)mesh_rng_below(&w->rng, 1 << 30) + 1) / (1 << 30);
}

/* ---- a task ---- */

static void arrive(struct task *t)
{
	if (t->came - t->taken >= BACKLOG)
		return;
	t->came++;
	t->sums.arrived++;
}

static void work(struct world *w, struct task *t)
{
	t->open -= t->ending[w->tick % ANSWER_TICKS_MAX];
	t->ending[w->tick % ANSWER_TICKS_MAX] = 0;
	while (t->taken < t->came && t->open < t->workers) {
		int64_t ticks = 1 + (int64_t)(-log(uniform(w)) * (t->answer_ticks - 0.5));
		t->ending[(w->tick + MIN(ticks, ANSWER_TICKS_MAX)) % ANSWER_TICKS_MAX]++;
		t->taken++;
		t->open++;
	}
}

static void start_task(struct task *t, unsigned workers, double answer_ticks)
{
	*t = (struct task){ .weight = WEIGHT_ORDINARY, .workers = workers, .answer_ticks = answer_ticks };
}

/* ---- the cluster ---- */

static void send_one(struct world *w)
{
	struct task *best = NULL;
	double total = 0;
	for (struct task *t = w->tasks; t < w->tasks + TASKS; t++) {
		total += t->weight;
		t->credit += t->weight;
		best = best && best->credit >= t->credit ? best : t;
	}

	assert_non_null(best);
	best->credit -= total;
	w->sent[best - w->tasks]++;
	arrive(best);
}

static void measure_and_weigh(struct world *w)
{
	struct weighed all[TASKS];
	for (size_t i = 0; i < TASKS; i++) {
		struct task *t = &w->tasks[i];
		t->sums.looks++;
		t->sums.open += t->open + t->came - t->taken;
		if (w->tick % TICKS(1) == 0) {
			task_load_add(&t->load, &t->sums);
			t->sums = (struct wire_task_load){ 0 };
		}
		all[i] = (struct weighed){ t->load, t->weight };
	}
	if (w->tick % (WEIGHTS_EVERY / TICK))
		return;

	weights_next(all, TASKS);
	for (size_t i = 0; i < TASKS; i++) {
		w->changes += all[i].weight != w->tasks[i].weight;
		w->tasks[i].weight = all[i].weight;
	}
}

/* Clients come as a Poisson process. */
static void run(struct world *w, double seconds)
{
	w->changes = 0;
	memset(w->sent, 0, sizeof(w->sent));
	for (int64_t end = w->tick + TICKS(seconds); w->tick < end; w->tick++) {
		for (double at = -log(uniform(w)); at < w->rate / TICKS(1); at -= log(uniform(w)))
			send_one(w);
		for (size_t i = 0; i < TASKS; i++)
			work(w, &w->tasks[i]);
		if (w->tick % (TICKS(1) / WIRE_TASK_LOOKS) == 0)
			measure_and_weigh(w);
	}
}

static struct world *world_new(uint64_t seed, unsigned workers, double answer_ticks)
{
	struct world *w = XNEW(struct world);
	mesh_rng_seed(&w->rng, seed);
	w->rate = 200;
	w->tick = TICKS(1000);
	for (size_t i = 0; i < TASKS; i++)
		start_task(&w->tasks[i], workers, answer_ticks);
	return w;
}

/* ---- weights ---- */

static void test_a_slow_task_gets_less_than_a_hundredth_and_its_share_again(void **)
{
	EACH_SEED(seed, 1)
	{
		struct world *w = world_new(seed, 64, 2);
		run(w, 30);
		w->tasks[0].answer_ticks = 20;
		run(w, 20);
		run(w, 120);
		assert_in_range(w->sent[0], 1, 200 * 120 / 100);

		w->tasks[0].answer_ticks = 2;
		run(w, 90);
		assert_in_range(w->tasks[0].weight, 70, 130);
		free(w);
	}
}

/* The other candidate: each calling node sends to that one of two tasks to which it has fewer open connections itself. */
static uint64_t slow_by_two_choices(struct world *w, size_t callers, int64_t connections)
{
	struct {
		size_t caller, task;
		double end;
	} open[OPEN_MAX];
	size_t n = 0;
	uint64_t slow = 0;
	for (double now = 0; connections--; now -= log(uniform(w)) / w->rate) {
		size_t caller = mesh_rng_below(&w->rng, callers), count[TASKS] = { 0 };
		for (size_t i = n; i--;)
			if (open[i].end <= now)
				open[i] = open[--n];
			else
				count[open[i].task] += open[i].caller == caller;

		size_t a = mesh_rng_below(&w->rng, TASKS), b = (a + 1 + mesh_rng_below(&w->rng, TASKS - 1)) % TASKS;
		open[n].task = count[b] < count[a] ? b : a;
		open[n].caller = caller;
		open[n].end = now - log(uniform(w)) * w->tasks[open[n].task].answer_ticks / TICKS(1);
		slow += !open[n++].task;
	}
	return slow;
}

static void test_weights_spare_a_slow_task_more_than_two_choices_do(void **)
{
	struct world *w = world_new(1, 64, 2);
	w->tasks[0].answer_ticks = 20;
	run(w, 20);
	run(w, 100);
	for (size_t callers = 1; callers <= 16; callers *= 4) {
		uint64_t slow = slow_by_two_choices(w, callers, 20000);
		print_message("the slow task's share: %.1f %% by weights, %.1f %% by two choices of %zu nodes\n",
		              (double)w->sent[0] / 200, (double)slow / 200, callers);
		assert_true(slow > 5 * w->sent[0]);
	}
	free(w);
}

static void test_the_weights_of_equal_tasks_rest(void **)
{
	static const double answer_ticks[] = { 1, 5, 30, 300, 1000 };
	EACH_SEED(seed, 1)
	for (size_t i = 0; i < ARRAY_SIZE(answer_ticks); i++) {
		struct world *w = world_new(seed, OPEN_MAX, answer_ticks[i]);
		run(w, 60);
		run(w, 300);
		assert_in_range(w->changes, 0, 30); /* of 600 decisions */
		for (size_t k = 0; k < TASKS; k++)
			assert_in_range(w->sent[k], 50 * 300 * 0.9, 50 * 300 * 1.1);
		free(w);
	}
}

static void test_a_new_task_catches_up_without_a_flood(void **)
{
	EACH_SEED(seed, 1)
	{
		struct world *w = world_new(seed, OPEN_MAX, TICKS(60));
		struct task *new = &w->tasks[0];
		w->rate = 20;
		run(w, 300);
		start_task(new, OPEN_MAX, TICKS(60));
		for (int n = 0; n < 60; n++) {
			run(w, 2);
			assert_in_range(new->weight, 50, 2 * WEIGHT_ORDINARY);
			assert_in_range(new->open, 0, 375); /* its share is 300 */
			if (n == 14)                        /* 164 on average, and 118 without weights */
				assert_in_range(new->open, 130, 375);
		}
		assert_in_range(new->open, 225, 375);
		free(w);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_slow_task_gets_less_than_a_hundredth_and_its_share_again),
		cmocka_unit_test(test_weights_spare_a_slow_task_more_than_two_choices_do),
		cmocka_unit_test(test_the_weights_of_equal_tasks_rest),
		cmocka_unit_test(test_a_new_task_catches_up_without_a_flood),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
