/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Ejection in virtual time: what it does for tasks that fail, and that healthy ones fare no worse than without it.
 *   MESH_SIM_SEED=n  runs one seed      MESH_SIM_SEEDS=n  runs that many
 */
#include <inttypes.h>

#include "tests/sim/seeds.h"
#include "tests/sim/servers.h"
#include "control/manager/store/availability.h"

#define FOR_EVER INT64_MAX

static struct site *web_server(uint64_t seed, uint64_t replicas, bool affinity)
{
	struct site *x = site_new(seed, (struct program){ replicas, 8, 128, SECONDS(0.02), .timeout = SECONDS(3),
	                                                  .resets = seed % 2, .affinity = affinity });
	x->rate = 200;
	run(x, 1 + uniform(&x->rng));
	return x;
}

/* ---- tasks that fail ---- */

static void a_task_that_fails_is_ejected_within_a_second_and_returns_at_once(void **)
{
	EACH_SEED(seed, 2)
	{
		struct site *x = web_server(seed, 4, false);
		struct server *v = server_in(x, 2);
		for (int round = 0; round < 8; round++) {
			v->refuses = round % 2;
			v->still_until = FOR_EVER;
			run(x, 1.6); /* a queue that has just moved is counted again after a second */
			assert_false(takes_new(v));
			(void)failed(x);
			assert_int_equal(run(x, 15), 1);
			assert_int_equal(failed(x), 0);
			assert_non_null(task_ejected(stored(v)));

			v->refuses = false; /* a port that is open again is not enough */
			run(x, 2);
			assert_int_equal(failed(x), 0);
			v->still_until = 0;
			run(x, 0.4);
			assert_true(takes_new(v));
			assert_int_equal(run(x, 2), 0);
		}
		site_free(x);
	}
}

static void half_of_the_tasks_stay(void **)
{
	struct site *x = web_server(1, 4, false);
	for (uint64_t slot = 1; slot <= 3; slot++) {
		server_in(x, slot)->refuses = true;
		assert_int_equal(run(x, 5), MIN(slot, 2));
		assert_false(takes_new(server_in(x, 1)));
	}

	server_in(x, 4)->refuses = true;
	run(x, 1);
	assert_int_equal(run(x, 5), 0);
	site_free(x);
}

/* All workers wait for one database, which stops. */
static void a_stall_of_all_is_no_cascade(void **)
{
	EACH_SEED(seed, 2)
	{
		struct site *x = web_server(seed, 4, false);
		for (uint64_t slot = 1; slot <= 4; slot++) {
			server_in(x, slot)->still_until = FOR_EVER;
			assert_in_range(run(x, uniform(&x->rng)), 0, 2);
		}
		run(x, 1.6);
		assert_int_equal(run(x, 20), 0);
		site_free(x);
	}
}

/* One task alone would have 140 % of the work, and answer nobody in time. */
static void the_others_take_only_what_they_can_answer(void **)
{
	uint64_t lost[2];
	for (int ejects = 0; ejects < 2; ejects++) {
		struct site *x = site_new(
			1, (struct program){ 2, 1, BACKLOG_MAX, SECONDS(0.1), .timeout = SECONDS(3), .even = true });
		set_label(x, MD_LABEL_EJECT, ejects ? "true" : "false");
		x->rate = 0.7 * capacity(&x->p);
		server_in(x, 1)->still_until = FOR_EVER;
		run(x, 120);
		lost[ejects] = failed(x);
		site_free(x);
	}
	assert_in_range(lost[true], lost[false] / 2, lost[false] * 3 / 4);
}

/* Each task sends resets for other ports, and floods fill the queues. */
static void overload_and_scans_eject_nobody(void **)
{
	EACH_SEED(seed, 2)
	{
		struct site *x = web_server(seed, 4, false);
		for (int n = 0; n < 60; n++) {
			x->rate = capacity(&x->p) * 3 * uniform(&x->rng);
			server_in(x, 1)->resets += 1000;
			assert_int_equal(run(x, 5 * uniform(&x->rng)), 0);
		}
		site_free(x);
	}
}

static void only_a_hang_overrides_affinity(void **)
{
	for (int own = 0; own < 2; own++) {
		struct site *x = web_server(1, 2, own);
		if (!own) {
			const char *id = world_add_service(&x->w, "front", 0, NULL);
			WORLD_EDIT(&x->w, STORE_SERVICE, id, struct md_service, s, {
				smap_set(&s->spec.labels, MD_LABEL_AFFINITY, "client");
				smap_set(&s->spec.labels, MD_LABEL_SPLIT, "web=1");
			});
		}
		server_in(x, 1)->still_until = FOR_EVER;
		assert_int_equal(run(x, 10), 0);
		assert_int_equal(run(x, 2), 1);
		site_free(x);
	}
}

static void a_task_whose_node_is_absent_is_not_ejected(void **)
{
	struct site *x = web_server(1, 3, false);
	server_in(x, 1)->refuses = true;
	assert_int_equal(run(x, 1), 1);
	WORLD_EDIT(&x->w, STORE_NODE, stored(server_in(x, 1))->node.s, struct md_node, n,
	           n->status.state = MD_NODE_DISCONNECTED);
	assert_int_equal(run(x, 1), 0);
	site_free(x);
}

/* ---- updates ---- */

static void begin_update(struct site *x, int order, int64_t delay, int64_t loads)
{
	x->p.loads = loads;
	WORLD_EDIT(&x->w, STORE_SERVICE, world_service(&x->w, "web")->meta.id, struct md_service, s, {
		s->spec.update->order = order;
		s->spec.update->delay = delay;
	});
	world_update(&x->w, "web", image2);
}

static void an_update_waits_for_a_task_that_loads(void **)
{
	static const struct {
		double delay, loads, second_after;
	} rows[] = { { 45, 38, 45 }, { 60, 70, 70 }, { 3, 7, 7 }, { 3, 0, 5 }, { 6, 0, 6 } };
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct site *x = web_server(1, 2, false);
		begin_update(x, MD_ORDER_STOP_FIRST, SECONDS(rows[i].delay), SECONDS(rows[i].loads));
		run(x, rows[i].second_after - 0.5);
		assert_running(&x->w, "web", "bb:2", 1);
		run(x, 1.5);
		assert_running(&x->w, "web", "bb:2", 2);
		run(x, rows[i].loads + 6);
		assert_int_equal(update_state(&x->w, "web"), MD_UPDATE_COMPLETED);
		site_free(x);
	}
}

static void a_task_that_never_accepts_pauses_the_update(void **)
{
	struct site *x = web_server(1, 2, false);
	begin_update(x, MD_ORDER_STOP_FIRST, SECONDS(45), SECONDS(1000));
	run(x, 59);
	assert_int_equal(update_state(&x->w, "web"), MD_UPDATE_UPDATING);
	run(x, 4);
	assert_int_equal(update_state(&x->w, "web"), MD_UPDATE_PAUSED);
	assert_running(&x->w, "web", "bb:1", 1);
	site_free(x);
}

static void clients_with_affinity_wait_as_long_as_the_update(void **)
{
	struct site *x = web_server(1, 2, true);
	begin_update(x, MD_ORDER_STOP_FIRST, SECONDS(45), SECONDS(1000));
	assert_int_equal(run(x, 49), 0);
	assert_int_equal(run(x, 2), 1);
	run(x, 51);
	assert_int_equal(update_state(&x->w, "web"), MD_UPDATE_PAUSED);
	assert_running(&x->w, "web", "bb:1", 1);
	site_free(x);
}

/* ---- twins ---- */

struct outcome {
	uint64_t calls, failed, moves, ejections;
	int update;
};

static double between(struct mesh_rng *rng, double low, double high)
{
	return low + (high - low) * uniform(rng);
}

static struct program program_of(struct mesh_rng *rng)
{
	struct program p = { .replicas = 2 + mesh_rng_below(rng, 2) * mesh_rng_below(rng, SLOTS_MAX - 1) };
	p.workers = 1u << mesh_rng_below(rng, 2) * mesh_rng_below(rng, 4);
	p.backlog = mesh_rng_below(rng, 2) ? BACKLOG_MAX : 128;
	p.takes = SECONDS(between(rng, 0.02, 0.2));
	p.timeout = SECONDS(between(rng, 2, 10));
	p.even = mesh_rng_below(rng, 2);
	p.resets = mesh_rng_below(rng, 2);
	p.affinity = !mesh_rng_below(rng, 3);
	return p;
}

/* A pause stops all workers, and a slow request one. With affinity both end before they count as a hang. */
static int64_t disturb(struct site *x, struct mesh_rng *rng, struct server *v)
{
	bool pause = mesh_rng_below(rng, 2);
	int64_t until = x->w.now + SECONDS(pow(uniform(rng), 2) * (pause || x->p.affinity ? 8 : 25));
	if (v->still_until + SECONDS(2) > x->w.now) /* it loads */
		return until;
	if (pause)
		v->still_until = until;
	else
		v->busy_until[0] = MAX(v->busy_until[0], until);
	return until;
}

/* The workload has its own random numbers, so it is the same whatever the cluster does. */
static struct outcome live(uint64_t seed, bool ejects)
{
	struct mesh_rng rng;
	struct outcome o = { 0 };
	int64_t next[SLOTS_MAX + 1] = { 0 };
	mesh_rng_seed(&rng, seed);
	struct site *x = site_new(seed, program_of(&rng));
	double usual = between(&rng, 0.1, 0.9), often = between(&rng, 8, 120);
	if (!ejects)
		set_label(x, MD_LABEL_EJECT, "false");

	for (int second = 0; second < 420; second++) {
		if (second % 10 == 0)
			x->rate = capacity(&x->p) * (mesh_rng_below(&rng, 20) ? usual : between(&rng, 1, 2));
		for (uint64_t slot = 1; slot <= x->p.replicas; slot++)
			if (uniform(&rng) < 1 / often && x->w.now > next[slot] + SECONDS(2))
				next[slot] = disturb(x, &rng, server_in(x, slot));
		if (second == 60) {
			double delay = mesh_rng_below(&rng, 2) ? between(&rng, 0, 45) : 0;
			double loads = between(&rng, 0, MAX(delay + 4, x->p.affinity ? 8 : 25));
			begin_update(x, mesh_rng_below(&rng, 2) ? MD_ORDER_START_FIRST : MD_ORDER_STOP_FIRST,
			             SECONDS(delay), SECONDS(loads));
		}
		o.ejections += run(x, 1);
	}

	o.calls = x->calls;
	o.failed = failed(x);
	o.moves = x->p.affinity ? x->moves : 0;
	o.update = update_state(&x->w, "web");
	site_free(x);
	return o;
}

/* In an overload, steering changes which calls fail, so a single seed may lose a few more. */
static void healthy_programs_fare_no_worse_with_ejection(void **)
{
	uint64_t with_all = 0, without_all = 0, ejections = 0, worse = 0, seeds = 0;
	EACH_SEED(seed, 30)
	{
		struct outcome with = live(seed, true), without = live(seed, false);
		if (with.failed > without.failed + without.failed / 10 + with.calls / 100 || with.moves ||
		    with.update != without.update)
			fail_msg("seed %" PRIu64 ": %" PRIu64 " calls fail, and %" PRIu64 " without ejection; %" PRIu64
			         " clients move; the updates end as %d and %d",
			         seed, with.failed, without.failed, with.moves, with.update, without.update);
		assert_int_equal(with.calls, without.calls);
		assert_int_equal(without.update, MD_UPDATE_COMPLETED);
		assert_int_equal(without.ejections, 0);
		with_all += with.failed;
		without_all += without.failed;
		ejections += with.ejections;
		worse += with.failed > without.failed;
		seeds++;
	}

	print_message("failed calls: %" PRIu64 " with ejection, %" PRIu64 " without; more in %" PRIu64 " of %" PRIu64
	              " seeds\n",
	              with_all, without_all, worse, seeds);
	if (seeds >= 10)
		assert_true(ejections && with_all < without_all);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_task_that_fails_is_ejected_within_a_second_and_returns_at_once),
		cmocka_unit_test(half_of_the_tasks_stay),
		cmocka_unit_test(a_stall_of_all_is_no_cascade),
		cmocka_unit_test(the_others_take_only_what_they_can_answer),
		cmocka_unit_test(overload_and_scans_eject_nobody),
		cmocka_unit_test(only_a_hang_overrides_affinity),
		cmocka_unit_test(a_task_whose_node_is_absent_is_not_ejected),
		cmocka_unit_test(an_update_waits_for_a_task_that_loads),
		cmocka_unit_test(a_task_that_never_accepts_pauses_the_update),
		cmocka_unit_test(clients_with_affinity_wait_as_long_as_the_update),
		cmocka_unit_test(healthy_programs_fare_no_worse_with_ejection),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
