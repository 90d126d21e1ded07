/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Tasks that run and do not answer, wherever tasks are counted or ordered; and the restart of a single one. */
#include "control/manager/orchestrator/services/busy.h"
#include "control/manager/orchestrator/services/rebalance.h"
#include "control/manager/orchestrator/updates/replace.h"
#include "tests/support/orch_services.h"

/* The newest task of the slot that is to run, or NULL. */
static const struct md_task *in_slot(const struct world *w, uint64_t slot)
{
	const struct md_task *found = NULL;
	for (size_t i = 0; task_of(w, "web", i); i++)
		if (task_of(w, "web", i)->slot == slot && md_task_wanted(task_of(w, "web", i)))
			found = task_of(w, "web", i);
	return found;
}

static void report(struct world *w, uint64_t slot, enum dp_port_fault fault)
{
	WORLD_EDIT(w, STORE_TASK, in_slot(w, slot)->meta.id, struct md_task, t,
	           (void)dp_port_states_set(&t->status.faults, &(struct dp_port_state){ 80, fault }, 1));
}

/* Slot `sick` has this fault, and the others answer. */
static void begin(struct world *w, uint64_t replicas, void (*set)(struct md_service_spec *), uint64_t sick,
                  enum dp_port_fault fault)
{
	world_open(w, 1);
	world_add_service(w, "web", replicas, set);
	world_run(w);
	for (uint64_t slot = 1; slot <= replicas; slot++)
		report(w, slot, slot == sick ? fault : DP_PORT_ANSWERS);
	world_run(w);
}

static void scaling_down_keeps_the_tasks_that_answer(void **)
{
	struct world w;
	for (enum dp_port_fault fault = DP_PORT_NEVER_OPENED; fault <= DP_PORT_HUNG; fault++) {
		begin(&w, 2, NULL, 1, fault);
		set_scale(&w, "web", 1);
		world_run(&w);
		assert_null(in_slot(&w, 1));
		world_close(&w);
	}

	begin(&w, 3, NULL, 1, DP_PORT_HUNG); /* only one of these two is ejected */
	report(&w, 2, DP_PORT_HUNG);
	report(&w, 3, DP_PORT_STALLED);
	set_scale(&w, "web", 1);
	world_run(&w);
	assert_non_null(in_slot(&w, 3));
	world_close(&w);
}

static void a_stalled_task_whose_client_waits_stays(void **)
{
	struct world w;
	begin(&w, 2, NULL, 2, DP_PORT_STALLED);
	orch_may_ask(w.b);
	set_scale(&w, "web", 1);
	world_settle(&w);

	const struct md_task *t = in_slot(&w, 2);
	struct wire_busy_task works = { .busy = MD_BUSY_WORKS };
	mesh_id_set(works.task.s, t->meta.id);
	orch_busy(w.b, t->service.s, t->node.s, &(struct wire_busy){ .tasks = { .v = &works, .n = 1 } });
	orch_answered(w.b, t->service.s);
	world_run(&w);
	assert_null(in_slot(&w, 1));
	world_close(&w);
}

static void with_delay(struct md_service_spec *s)
{
	image2(s);
	s->update->delay = 10 * NS_PER_SEC;
}

static void an_update_begins_with_the_task_that_has_failed(void **)
{
	struct world w;
	for (enum dp_port_fault fault = DP_PORT_NEVER_OPENED; fault <= DP_PORT_HUNG; fault++) {
		bool failed = fault == DP_PORT_CLOSED || fault == DP_PORT_HUNG;
		begin(&w, 2, NULL, 2, fault);
		world_update(&w, "web", with_delay);
		world_run(&w);
		assert_running(&w, "web", "bb:2", 1);
		assert_string_equal(in_slot(&w, failed ? 2 : 1)->spec.container->image, "bb:2");
		world_close(&w);
	}
}

static void a_rebalance_moves_the_ejected_task(void **)
{
	struct world w;
	begin(&w, 2, NULL, 1, DP_PORT_HUNG);
	world_add_node(&w, "n1");
	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "web")->meta.id, struct md_service, s,
	           assert_int_equal(orch_rebalance(s, NULL), 0));
	world_run(&w);
	assert_string_equal(in_slot(&w, 1)->node.s, world_node(&w, "n1")->meta.id);
	assert_int_equal(world_service(&w, "web")->rebalance, 0);
	world_close(&w);
}

/* ---- service restart web.2 ---- */

static int restart(struct world *w, const struct md_task *t)
{
	struct store_tx *tx = store_tx_new(w->s, w->now);
	int rc = orch_replace_task(tx, t, NULL);
	assert_int_equal(world_commit(w, tx), 0);
	world_settle(w);
	return rc;
}

static void never_restarts(struct md_service_spec *s)
{
	md_service_spec_defaults(s);
	s->task.restart = s->task.restart ?: sch_new(&md_restart_policy_schema);
	s->task.restart->condition = MD_RESTART_NONE;
}

static void has_no_room_for_two(struct md_service_spec *s)
{
	start_first(s);
	s->task.placement = s->task.placement ?: sch_new(&md_placement_schema);
	s->task.placement->max_replicas = 2;
}

static void one_task_is_replaced_in_the_order_of_updates(void **)
{
	static const struct {
		void (*set)(struct md_service_spec *);
		enum dp_port_fault fault;
		bool first; /* the successor starts beside it */
	} rows[] = { { NULL },
		     { never_restarts },
		     { start_first, .first = true },
		     { start_first, DP_PORT_HUNG, true },
		     { has_no_room_for_two } };
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct world w;
		begin(&w, 2, rows[i].set, 2, rows[i].fault);
		assert_int_equal(restart(&w, in_slot(&w, 2)), 0);
		assert_true(md_task_wanted(task_of(&w, "web", 1)));
		assert_int_equal(task_of(&w, "web", 2)->desired_state, rows[i].first ? MD_TASK_RUNNING : MD_TASK_READY);
		world_new_leader(&w);
		world_run(&w);

		assert_running(&w, "web", NULL, 2);
		assert_ptr_equal(in_slot(&w, 1), task_of(&w, "web", 0));
		assert_ptr_equal(in_slot(&w, 2), task_of(&w, "web", 2));
		assert_int_equal(update_state(&w, "web"), MD_UPDATE_NONE);
		assert_int_equal(restart(&w, task_of(&w, "web", 1)), MESH_E_CONFLICT);
		world_close(&w);
	}
}

static void a_task_stays_until_its_successor_can_run(void **)
{
	struct world w;
	begin(&w, 1, NULL, 0, 0);
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n0")->meta.id, struct md_node, n,
	           n->spec.availability = MD_AVAIL_PAUSE);
	assert_int_equal(restart(&w, in_slot(&w, 1)), 0);
	world_run(&w);
	assert_true(md_task_wanted(task_of(&w, "web", 0)));
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n0")->meta.id, struct md_node, n,
	           n->spec.availability = MD_AVAIL_ACTIVE);
	world_run(&w);
	assert_running(&w, "web", NULL, 1);
	assert_false(md_task_wanted(task_of(&w, "web", 0)));
	world_close(&w);
}

static void a_task_that_none_like_it_could_follow_stays(void **)
{
	struct world w;
	begin(&w, 2, NULL, 0, 0);
	world_update(&w, "web", with_delay);
	world_add_service(&w, "job", 0, is_global_job);
	world_run(&w);
	assert_int_equal(restart(&w, in_slot(&w, 2)), MESH_E_CONFLICT);
	assert_int_equal(restart(&w, task_of(&w, "job", 0)), MESH_E_INVALID);
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n0")->meta.id, struct md_node, n,
	           n->status.state = MD_NODE_DISCONNECTED);
	assert_int_equal(restart(&w, in_slot(&w, 1)), MESH_E_CONFLICT);
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(scaling_down_keeps_the_tasks_that_answer),
		cmocka_unit_test(a_stalled_task_whose_client_waits_stays),
		cmocka_unit_test(an_update_begins_with_the_task_that_has_failed),
		cmocka_unit_test(a_rebalance_moves_the_ejected_task),
		cmocka_unit_test(one_task_is_replaced_in_the_order_of_updates),
		cmocka_unit_test(a_task_stays_until_its_successor_can_run),
		cmocka_unit_test(a_task_that_none_like_it_could_follow_stays),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
