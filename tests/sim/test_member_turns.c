/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Updates, drains, restarts and new leaders at random never take two members at once, and all of them end. */
#include "control/manager/orchestrator/updates/replace.h"
#include "tests/sim/seeds.h"
#include "tests/support/turn_world.h"

#define MEMBERS 3

static void force(struct md_service_spec *s)
{
	s->task.force_update++;
}

static void disturb(struct world *w, const char *service)
{
	CLEAN_FREE char *node = xasprintf("n%d", 1 + (int)mesh_rng_below(&w->rng, 3));
	struct store_tx *tx;

	switch (mesh_rng_below(&w->rng, 7)) {
	case 0:
		world_update(w, service, force);
		break;
	case 1:
		EDIT_NODE(w, node, n->spec.availability = MD_AVAIL_DRAIN);
		break;
	case 2:
		EDIT_NODE(w, node, n->spec.availability = MD_AVAIL_ACTIVE);
		break;
	case 3:
		world_new_leader(w);
		break;
	case 4:
		WORLD_EDIT(w, STORE_SERVICE, world_service(w, service)->meta.id, struct md_service, s,
		           s->rebalance = MEMBERS);
		break;
	case 5:
		tx = store_tx_new(w->s, w->now);
		(void)orch_replace_task(tx, newest(w, service), NULL); /* A refusal changes nothing. */
		assert_int_equal(world_commit(w, tx), 0);
		break;
	default:
		tx = store_tx_new(w->s, w->now);
		w->wake = orch_step(w->b, tx);
		store_tx_free(tx);
		orch_retry(w->b);
	}
}

static bool is_at_rest(const struct world *w)
{
	STORE_EACH(w->s, STORE_TASK, struct md_task, t) {
		const struct md_service *svc = store_get(w->s, STORE_SERVICE, t->service.s);
		if (!md_task_wanted(t))
			continue;
		if (!task_up(t) || t->replacement || !node_usable(store_get(w->s, STORE_NODE, t->node.s)))
			return false;
		if (t->spec.force_update != svc->spec.task.force_update || svc->ready_before)
			return false;
	}
	return count_tasks(w, task_up) == MEMBERS;
}

static void at_random(void **)
{
	static const char *const names[MEMBERS] = { "a", "b", "c" };

	EACH_SEED(seed, 60)
	{
		struct world w;
		size_t services = seed % 2 ? 1 : MEMBERS;
		open_cluster(&w, seed, 4);
		program.elects = seed % 4 < 2;
		for (size_t i = 0; i < services; i++)
			world_add_service(&w, names[i], MEMBERS / services, database);
		warm_up(&w);

		for (int i = 0; i < 40; i++) {
			disturb(&w, names[mesh_rng_below(&w.rng, services)]);
			run_s(&w, (int)mesh_rng_below(&w.rng, 6));
		}
		run_s(&w, 200);

		if (program.least_up < MEMBERS - 1 || !is_at_rest(&w)) {
			world_dump(&w, stderr);
			fail_msg("seed %d: at least %zu were up", (int)seed, program.least_up);
		}
		world_close(&w);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(at_random) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
