/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The orchestrator: services are made, scaled and removed; tasks fail, and nodes are lost and drained. */
#include "control/manager/swarm/bootstrap.h"
#include "control/manager/orchestrator/placement/room.h"
#include "control/model/objects/network.h"
#include "tests/support/orch_services.h"

static void create_scale_remove(void **)
{
	struct world w;
	three_nodes(&w);
	char id[MESH_ID_LEN + 1];
	mesh_id_set(id, world_add_service(&w, "web", 6, publish));
	/* One step assigns all tasks in one command. */
	assert_true(world_step(&w));
	for (size_t i = 0; i < 6; i++) {
		assert_int_equal(task_of(&w, "web", i)->status.state, MD_TASK_ASSIGNED);
		assert_int_equal(task_of(&w, "web", i)->slot, i + 1);
	}
	world_run(&w);
	assert_running(&w, "web", NULL, 6);
	assert_int_equal(on_node(&w, "n0"), 2);
	assert_int_equal(on_node(&w, "n1"), 2);
	assert_int_equal(on_node(&w, "n2"), 2);
	const struct md_service *s = world_service(&w, "web");
	assert_int_equal(s->endpoint.ports.v[0].published, 30000);
	assert_int_equal(s->endpoint.ports.v[1].published, 8081);
	assert_int_equal(s->endpoint.vips.n, 1);
	assert_string_equal(task_of(&w, "web", 0)->attachments.v[0].network.s, s->endpoint.vips.v[0].network.s);

	set_scale(&w, "web", 2);
	world_run(&w);
	assert_running(&w, "web", NULL, 2);
	assert_int_equal(store_tasks_of_service(w.s, id).n, 2);
	assert_true(on_node(&w, "n0") < 2 && on_node(&w, "n1") < 2 && on_node(&w, "n2") < 2);

	struct store_tx *tx = store_tx_new(w.s, w.now);
	store_tx_delete(tx, STORE_SERVICE, id);
	assert_int_equal(world_commit(&w, tx), 0);
	world_run(&w);
	assert_int_equal(store_tasks_of_service(w.s, id).n, 0);
	/* Its ports and addresses can be used again. */
	world_add_service(&w, "two", 1, publish);
	world_run(&w);
	assert_running(&w, "two", NULL, 1);
	assert_int_equal(world_service(&w, "two")->endpoint.ports.v[1].published, 8081);
	world_close(&w);
}

static void failed_task_is_replaced_after_the_delay(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "web", 2, NULL);
	world_run(&w);
	const struct md_task *t = task_of(&w, "web", 0);
	uint64_t slot = t->slot;
	world_status(&w, t->meta.id, MD_TASK_FAILED, 0);
	world_run(&w);
	assert_running(&w, "web", NULL, 1);
	assert_int_equal(store_tasks_of_service(w.s, world_service(&w, "web")->meta.id).n, 3);
	const struct md_task *next = task_of(&w, "web", 2);
	assert_int_equal(next->slot, slot);
	assert_int_equal(next->desired_state, MD_TASK_READY);
	assert_int_equal(next->status.state, MD_TASK_READY);
	world_run_for(&w, 4 * NS_PER_SEC);
	assert_running(&w, "web", NULL, 1);
	world_run_for(&w, 1 * NS_PER_SEC);
	assert_running(&w, "web", NULL, 2);
	world_close(&w);
}

static void lost_and_drained_nodes(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "web", 6, NULL);
	world_run(&w);
	char n1[MESH_ID_LEN + 1];
	mesh_id_set(n1, world_node(&w, "n1")->meta.id);
	WORLD_EDIT(&w, STORE_NODE, n1, struct md_node, n, n->status.state = MD_NODE_DOWN);
	world_run(&w);
	assert_running(&w, "web", NULL, 6);
	assert_int_equal(on_node(&w, "n1"), 0);
	/* The node returns: its old tasks are stopped, and no task moves back. */
	WORLD_EDIT(&w, STORE_NODE, n1, struct md_node, n, n->status.state = MD_NODE_READY);
	world_run(&w);
	assert_running(&w, "web", NULL, 6);
	struct store_list l = store_tasks_of_node(w.s, n1);
	for (size_t i = 0; i < l.n; i++)
		assert_int_equal(((const struct md_task *)l.v[i])->status.state, MD_TASK_SHUTDOWN);
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n2")->meta.id, struct md_node, n,
	           n->spec.availability = MD_AVAIL_DRAIN);
	world_run(&w);
	assert_running(&w, "web", NULL, 6);
	assert_int_equal(on_node(&w, "n2"), 0);
	assert_int_equal(on_node(&w, "n1"), 3);
	/* Removing the node removes its tasks. */
	struct store_tx *tx = store_tx_new(w.s, w.now);
	store_tx_delete(tx, STORE_NODE, n1);
	assert_int_equal(world_commit(&w, tx), 0);
	world_run(&w);
	assert_running(&w, "web", NULL, 6);
	assert_int_equal(on_node(&w, "n0"), 6);
	l = store_tasks_of_node(w.s, n1);
	for (size_t i = 0; i < l.n; i++)
		assert_true(md_task_ended(l.v[i]));
	world_close(&w);
}

/*
 * With start-first, the last task on a drained node stops when its successor serves. On a lost node it is replaced at
 * once.
 */
static void drain_starts_first(void **)
{
	struct world w;
	char id[MESH_ID_LEN + 1];
	three_nodes(&w);
	world_add_service(&w, "web", 1, start_first);
	world_run(&w);
	mesh_id_set(id, task_of(&w, "web", 0)->node.s);
	WORLD_EDIT(&w, STORE_NODE, id, struct md_node, n, n->spec.availability = MD_AVAIL_DRAIN);
	world_settle(&w);
	assert_int_equal(store_count(w.s, STORE_TASK), 2);
	assert_running(&w, "web", NULL, 1); /* the old one */
	world_run(&w);
	assert_running(&w, "web", NULL, 1);
	assert_int_equal(task_of(&w, "web", 0)->status.state, MD_TASK_SHUTDOWN);
	assert_string_not_equal(task_of(&w, "web", 1)->node.s, id);
	mesh_id_set(id, task_of(&w, "web", 1)->node.s);
	WORLD_EDIT(&w, STORE_NODE, id, struct md_node, n, n->status.state = MD_NODE_DOWN);
	world_settle(&w);
	assert_int_equal(task_of(&w, "web", 1)->desired_state, MD_TASK_SHUTDOWN);
	assert_int_equal(store_count(w.s, STORE_TASK), 3);
	world_close(&w);
}

static void no_restart(struct md_service_spec *s)
{
	md_service_spec_defaults(s);
	s->task.restart->condition = MD_RESTART_ON_FAILURE;
	s->task.restart->delay.v = 0;
	s->task.restart->max_attempts.v = 3;
}

static void restart_policy(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "web", 1, no_restart);
	world_run(&w);
	for (int i = 0; i < 10; i++) {
		world_status(&w, newest(&w, "web")->meta.id, MD_TASK_FAILED, 0);
		w.now += NS_PER_SEC;
		world_run(&w);
		if (i == 1)
			world_new_leader(&w);
	}
	/* One task and three restarts. */
	assert_running(&w, "web", NULL, 0);
	assert_int_equal(store_count(w.s, STORE_TASK), 4);
	/* A new spec resets the attempts. A task that ends with success is not restarted. */
	world_update(&w, "web", image2);
	world_run(&w);
	assert_running(&w, "web", "bb:2", 1);
	world_status(&w, newest(&w, "web")->meta.id, MD_TASK_COMPLETE, 0);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "web", NULL, 0);
	world_close(&w);
}

static void crash_loop_keeps_delay_and_history(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "web", 1, NULL);
	world_run(&w);
	int64_t begin = w.now;
	for (int i = 0; i < 20; i++) {
		/* A task is rejected while its restart delay runs, as with a missing image. */
		world_status(&w, newest(&w, "web")->meta.id, MD_TASK_REJECTED, 0);
		world_settle(&w);
		assert_true(store_count(w.s, STORE_TASK) <= 5);
		w.now = w.wake != INT64_MAX && w.wake > w.now ? w.wake : w.now;
		world_settle(&w);
	}
	assert_true(w.now - begin >= 18 * 5 * NS_PER_SEC);
	world_close(&w);
}

static void the_delay_holds_without_a_history(void **)
{
	struct world w;
	three_nodes(&w);
	WORLD_EDIT(&w, STORE_CLUSTER, store_cluster(w.s)->meta.id, struct md_cluster, c,
	           c->spec.orchestration.task_history = ((struct opt_i64){ true, 0 }));
	world_add_service(&w, "web", 1, NULL);
	world_run(&w);
	world_status(&w, newest(&w, "web")->meta.id, MD_TASK_FAILED, 0);
	world_run_for(&w, 4 * NS_PER_SEC);
	assert_running(&w, "web", NULL, 0);
	world_run_for(&w, 2 * NS_PER_SEC);
	assert_running(&w, "web", NULL, 1);
	assert_int_equal(store_count(w.s, STORE_TASK), 1);
	world_close(&w);
}

/* A clock that was an hour fast is set back: tasks must not wait an hour for their restart. */
static void a_clock_set_back_holds_nothing_up(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "web", 1, NULL);
	world_run(&w);
	for (int i = 0; i < 3; i++) {
		world_status(&w, newest(&w, "web")->meta.id, MD_TASK_FAILED, 0);
		world_settle(&w);
		w.now -= 3600 * NS_PER_SEC;
		if (i == 1)
			world_new_leader(&w);
		world_run_for(&w, 10 * NS_PER_SEC);
		assert_running(&w, "web", NULL, 1);
	}
	world_update(&w, "web", image2);
	world_settle(&w);
	w.now -= 3600 * NS_PER_SEC;
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "web", "bb:2", 1);
	assert_int_equal(((const struct md_service *)store_by_name(w.s, STORE_SERVICE, "web"))->update_status->state,
	                 MD_UPDATE_COMPLETED);
	world_close(&w);
}

static void big_service_goes_in_pieces(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "web", 3500, publish);
	size_t commits = w.commits;
	world_settle(&w);
	assert_true(w.commits - commits >= 4);
	world_run(&w);
	assert_running(&w, "web", NULL, 3500);
	assert_true(on_node(&w, "n0") >= 1166 && on_node(&w, "n0") <= 1167);
	commits = w.commits;
	set_scale(&w, "web", 10);
	world_settle(&w);
	assert_true(w.commits - commits >= 4);
	world_run(&w);
	assert_running(&w, "web", NULL, 10);
	assert_int_equal(store_count(w.s, STORE_TASK), 10);
	set_scale(&w, "web", 2500);
	world_run(&w);
	struct store_tx *tx = store_tx_new(w.s, w.now);
	store_tx_delete(tx, STORE_SERVICE, world_service(&w, "web")->meta.id);
	assert_int_equal(world_commit(&w, tx), 0);
	world_run(&w);
	assert_int_equal(store_count(w.s, STORE_TASK), 0);
	world_close(&w);
}

static void refused_steps_leave_no_trace(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "web", 4, publish);
	for (int i = 0; i < 3; i++) {
		struct store_tx *tx = store_tx_new(w.s, w.now);
		(void)orch_step(w.b, tx);
		assert_true(store_tx_changes(tx) > 0);
		store_tx_free(tx);
		orch_retry(w.b);
	}
	world_run(&w);
	assert_running(&w, "web", NULL, 4);
	for (size_t i = 0; i < 4; i++)
		for (size_t j = 0; j < i; j++)
			assert_string_not_equal(task_of(&w, "web", i)->attachments.v[0].addresses.v[0],
			                        task_of(&w, "web", j)->attachments.v[0].addresses.v[0]);
	assert_true(on_node(&w, "n0") && on_node(&w, "n1") && on_node(&w, "n2"));
	world_close(&w);
}

static void nowhere(struct md_service_spec *s)
{
	s->task.placement = sch_new(&md_placement_schema);
	strs_add(&s->task.placement->constraints, "node.labels.none==there");
}

static void on_ssd(struct md_service_spec *s)
{
	s->task.placement = sch_new(&md_placement_schema);
	strs_add(&s->task.placement->constraints, "node.labels.disk==ssd");
}

/* A step tries to place some of many tasks that wait, and the next ones the others. */
static void one_task_waits_behind_many(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "many", 11000, nowhere);
	world_settle(&w);
	world_add_service(&w, "one", 1, on_ssd);
	world_settle(&w);
	assert_false(orch_pending(w.b));
	for (int leaders = 0; leaders < 2; leaders++) {
		assert_running(&w, "one", NULL, 0);
		WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n1")->meta.id, struct md_node, n,
		           smap_set(&n->spec.labels, "disk", "ssd"));
		if (leaders)
			world_new_leader(&w);
		world_run(&w);
		assert_false(orch_pending(w.b));
		assert_running(&w, "one", NULL, 1);
		WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n1")->meta.id, struct md_node, n,
		           smap_set(&n->spec.labels, "disk", "hdd"));
		world_run(&w);
	}
	world_close(&w);
}

/* Tasks come and go while a new leader learns of them: its records are those of one that learns of them afterwards. */
static void tasks_change_while_it_learns_of_them(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "web", 9, publish);
	world_run(&w);
	network_id id = task_of(&w, "web", 0)->attachments.v[0].network;
	const char *net = id.s;
	for (size_t pause = 0; pause < 6; pause++) {
		size_t used, used_after, total;
		struct orch *b = orch_new(w.s, &w.rng);
		(void)orch_learn(b, pause);
		assert_false(orch_network_usage(b, net, &used, &total));
		world_status(&w, task_of(&w, "web", pause)->meta.id, MD_TASK_FAILED, 0);
		set_scale(&w, "web", 6 + pause % 4);
		world_run_for(&w, 10 * NS_PER_SEC);
		assert_true(orch_learn(b, SIZE_MAX));
		struct orch *after = orch_new(w.s, &w.rng);
		assert_true(orch_learn(after, SIZE_MAX));
		assert_true(orch_network_usage(b, net, &used, &total));
		assert_true(orch_network_usage(after, net, &used_after, &total));
		assert_int_equal(used, used_after);
		assert_true(used >= 6 + pause % 4);
		orch_free(after);
		orch_free(b);
	}
	world_close(&w);
}

/* So that published ports answer on nodes that have no IPv4 address. */
static void the_first_ingress_network_has_ipv6_where_nodes_do(void **)
{
	static const struct {
		const char *addr;
		bool ipv6;
	} rows[] = { { "172.31.0.1", false }, { "fd31::b", true } };
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct world w = { .s = store_new() };
		struct md_cluster c = { 0 };
		struct md_node n = { .spec.role = MD_ROLE_MANAGER, .status.addr = xstrdup(rows[i].addr) };
		struct store_tx *tx = store_tx_new(w.s, 1);
		mesh_rng_seed(&w.rng, 1);
		orch_bootstrap(tx, &c, &n, &w.rng);
		assert_int_equal(world_commit(&w, tx), 0);
		const struct md_network *net = store_by_name(w.s, STORE_NETWORK, "ingress");
		assert_non_null(net);
		assert_int_equal(net->spec.ipv6_enabled, rows[i].ipv6);
		assert_int_equal(net->ipam.configs.n, rows[i].ipv6 ? 2 : 1);
		sch_clear(&md_node_schema, &n);
		store_free(w.s);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(create_scale_remove),
		cmocka_unit_test(failed_task_is_replaced_after_the_delay),
		cmocka_unit_test(lost_and_drained_nodes),
		cmocka_unit_test(drain_starts_first),
		cmocka_unit_test(restart_policy),
		cmocka_unit_test(crash_loop_keeps_delay_and_history),
		cmocka_unit_test(the_delay_holds_without_a_history),
		cmocka_unit_test(a_clock_set_back_holds_nothing_up),
		cmocka_unit_test(big_service_goes_in_pieces),
		cmocka_unit_test(refused_steps_leave_no_trace),
		cmocka_unit_test(one_task_waits_behind_many),
		cmocka_unit_test(tasks_change_while_it_learns_of_them),
		cmocka_unit_test(the_first_ingress_network_has_ipv6_where_nodes_do),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
