/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which tasks go when a service needs fewer. */
#include "control/manager/orchestrator/services/busy.h"
#include "tests/support/orch_services.h"

static void start(struct world *w, uint64_t replicas, uint64_t then)
{
	three_nodes(w);
	orch_may_ask(w->b);
	world_add_service(w, "web", replicas, NULL);
	world_run(w);
	set_scale(w, "web", then);
	world_run(w);
}

static const struct md_task *in_slot(const struct world *w, uint64_t slot)
{
	for (size_t i = 0; task_of(w, "web", i); i++)
		if (task_of(w, "web", i)->slot == slot)
			return task_of(w, "web", i);
	return NULL;
}

/* The node of the task in slot `by` says so of the task in slot `of`. */
static void say(struct world *w, uint64_t by, uint64_t of, enum md_busy busy)
{
	struct wire_busy_task x = { .busy = busy };
	mesh_id_set(x.task.s, in_slot(w, of)->meta.id);
	orch_busy(w->b, world_service(w, "web")->meta.id, in_slot(w, by)->node.s,
	          &(struct wire_busy){ .tasks = { .v = &x, .n = 1 } });
}

static void idle_tasks_go_first(void **)
{
	struct world w;
	service_id asked;
	start(&w, 3, 2);
	assert_true(orch_next_question(w.b, &asked));
	assert_false(orch_next_question(w.b, &(service_id){ 0 }));
	assert_running(&w, "web", NULL, 3);
	say(&w, 3, 3, MD_BUSY_WORKS);
	say(&w, 2, 2, MD_BUSY_CONNECTED);
	say(&w, 2, 1, MD_BUSY_WORKS); /* not its own */
	orch_answered(w.b, asked.s);
	world_run(&w);
	assert_running(&w, "web", NULL, 2);
	assert_null(in_slot(&w, 1));
	/* The next time it asks again. */
	set_scale(&w, "web", 1);
	world_run(&w);
	assert_true(orch_next_question(w.b, &asked));
	say(&w, 3, 3, MD_BUSY_WORKS);
	say(&w, 2, 2, MD_BUSY_CONNECTED);
	orch_answered(w.b, asked.s);
	world_run(&w);
	assert_null(in_slot(&w, 2));
	assert_non_null(in_slot(&w, 3));
	world_close(&w);
}

static void a_node_that_does_not_answer_costs_two_seconds(void **)
{
	struct world w;
	start(&w, 3, 1);
	say(&w, 3, 3, MD_BUSY_WORKS);
	world_run_for(&w, NS_PER_SEC);
	assert_running(&w, "web", NULL, 3);
	world_run_for(&w, NS_PER_SEC);
	assert_running(&w, "web", NULL, 1);
	assert_non_null(in_slot(&w, 3));
	world_close(&w);
}

static void nobody_is_asked_without_a_choice(void **)
{
	struct world w;
	start(&w, 3, 0);
	assert_running(&w, "web", NULL, 0);
	set_scale(&w, "web", 3);
	world_run(&w);
	WORLD_EDIT(&w, STORE_NODE, in_slot(&w, 1)->node.s, struct md_node, n, n->status.state = MD_NODE_DISCONNECTED);
	set_scale(&w, "web", 2);
	world_run(&w);
	assert_false(md_task_wanted(in_slot(&w, 1)));
	assert_false(orch_next_question(w.b, &(service_id){ 0 }));
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(idle_tasks_go_first),
		cmocka_unit_test(a_node_that_does_not_answer_costs_two_seconds),
		cmocka_unit_test(nobody_is_asked_without_a_choice),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
