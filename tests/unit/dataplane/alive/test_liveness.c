/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Probes of one node in virtual time, over links that are slow, lossy or cut, by a prober that is not always scheduled. */
#include "base/core/id.h"
#include "base/core/map.h"
#include "dataplane/probe/liveness.h"
#include "tests/support/test.h"

#define MS NS_PER_MS
#define STEP (MS / 2)

struct flight {
	int64_t sent, back;
};
struct world {
	struct liveness l;
	int64_t now, rtt;
	bool cut, refused; /* refused: probes do not leave this machine */
	unsigned loss;     /* of 100 round trips */
	struct mesh_rng rng;
	struct VEC(struct flight) flights;
	unsigned probes, silences;
	int64_t changed_at;
};

static struct world world(int64_t rtt)
{
	struct world w = { .now = 1000 * NS_PER_SEC, .rtt = rtt };
	mesh_rng_seed(&w.rng, 1);
	return w;
}

static void tick(struct world *w)
{
	bool silent = w->l.silent;
	while (w->flights.len && w->flights.data[0].back <= w->now) {
		liveness_heard(&w->l, w->now, w->now - w->flights.data[0].sent);
		vec_remove(&w->flights, 0);
	}
	if (w->now >= liveness_due(&w->l) && liveness_step(&w->l, w->now)) {
		liveness_sent(&w->l, w->now, !w->refused);
		w->probes++;
		if (!w->cut && !w->refused && mesh_rng_below(&w->rng, 100) >= w->loss)
			vec_push(&w->flights, ((struct flight){ w->now, w->now + w->rtt }));
	}
	assert_true(liveness_due(&w->l) > w->now);
	w->silences += w->l.silent && !silent;
	w->changed_at = w->l.silent != silent ? w->now : w->changed_at;
}

static void run(struct world *w, int64_t ns)
{
	for (int64_t end = w->now + ns; w->now < end; w->now += STEP)
		tick(w);
}

/* Cuts or mends the link; returns how long it took to notice. */
static int64_t until_noticed(struct world *w, bool cut)
{
	int64_t began = w->now;
	w->cut = cut;
	while (w->l.silent != cut && w->now - began < 20 * NS_PER_SEC)
		run(w, STEP);
	assert_int_equal(w->l.silent, cut);
	return w->changed_at - began;
}

static void test_a_cut_is_noticed_in_a_quarter_second(void **)
{
	for (int64_t offset = 0; offset < LIVENESS_ROUND_NS; offset += MS) {
		struct world w = world(MS);
		w.l.phase = 30 * MS;
		run(&w, NS_PER_SEC + offset);
		assert_in_range(until_noticed(&w, true), 120 * MS, 250 * MS);
		assert_in_range(until_noticed(&w, false), LIVENESS_HOLD_NS, LIVENESS_HOLD_NS + 101 * MS);
		vec_fini(&w.flights);
	}
}

static void test_only_a_long_silence_loses_a_node(void **)
{
	struct world w = world(MS);
	for (int i = 0; i < 5; i++) {
		w.cut = false;
		run(&w, 300 * MS);
		w.cut = true;
		run(&w, 5500 * MS);
		assert_true(w.l.silent && !w.l.lost);
	}
	run(&w, NS_PER_SEC);
	assert_true(w.l.lost);
	(void)until_noticed(&w, false);
	assert_false(w.l.lost);
	vec_fini(&w.flights);
}

static void test_ten_probes_a_second(void **)
{
	struct world w = world(MS);
	run(&w, 10 * NS_PER_SEC);
	assert_int_equal(w.probes, 100);
	w.cut = true;
	run(&w, 10 * NS_PER_SEC);
	assert_in_range(w.probes, 200, 200 + LIVENESS_TRIES);
	vec_fini(&w.flights);
}

static void test_long_round_trips(void **)
{
	static const int64_t rtts[] = { 20 * MS, 80 * MS, 300 * MS, 900 * MS };
	for (size_t i = 0; i < ARRAY_SIZE(rtts); i++) {
		struct world w = world(rtts[i]);
		run(&w, 10 * NS_PER_SEC);
		w.rtt += w.rtt / 3 + 100 * MS; /* a queue fills */
		run(&w, 10 * NS_PER_SEC);
		assert_int_equal(w.silences, 0);
		assert_true(until_noticed(&w, true) <= 500 * MS + w.rtt * 5 / 2);
		vec_fini(&w.flights);
	}
}

static void test_a_node_that_never_answers(void **)
{
	struct world w = world(MS);
	assert_int_equal(until_noticed(&w, true), LIVENESS_FIRST_NS + (LIVENESS_TRIES - 1) * LIVENESS_ROUND_NS);
	assert_false(w.l.answered);
	assert_true(until_noticed(&w, false) <= 101 * MS);
	(void)until_noticed(&w, true);
	assert_true(until_noticed(&w, false) >= LIVENESS_HOLD_NS);
	vec_fini(&w.flights);
}

static void test_some_loss_is_no_silence(void **)
{
	struct world w = world(MS);
	w.loss = 5;
	run(&w, 600 * NS_PER_SEC);
	assert_int_equal(w.silences, 0);
	vec_fini(&w.flights);
}

static void test_a_prober_that_does_not_run(void **)
{
	struct world w = world(MS);
	for (int i = 0; i < 2000; i++) {
		run(&w, (int64_t)mesh_rng_below(&w.rng, 150) * MS + STEP);
		w.now += (int64_t)mesh_rng_below(&w.rng, 3000) * MS;
	}
	assert_int_equal(w.silences, 0);
	vec_fini(&w.flights);
}

/* Four probes are lost, and the machine stands still with the answer to the fifth in its network card. */
static void test_a_machine_that_stands_still(void **)
{
	struct world w = world(MS);
	run(&w, NS_PER_SEC);
	for (w.cut = true; w.l.unanswered < LIVENESS_TRIES;)
		run(&w, STEP);
	w.cut = false;
	w.now += NS_PER_SEC;
	run(&w, NS_PER_SEC);
	assert_int_equal(w.silences, 0);
	vec_fini(&w.flights);
}

static void test_a_prober_that_is_always_late_decides_too(void **)
{
	struct world w = world(MS);
	run(&w, NS_PER_SEC);
	w.cut = true;
	for (int i = 0; i < LIVENESS_TRIES + 2; i++, w.now += NS_PER_SEC)
		tick(&w);
	assert_true(w.l.silent);
	vec_fini(&w.flights);
}

static void test_probes_that_do_not_leave_prove_nothing(void **)
{
	struct world w = world(MS);
	run(&w, NS_PER_SEC);
	w.refused = true;
	run(&w, 10 * NS_PER_SEC);
	assert_int_equal(w.silences, 0);
	vec_fini(&w.flights);
}

static void test_a_flapping_link_must_hold_longer(void **)
{
	struct world w = world(MS);
	run(&w, NS_PER_SEC);
	for (int i = 0; i < 7; i++) {
		int64_t hold = i < 4 ? LIVENESS_HOLD_NS << i : LIVENESS_HOLD_MAX_NS;
		(void)until_noticed(&w, true);
		assert_in_range(until_noticed(&w, false), hold, hold + 101 * MS);
	}
	run(&w, LIVENESS_RELAPSE_NS);
	(void)until_noticed(&w, true);
	/* Single answers do not add up. */
	for (int i = 0; i < 20; i++) {
		w.cut = i % 2;
		run(&w, w.cut ? NS_PER_SEC : 200 * MS);
		assert_true(w.l.silent);
	}
	assert_true(until_noticed(&w, false) <= LIVENESS_HOLD_NS + 101 * MS);
	vec_fini(&w.flights);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_cut_is_noticed_in_a_quarter_second),
		cmocka_unit_test(test_only_a_long_silence_loses_a_node),
		cmocka_unit_test(test_ten_probes_a_second),
		cmocka_unit_test(test_long_round_trips),
		cmocka_unit_test(test_a_node_that_never_answers),
		cmocka_unit_test(test_some_loss_is_no_silence),
		cmocka_unit_test(test_a_prober_that_does_not_run),
		cmocka_unit_test(test_a_machine_that_stands_still),
		cmocka_unit_test(test_a_prober_that_is_always_late_decides_too),
		cmocka_unit_test(test_probes_that_do_not_leave_prove_nothing),
		cmocka_unit_test(test_a_flapping_link_must_hold_longer),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
