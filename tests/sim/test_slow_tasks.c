/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The pause of a slow task in virtual time: what it gains, and that programs fare no worse than with leastconn alone.
 * The pauses are the real ones; the proxy and the tasks are models.
 *   MESH_SIM_SEED=n  runs one seed      MESH_SIM_SEEDS=n  runs that many
 */
#include <inttypes.h>
#include <math.h>
#include <sys/param.h>

#include "base/os/clock.h"
#include "control/features/door/meter/pauses.h"
#include "tests/sim/seeds.h"
#include "tests/support/test.h"

#define SERVICE "sssssssssssssssssssssssss"
#define TASKS_MAX 6
#define WORKERS_MAX 8
#define TICKS 20 /* The daemon reads the proxy's lines this often in a second. */
#define TIMEOUT_S 5
#define ENDS_MAX ((TIMEOUT_S + 1) * TICKS)

/* All times are in seconds. */
struct task {
	double slowness; /* This is a factor of the time to answer. */
	double free_at[WORKERS_MAX];
	struct VEC(double) open; /* The requests that the proxy has sent to this task end at these times. */
	bool paused;
};

struct site {
	size_t tasks, workers;
	double work;  /* An answer takes this long on average. */
	double heavy; /* This part of the requests takes 20 times as long. */
	double sheds; /* Unless this is 0, a task answers 503 instead of letting a request wait so long. */
	double rate;

	struct task task[TASKS_MAX];
	struct door_pauses pauses;
	struct mesh_rng rng;
	struct VEC(struct door_line) ends[ENDS_MAX]; /* The index is the tick that reads a line. */
	struct VEC(double) times;
	size_t turn;
	int64_t tick;
	double now;
	uint64_t failed, paused;
};

struct outcome {
	double median, p99;
	uint64_t calls, failed, paused;
};

static double between(struct mesh_rng *rng, double low, double high)
{
	return low + (high - low) * ((double)mesh_rng_below(rng, 1 << 30) + 1) / (1 << 30);
}

static size_t open_requests(struct task *t, double now)
{
	size_t kept = 0;
	for (size_t i = 0; i < t->open.len; i++)
		if (t->open.data[i] > now)
			t->open.data[kept++] = t->open.data[i];
	t->open.len = kept;
	return kept;
}

/* As with leastconn, tasks with equally few requests take turns. */
static struct task *choose(struct site *x)
{
	struct task *best = NULL;
	for (size_t i = 1; i <= x->tasks; i++) {
		struct task *t = &x->task[(x->turn + i) % x->tasks];
		size_t open = open_requests(t, x->now);
		if (!t->paused && (!best || open < best->open.len))
			best = t;
	}
	assert_non_null(best);
	x->turn = (size_t)(best - x->task);
	return best;
}

/* Each request draws the same numbers whatever its task, so that twins get the same requests. */
static void request(struct site *x)
{
	double work = x->work * between(&x->rng, 0.5, 1.5);
	if (between(&x->rng, 0, 1) < x->heavy)
		work *= 20;

	struct task *t = choose(x);
	double *worker = t->free_at;
	for (size_t i = 1; i < x->workers; i++)
		if (t->free_at[i] < *worker)
			worker = &t->free_at[i];

	struct door_line l = { .code = 503, .forwarded = true, .answered = true, .service = { SERVICE } };
	double took = 0;
	if (x->sheds <= 0 || *worker <= x->now + x->sheds) {
		*worker = MAX(*worker, x->now) + work * t->slowness;
		took = MIN(*worker - x->now, TIMEOUT_S);
		l.answered = took < TIMEOUT_S;
		l.code = l.answered ? 200 : DOOR_CODE_NONE;
	}
	l.task.s[0] = (char)('0' + (t - x->task));
	l.ms = (uint32_t)(took * 1000);

	vec_push(&t->open, x->now + took);
	vec_push(&x->ends[(size_t)((x->now + took) * TICKS) % ENDS_MAX], l);
	vec_push(&x->times, took);
	x->failed += l.code != 200;
}

static void note_pause(void *arg, const char *, const char *task)
{
	struct site *x = arg;
	x->task[task[0] - '0'].paused = true;
	x->paused++;
}

static void run(struct site *x, int seconds)
{
	for (int64_t last = x->tick + seconds * TICKS; x->tick < last; x->tick++) {
		int64_t now = (x->tick + 1) * NS_PER_SEC / TICKS;
		for (; x->now * TICKS < (double)x->tick + 1; x->now -= log(between(&x->rng, 0, 1)) / x->rate)
			request(x);

		VEC_EACH(&x->ends[x->tick % ENDS_MAX], const struct door_line, l)
			pauses_count(&x->pauses, l, now);
		x->ends[x->tick % ENDS_MAX].len = 0;
		if (now % NS_PER_SEC == 0)
			pauses_update(&x->pauses, now);
		if (!x->pauses.changed)
			continue;

		x->pauses.changed = false;
		for (size_t i = 0; i < x->tasks; i++)
			x->task[i].paused = false;
		pauses_each(&x->pauses, note_pause, x);
	}
}

static void begin(struct site *x, uint64_t seed, bool pausing)
{
	CLEAN_MAP struct map services = { 0 };
	if (pausing)
		map_put(&services, SERVICE, NULL);
	pauses_follow(&x->pauses, &services);

	mesh_rng_seed(&x->rng, seed);
	for (size_t i = 0; i < x->tasks; i++)
		x->task[i].slowness = 1;
}

static int by_time(const void *a, const void *b)
{
	double x = *(const double *)a;
	double y = *(const double *)b;
	return (x > y) - (x < y);
}

static struct outcome end(struct site *x)
{
	qsort(x->times.data, x->times.len, sizeof(double), by_time);
	size_t n = x->times.len;
	struct outcome o = { x->times.data[n / 2], x->times.data[n * 99 / 100], n, x->failed, x->paused };

	pauses_fini(&x->pauses);
	vec_fini(&x->times);
	for (size_t i = 0; i < ENDS_MAX; i++)
		vec_fini(&x->ends[i]);
	for (size_t i = 0; i < TASKS_MAX; i++)
		vec_fini(&x->task[i].open);
	return o;
}

static struct outcome one_of_four_is_slow(uint64_t seed, bool pausing)
{
	struct site x = { .tasks = 4, .workers = 8, .work = 0.01, .rate = 200 };
	begin(&x, seed, pausing);
	x.task[2].slowness = 10;
	run(&x, 120);
	return end(&x);
}

static void a_slow_task_leaves_the_p99(void **)
{
	EACH_SEED(seed, 4)
	assert_true(one_of_four_is_slow(seed, true).p99 < one_of_four_is_slow(seed, false).p99 / 3);
}

/* ---- twins ---- */

/* The load is a part of what the fast task can answer. */
static struct outcome two_tasks(uint64_t seed, size_t workers, double load, bool pausing)
{
	struct site x = { .tasks = 2, .workers = workers, .work = 0.1, .rate = load * (double)workers / 0.1 };
	begin(&x, seed, pausing);
	x.task[0].slowness = 6;
	run(&x, 120);
	return end(&x);
}

static void a_slow_task_that_is_needed_stays(void **)
{
	static const double loads[] = { 0.5, 0.8, 1, 1.1 };
	const uint64_t seeds = 10;

	for (size_t workers = 1; workers <= WORKERS_MAX; workers *= 2)
		for (size_t i = 0; i < ARRAY_SIZE(loads); i++) {
			double median = 0, p99 = 0;
			for (uint64_t seed = 1; seed <= seeds; seed++) {
				struct outcome with = two_tasks(seed, workers, loads[i], true);
				struct outcome without = two_tasks(seed, workers, loads[i], false);
				median += with.median / without.median / (double)seeds;
				p99 += with.p99 / without.p99 / (double)seeds;
			}
			print_message("%zu workers, load %.1f: median %.2f, p99 %.2f\n", workers, loads[i], median,
			              p99);
			assert_true(median < 1.05 && p99 < 1.02);
		}
}

enum trouble { HEALTHY, SLOW_START, ALL_SLOW, ONE_SLOW, TROUBLE_MAX };

static double one_in(struct mesh_rng *rng, uint64_t n, double low, double high)
{
	double value = between(rng, low, high);
	return mesh_rng_below(rng, n) ? 0 : value;
}

static bool is_troubled(enum trouble trouble, size_t task, int second)
{
	switch (trouble) {
	case SLOW_START:
		return task == 0 && second < 15;
	case ALL_SLOW:
		return second >= 60 && second < 90;
	case ONE_SLOW:
		return task == 0 && second >= 30;
	default:
		return false;
	}
}

/* Every program has few workers, unequal tasks and overloads, and may have heavy requests or shed its load. */
static struct outcome live(uint64_t seed, enum trouble trouble, bool pausing)
{
	struct mesh_rng rng;
	struct site x = { 0 };
	double slowness[TASKS_MAX];
	mesh_rng_seed(&rng, ~seed);
	x.tasks = 2 + mesh_rng_below(&rng, TASKS_MAX - 1);
	x.workers = (size_t)1 << mesh_rng_below(&rng, 4);
	x.work = between(&rng, 0.02, 0.15);
	x.heavy = one_in(&rng, 2, 0, 0.2);
	x.sheds = one_in(&rng, 3, 0.05, 0.5);
	for (size_t i = 0; i < TASKS_MAX; i++)
		slowness[i] = 1 + one_in(&rng, 3, 0, 0.5);

	double capacity = (double)(x.tasks * x.workers) / x.work / (1 + 19 * x.heavy);
	double usual = between(&rng, 0.1, 0.8);
	double factor = between(&rng, 3, 12);
	begin(&x, seed, pausing);
	for (int second = 0; second < 180; second++) {
		if (second % 10 == 0)
			x.rate = capacity * fmax(usual, one_in(&rng, 30, 1, 1.5));
		for (size_t i = 0; i < x.tasks; i++)
			x.task[i].slowness = slowness[i] * (is_troubled(trouble, i, second) ? factor : 1);
		run(&x, 1);
	}
	return end(&x);
}

/* Another choice for one request changes which later ones meet a queue. So single seeds differ in both directions. */
static void compare_twins(enum trouble trouble, const char *name)
{
	uint64_t seeds = 0, worse = 0, better = 0, paused = 0, failed_with = 0, failed_without = 0;
	double log_ratios = 0;

	EACH_SEED(seed, 50)
	{
		struct outcome with = live(seed, trouble, true);
		struct outcome without = live(seed, trouble, false);
		assert_int_equal(with.calls, without.calls);

		seeds++;
		paused += with.paused > 0;
		failed_with += with.failed;
		failed_without += without.failed;
		log_ratios += log(with.p99 / without.p99);
		better += with.p99 < without.p99 / 1.25;
		worse += with.p99 > without.p99 * 1.25 || with.failed > without.failed * 11 / 10 + with.calls / 100;
	}

	double ratio = exp(log_ratios / (double)seeds);
	print_message("%s: p99 is %.3f of that without pauses; %" PRIu64 " calls fail, and %" PRIu64
	              " without; %" PRIu64 " seeds have pauses, %" PRIu64 " are better and %" PRIu64 " worse\n",
	              name, ratio, failed_with, failed_without, paused, better, worse);
	if (seeds < 50)
		return;
	assert_true(ratio <= 1.01);
	assert_true(failed_with <= failed_without + failed_without / 100);
	assert_true(worse <= seeds / 50);
}

static void programs_fare_no_worse(void **)
{
	static const char *const names[TROUBLE_MAX] = { "healthy", "a slow start", "all are slow", "one is slow" };
	for (enum trouble trouble = HEALTHY; trouble < TROUBLE_MAX; trouble++)
		compare_twins(trouble, names[trouble]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_slow_task_leaves_the_p99),
		cmocka_unit_test(a_slow_task_that_is_needed_stays),
		cmocka_unit_test(programs_fare_no_worse),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
