/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * mesh.eject.errors in virtual time: what it does for a task that answers with errors, and that programs fare no worse than
 * without it. The shares are the real ones; the proxy and the tasks are models.
 *   MESH_SIM_SEED=n  runs one seed      MESH_SIM_SEEDS=n  runs that many
 */
#include <inttypes.h>
#include <math.h>
#include <sys/param.h>

#include "base/os/clock.h"
#include "control/features/door/meter/shares.h"
#include "control/model/routes/delta.h"
#include "tests/sim/seeds.h"
#include "tests/support/test.h"

#define SERVICE "sssssssssssssssssssssssss"
#define TASKS_MAX 6
#define WORKERS_MAX 8
#define TICKS 20 /* a second; the daemon reads the proxy's lines so often */
#define ENDS_MAX (8 * TICKS)

struct task {
	double slowness, fails; /* a factor of the time to answer; the part of its requests that it fails at once */
	bool hangs;
	double free_at[WORKERS_MAX]; /* seconds */
	double credit;               /* of the round robin */
	uint32_t weight;
	uint64_t requests;
};
struct site {
	size_t tasks, workers;
	double work, timeout; /* seconds: the mean time to answer, and the clients' patience */
	double sheds;         /* a task answers 503 instead of letting a request wait so long; 0: never */
	double poison, slow;  /* the parts of the requests that fail at any task, and that take 20 times as long */
	double rate;
	bool by_load;

	struct task task[TASKS_MAX];
	struct door_shares shares;
	struct mesh_rng rng;
	struct VEC(struct door_line) ends[ENDS_MAX]; /* by the tick that reads them */
	int64_t tick;
	double next;
	uint64_t calls, failed, lowered;
};

static double between(struct mesh_rng *rng, double low, double high)
{
	return low + (high - low) * ((double)mesh_rng_below(rng, 1 << 30) + 1) / (1 << 30);
}

static void begin(struct site *x, uint64_t seed, bool labelled)
{
	CLEAN_MAP struct map services = { 0 };
	if (labelled)
		map_put(&services, SERVICE, NULL);
	shares_follow(&x->shares, &services);
	mesh_rng_seed(&x->rng, seed);
	for (size_t i = 0; i < x->tasks; i++)
		x->task[i] = (struct task){ .slowness = 1, .weight = DOOR_SHARE_FULL };
}

static void end(struct site *x)
{
	shares_fini(&x->shares);
	for (size_t i = 0; i < ENDS_MAX; i++)
		vec_fini(&x->ends[i]);
}

static double capacity(const struct site *x)
{
	return (double)(x->tasks * x->workers) / x->work / (1 + 19 * x->slow);
}

/* As in HAProxy's leastconn, a task without requests comes first at any weight. */
static double load_of(const struct site *x, const struct task *t)
{
	double busy = 0;
	for (size_t i = 0; i < x->workers; i++)
		busy += ceil(MAX(t->free_at[i] - x->next, 0) / x->work);
	return busy > 0 ? (busy + 1) / t->weight : 0;
}

static struct task *choose(struct site *x)
{
	struct task *best = NULL;
	double total = 0;
	for (struct task *t = x->task; t < x->task + x->tasks; t++) {
		if (!t->weight)
			continue;
		t->credit += x->by_load ? 1 : t->weight;
		total += t->weight;
		double lighter = best && x->by_load ? load_of(x, best) - load_of(x, t) : 0;
		if (!best || lighter > 0 || (lighter >= 0 && t->credit > best->credit))
			best = t;
	}
	assert_non_null(best);
	best->credit = x->by_load ? 0 : best->credit - total;
	return best;
}

/* Each request draws the same numbers whatever its task, so that twins get the same requests. */
static void request(struct site *x)
{
	double luck = between(&x->rng, 0, 1), work = x->work * between(&x->rng, 0.5, 1.5), took = 0;
	work *= between(&x->rng, 0, 1) < x->slow ? 20 : 1;
	struct task *t = choose(x);
	struct door_line l = {
		.code = 200, .forwarded = true, .answered = true, .service = { SERVICE }, .task = { SERVICE }
	};
	double *worker = t->free_at;
	for (size_t i = 1; i < x->workers; i++)
		worker = t->free_at[i] < *worker ? &t->free_at[i] : worker;

	if (luck < MAX(t->fails, x->poison) || (x->sheds > 0 && *worker > x->next + x->sheds)) {
		l.code = 503;
	} else if (t->hangs) {
		took = x->timeout;
		l.answered = false;
		l.code = DOOR_CODE_NONE;
	} else {
		*worker = MAX(*worker, x->next) + work * t->slowness;
		took = MIN(*worker - x->next, x->timeout);
		l.answered = took < x->timeout;
		l.code = l.answered ? 200 : DOOR_CODE_NONE;
	}
	l.task.s[0] = (char)('0' + (t - x->task));
	l.ms = (uint32_t)(took * 1000);
	vec_push(&x->ends[(size_t)((x->next + took) * TICKS) % ENDS_MAX], l);
	t->requests++;
	x->calls++;
	x->failed += l.code != 200;
}

static void set_weight(void *arg, const char *, const char *task, uint32_t percent)
{
	struct site *x = arg;
	x->task[task[0] - '0'].weight = percent;
	x->lowered++;
}

static void run(struct site *x, int seconds)
{
	for (int64_t last = x->tick + seconds * TICKS; x->tick < last; x->tick++) {
		int64_t now = (x->tick + 1) * NS_PER_SEC / TICKS;
		for (; x->next * TICKS < (double)x->tick + 1; x->next -= log(between(&x->rng, 0, 1)) / x->rate)
			request(x);
		VEC_EACH(&x->ends[x->tick % ENDS_MAX], const struct door_line, l)
			shares_count(&x->shares, l, now);
		x->ends[x->tick % ENDS_MAX].len = 0;
		if (now % NS_PER_SEC == 0)
			shares_update(&x->shares, now);
		if (!x->shares.changed)
			continue;
		x->shares.changed = false;
		for (size_t i = 0; i < x->tasks; i++)
			x->task[i].weight = DOOR_SHARE_FULL;
		shares_each(&x->shares, set_weight, x);
	}
}

/* The percent of the requests that one task gets in so many seconds. */
static uint64_t percent_of(struct site *x, size_t task, int seconds)
{
	uint64_t own = x->task[task].requests, all = x->calls;
	run(x, seconds);
	return 100 * (x->task[task].requests - own) / (x->calls - all);
}

#define WEB_SERVER .workers = 8, .work = 0.02, .timeout = 3, .rate = 200

static void a_failing_task_loses_its_requests_and_gets_them_back(void **)
{
	EACH_SEED(seed, 4)
	{
		struct site x = { WEB_SERVER, .tasks = 4, .by_load = seed % 2, .poison = 0.01 };
		begin(&x, seed, true);
		run(&x, 3);
		x.task[2].fails = 1;
		run(&x, 11);
		assert_in_range(percent_of(&x, 2, 60), 0, 1);
		x.task[2].fails = 0;
		run(&x, 20);
		assert_in_range(percent_of(&x, 2, 10), 22, 28);
		end(&x);
	}
}

static void a_task_that_hangs_loses_its_requests(void **)
{
	EACH_SEED(seed, 4)
	{
		struct site x = { WEB_SERVER, .tasks = 2 + seed % 3 };
		begin(&x, seed, true);
		run(&x, 3);
		x.task[1].hangs = true;
		run(&x, 20);
		assert_in_range(percent_of(&x, 1, 60), 0, 2);
		end(&x);
	}
}

static void a_few_requests_a_second_are_enough(void **)
{
	struct site x = { WEB_SERVER, .tasks = 2 };
	x.rate = 2;
	begin(&x, 1, true);
	x.task[0].fails = 1;
	run(&x, 30);
	assert_in_range(percent_of(&x, 0, 300), 1, 15);
	end(&x);
}

static void some_slow_requests_are_no_overload(void **)
{
	EACH_SEED(seed, 4)
	{
		struct site x = { .tasks = 3, .workers = 8, .work = 0.1, .timeout = 5, .rate = 20, .slow = 0.08 };
		begin(&x, seed, true);
		x.task[2].fails = 1;
		run(&x, 20);
		assert_in_range(percent_of(&x, 2, 120), 0, 5);
		end(&x);
	}
}

static void half_of_the_tasks_keep_their_share(void **)
{
	for (size_t failing = 1; failing <= 4; failing++) {
		struct site x = { WEB_SERVER, .tasks = 4 };
		begin(&x, failing, true);
		for (size_t i = 0; i < failing; i++)
			x.task[i].fails = 1;
		run(&x, 12);
		assert_int_equal(x.lowered > 0, failing <= 2);
		assert_in_range(percent_of(&x, 3, 10), 100 / (failing <= 2 ? 4 - failing : 4) - 2, 50);
		end(&x);
	}
}

/* The task that has answered well goes, so its requests prove nothing any more. */
static void the_last_task_gets_its_share_again(void **)
{
	struct site x = { WEB_SERVER, .tasks = 2 };
	begin(&x, 1, true);
	x.task[0].fails = 1;
	run(&x, 12);
	assert_true(x.task[0].weight < 10);
	x.lowered = 0;
	shares_update(&x.shares, 60 * NS_PER_SEC);
	shares_each(&x.shares, set_weight, &x);
	assert_int_equal(x.lowered, 0);
	end(&x);
}

/* ---- twins ---- */

static double one_in(struct mesh_rng *rng, uint64_t n, double low, double high)
{
	double value = between(rng, low, high);
	return mesh_rng_below(rng, n) ? 0 : value;
}

/* A healthy program has slow and bad requests, unequal tasks, overloads, and seconds in which a task fails all. */
static struct site live(uint64_t seed, bool labelled, bool broken)
{
	struct mesh_rng rng;
	struct site x = { 0 };
	mesh_rng_seed(&rng, ~seed);
	x.tasks = 2 + mesh_rng_below(&rng, TASKS_MAX - 1);
	x.workers = 1 + mesh_rng_below(&rng, WORKERS_MAX);
	x.work = between(&rng, 0.02, 0.3);
	x.timeout = between(&rng, 1, 7);
	x.sheds = one_in(&rng, 2, 0.05, 0.5);
	x.poison = one_in(&rng, 2, 0, 0.2);
	x.slow = one_in(&rng, 2, 0, 0.03);
	x.by_load = !mesh_rng_below(&rng, 3);
	begin(&x, seed, labelled);
	for (size_t i = 0; i < x.tasks; i++)
		x.task[i].slowness += one_in(&rng, 3, 0, 0.5);

	double usual = between(&rng, 0.1, 0.9), fails = fmin(between(&rng, 0.2, 2), 1);
	int recovers[TASKS_MAX] = { 0 };
	for (int second = 0; second < 180; second++) {
		if (second % 10 == 0)
			x.rate = capacity(&x) * fmax(usual, one_in(&rng, 20, 1, 2));
		for (size_t i = 0; i < x.tasks; i++) {
			int lasts = (int)one_in(&rng, 100, 1, 5);
			recovers[i] = MAX(recovers[i], second + lasts);
			x.task[i].fails = second < recovers[i] ? 1 : broken && !i && second > 30 ? fails : 0;
		}
		run(&x, 1);
	}
	end(&x);
	return x;
}

struct outcome {
	uint64_t with, without;     /* failed calls */
	uint64_t seeds, much_worse; /* by a tenth, and 1 % of the calls */
};

static struct outcome compare_twins(bool broken)
{
	struct outcome o = { 0 };
	EACH_SEED(seed, 50)
	{
		struct site with = live(seed, true, broken), without = live(seed, false, broken);
		assert_int_equal(with.calls, without.calls);
		assert_int_equal(without.lowered, 0);
		o.with += with.failed;
		o.without += without.failed;
		o.seeds++;
		if (with.failed <= without.failed + without.failed / 10 + with.calls / 100)
			continue;
		o.much_worse++;
		print_message("seed %" PRIu64 ": %" PRIu64 " calls fail, and %" PRIu64 " without the label\n", seed,
		              with.failed, without.failed);
	}
	print_message("failed calls: %" PRIu64 " with the label, %" PRIu64 " without\n", o.with, o.without);
	return o;
}

/* A request that keeps a task's only worker for longer than clients wait cannot be told from a hang. */
static void healthy_programs_fare_no_worse(void **)
{
	struct outcome o = compare_twins(false);
	assert_true(o.much_worse <= o.seeds / 200);
	assert_true(o.seeds < 50 || o.with <= o.without + o.without / 200);
}

/* A task without spare time never catches up with the requests that it gets before the overload shows. */
static void the_others_take_only_what_they_can_answer(void **)
{
	struct outcome o = compare_twins(true);
	assert_true(o.much_worse <= o.seeds / 50);
	assert_true(o.seeds < 50 || o.with < o.without - o.without / 10);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_failing_task_loses_its_requests_and_gets_them_back),
		cmocka_unit_test(a_task_that_hangs_loses_its_requests),
		cmocka_unit_test(a_few_requests_a_second_are_enough),
		cmocka_unit_test(some_slow_requests_are_no_overload),
		cmocka_unit_test(half_of_the_tasks_keep_their_share),
		cmocka_unit_test(the_last_task_gets_its_share_again),
		cmocka_unit_test(healthy_programs_fare_no_worse),
		cmocka_unit_test(the_others_take_only_what_they_can_answer),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
