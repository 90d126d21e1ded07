/* SPDX-License-Identifier: GPL-2.0-or-later */
/* When the pause of a slow task begins and ends. The tasks are named by letters. */
#include "base/os/clock.h"
#include "control/features/door/meter/pauses.h"
#include "tests/support/test.h"

#define SERVICE "sssssssssssssssssssssssss"
#define FAST_MS 10
#define SLOW_MS 100

static struct door_pauses pauses;
static int64_t now;

static int setup(void **)
{
	CLEAN_MAP struct map services = { 0 };
	map_put(&services, SERVICE, NULL);
	pauses_follow(&pauses, &services);
	now = 0;
	return 0;
}

static int teardown(void **)
{
	pauses_fini(&pauses);
	return 0;
}

static void answer(char task, uint32_t code, uint32_t ms, int times)
{
	struct door_line l = { .code = code, .forwarded = true, .answered = true, .ms = ms, .service = { SERVICE } };
	l.task.s[0] = task;
	for (int i = 0; i < times; i++)
		pauses_count(&pauses, &l, now);
}

static void add_name(void *arg, const char *, const char *task)
{
	char *names = arg;
	names[strlen(names)] = task[0];
}

static const char *paused(void)
{
	static char names[8];
	memset(names, 0, sizeof(names));
	pauses_each(&pauses, add_name, names);
	return names;
}

/* In each second, every task that is not paused gives four answers. */
static void run(int seconds, const char *fast, const char *slow)
{
	for (int i = 0; i < seconds; i++) {
		for (const char *t = fast; *t; t++)
			if (!strchr(paused(), *t))
				answer(*t, 200, FAST_MS, 4);
		for (const char *t = slow; *t; t++)
			if (!strchr(paused(), *t))
				answer(*t, 200, SLOW_MS, 4);
		now += NS_PER_SEC;
		pauses_update(&pauses, now);
	}
}

static void pause_d(const char *fast)
{
	run(4, fast, "d");
	assert_string_equal(paused(), "");
	run(1, fast, "d");
	assert_string_equal(paused(), "d");
}

static int seconds_of_pause(void)
{
	int seconds = 0;
	for (; *paused(); seconds++)
		run(1, "abc", "");
	return seconds;
}

static void each_failed_trial_doubles_the_pause(void **)
{
	static const int lengths[] = { 5, 10, 20, 20 };
	pause_d("abc");
	for (size_t i = 0; i < ARRAY_SIZE(lengths); i++) {
		assert_int_equal(seconds_of_pause(), lengths[i]);
		pauses.changed = false;
		answer('d', 200, SLOW_MS, 1);
		assert_true(pauses.changed);
	}
}

static void one_fast_answer_ends_a_trial(void **)
{
	pause_d("abc");
	seconds_of_pause();
	answer('d', 200, FAST_MS, 1);
	run(3, "abc", "d");
	assert_string_equal(paused(), "");
	run(1, "abc", "d");
	assert_int_equal(seconds_of_pause(), 5);
}

static void a_pause_needs_five_slow_answers_in_a_row(void **)
{
	for (int i = 0; i < 10; i++) {
		answer('d', 200, FAST_MS, 1);
		for (int k = 0; k < 4; k++) {
			answer('d', 200, SLOW_MS, 1);
			run(2, "abc", "");
			assert_string_equal(paused(), "");
		}
	}
	answer('d', 200, SLOW_MS, 1);
	run(1, "abc", "");
	assert_string_equal(paused(), "d");
}

static void small_differences_pause_nobody(void **)
{
	for (int i = 0; i < 20; i++) {
		answer('d', 200, 3 * FAST_MS, 4);
		run(1, "abc", "");
		assert_string_equal(paused(), "");
	}
	for (int i = 0; i < 20; i++) {
		answer('a', 200, 0, 40);
		answer('b', 200, 0, 40);
		run(1, "cd", "");
		assert_string_equal(paused(), "");
	}
}

static void half_of_the_tasks_stay(void **)
{
	run(10, "abcd", "");
	for (int i = 0; i < 10; i++) {
		answer('a', 200, FAST_MS, 1);
		answer('b', 200, SLOW_MS, 1);
		answer('c', 200, SLOW_MS, 1);
		answer('d', 200, SLOW_MS, 1);
		run(1, "", "");
		assert_true(strlen(paused()) <= 1);
		if (i == 4)
			assert_int_equal(strlen(paused()), 1);
	}
}

static void nobody_is_paused_if_all_become_slow(void **)
{
	run(10, "abcd", "");
	pauses.changed = false;
	for (int i = 0; i < 20; i++) {
		for (const char *t = "abcd"; *t; t++)
			answer(*t, 200, SLOW_MS, 1);
		run(1, "", "");
	}
	assert_false(pauses.changed);
}

static void a_task_that_refuses_everything_is_not_fast(void **)
{
	for (int i = 0; i < 20; i++) {
		answer('a', 404, 1, 10);
		answer('b', 503, 1, 10);
		run(1, "", "d");
	}
	assert_false(pauses.changed);
}

static void late_answers_of_the_others_end_it_at_once(void **)
{
	pause_d("abc");
	answer('a', 200, 65, 20);
	answer('a', 200, 66, 9);
	assert_string_equal(paused(), "d");
	answer('b', 200, 66, 1);
	assert_string_equal(paused(), "");

	pauses.changed = false;
	run(59, "abc", "d");
	assert_false(pauses.changed);
	run(1, "abc", "d");
	assert_string_equal(paused(), "d");
}

static void failures_of_the_others_end_it_at_once(void **)
{
	pause_d("abc");
	for (int i = 0; i < 10; i++) {
		answer('a', 503, 1, 1);
		answer('a', 200, FAST_MS, 50);
	}
	assert_string_equal(paused(), "d");
	answer('a', 503, 1, 2);
	assert_string_equal(paused(), "");
}

static void silence_of_the_others_ends_it(void **)
{
	pause_d("a");
	run(1, "", "");
	assert_string_equal(paused(), "");
}

static void it_ends_with_the_label(void **)
{
	pause_d("abc");
	pauses.changed = false;
	pauses_follow(&pauses, &(struct map){ 0 });
	assert_true(pauses.changed);
	run(10, "abc", "d");
	assert_string_equal(paused(), "");
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(each_failed_trial_doubles_the_pause),
		TEST(one_fast_answer_ends_a_trial),
		TEST(a_pause_needs_five_slow_answers_in_a_row),
		TEST(small_differences_pause_nobody),
		TEST(half_of_the_tasks_stay),
		TEST(nobody_is_paused_if_all_become_slow),
		TEST(a_task_that_refuses_everything_is_not_fast),
		TEST(late_answers_of_the_others_end_it_at_once),
		TEST(failures_of_the_others_end_it_at_once),
		TEST(silence_of_the_others_ends_it),
		TEST(it_ends_with_the_label),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
