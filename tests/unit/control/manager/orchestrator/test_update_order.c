/* SPDX-License-Identifier: GPL-2.0-or-later */
/* When an update goes beyond its first replica, and in which order a rollback replaces tasks. */
#include "control/manager/admission/admission.h"
#include "control/manager/orchestrator/step/update_config.h"
#include "control/model/stacks/history.h"
#include "tests/support/orch_services.h"

/* ---- the first new task ---- */

static void is_global(struct md_service_spec *s)
{
	free(TAKE(s->mode.replicated));
	s->mode.global = XNEW(struct md_empty);
}

static void checks_health(struct md_service_spec *s)
{
	s->task.container->health = sch_new(&md_health_schema);
	strs_add(&s->task.container->health->test, "CMD-SHELL");
	strs_add(&s->task.container->health->test, "true");
}

static void checks_nothing(struct md_service_spec *s)
{
	s->task.container->health = sch_new(&md_health_schema);
	strs_add(&s->task.container->health->test, "NONE");
}

static void in_pairs(struct md_service_spec *s)
{
	md_service_spec_defaults(s);
	s->update->parallelism = 2;
}

static void all_at_once(struct md_service_spec *s)
{
	md_service_spec_defaults(s);
	s->update->parallelism = 0;
}

static void goes_on(struct md_service_spec *s)
{
	md_service_spec_defaults(s);
	s->update->failure_action = MD_FAILURE_CONTINUE;
}

static void begin_update(struct world *w, void (*set)(struct md_service_spec *))
{
	three_nodes(w);
	world_add_service(w, "web", 3, set);
	world_run_for(w, 30 * NS_PER_SEC);
	world_update(w, "web", image2);
}

static void only_the_first_new_task_must_outlast_the_monitor(void **)
{
	static const struct {
		void (*set)(struct md_service_spec *);
		size_t old_left;
	} table[] = {
		{ NULL, 2 },     { start_first, 2 },   { is_global, 2 },   { checks_nothing, 2 },
		{ in_pairs, 1 }, { checks_health, 0 }, { all_at_once, 0 }, { goes_on, 0 },
	};
	for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
		struct world w;
		begin_update(&w, table[i].set);
		world_run_for(&w, 4 * NS_PER_SEC);
		assert_running(&w, "web", "bb:1", table[i].old_left);
		assert_int_equal(table[i].old_left > 0,
		                 streq(world_service(&w, "web")->update_status->message,
		                       "update in progress: waits for the first new task to stay up for 5s"));
		world_run_for(&w, 2 * NS_PER_SEC);
		assert_running(&w, "web", "bb:2", 3);
		world_close(&w);
	}
}

static void a_late_crash_costs_one_replica_also_under_a_new_leader(void **)
{
	struct world w;
	begin_update(&w, NULL);
	world_run_for(&w, 2 * NS_PER_SEC);
	world_new_leader(&w);
	world_run_for(&w, 2 * NS_PER_SEC);
	world_status(&w, newest(&w, "web")->meta.id, MD_TASK_FAILED, 0);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_PAUSED);
	assert_running(&w, "web", "bb:1", 2);
	world_close(&w);
}

/* ---- the order of a rollback ---- */

static void roll_back_by_hand(struct world *w)
{
	WORLD_EDIT(w, STORE_SERVICE, world_service(w, "web")->meta.id, struct md_service, s,
	           (md_history_keep(s, s->previous_spec, w->now), admission_swap_specs(s)));
	world_settle(w);
}

static void updates_first(struct md_service_spec *s)
{
	s->update = s->update ?: sch_new(&md_update_config_schema);
	s->update->order = MD_ORDER_START_FIRST;
}

static void updates_last(struct md_service_spec *s)
{
	s->update = s->update ?: sch_new(&md_update_config_schema);
	s->update->order = MD_ORDER_STOP_FIRST;
}

/* The world gives a new service all defaults, and so an order for rollbacks. */
static void add_with_rollback_order(struct world *w, void (*set)(struct md_service_spec *), int order)
{
	three_nodes(w);
	world_add_service(w, "web", 1, set);
	WORLD_EDIT(w, STORE_SERVICE, world_service(w, "web")->meta.id, struct md_service, s,
	           s->spec.rollback->order = order);
	world_run(w);
}

static void a_rollback_has_the_order_of_its_update(void **)
{
	static const struct {
		void (*before)(struct md_service_spec *), (*update)(struct md_service_spec *);
		int order, successor;
	} table[] = {
		{ updates_first, updates_first, MD_ORDER_UNSET, MD_TASK_RUNNING },
		{ NULL, updates_first, MD_ORDER_UNSET, MD_TASK_RUNNING },
		{ updates_first, updates_last, MD_ORDER_UNSET, MD_TASK_READY },
		{ updates_first, updates_first, MD_ORDER_STOP_FIRST, MD_TASK_READY },
		{ NULL, updates_last, MD_ORDER_START_FIRST, MD_TASK_RUNNING },
	};
	for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
		struct world w;
		add_with_rollback_order(&w, table[i].before, table[i].order);
		world_update(&w, "web", image2);
		WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "web")->meta.id, struct md_service, s,
		           table[i].update(&s->spec));
		world_run_for(&w, 30 * NS_PER_SEC);

		roll_back_by_hand(&w);
		assert_string_equal(newest(&w, "web")->spec.container->image, "bb:1");
		assert_int_equal(newest(&w, "web")->desired_state, table[i].successor);
		world_close(&w);
	}
}

static void a_rollback_of_the_leader_has_it_too(void **)
{
	struct world w;
	add_with_rollback_order(&w, NULL, MD_ORDER_UNSET);
	world_update(&w, "web", image2);
	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "web")->meta.id, struct md_service, s,
	           (updates_first(&s->spec), s->spec.update->failure_action = MD_FAILURE_ROLLBACK));
	world_run(&w);

	world_status(&w, newest(&w, "web")->meta.id, MD_TASK_FAILED, 0);
	world_settle(&w);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_ROLLBACK_STARTED);
	assert_true(update_starts_first(world_service(&w, "web")));
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_the_first_new_task_must_outlast_the_monitor),
		cmocka_unit_test(a_late_crash_costs_one_replica_also_under_a_new_leader),
		cmocka_unit_test(a_rollback_has_the_order_of_its_update),
		cmocka_unit_test(a_rollback_of_the_leader_has_it_too),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
