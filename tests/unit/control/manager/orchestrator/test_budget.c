/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Steps with large tasks fit into an entry of the log, and no service holds the others up. */
#include "control/manager/orchestrator/step/budget.h"
#include "control/manager/store/size.h"
#include "tests/support/orch_services.h"

static struct world w;
static size_t spec_bytes; /* of the next large spec */
static size_t refused;    /* steps that were too large */

static void large(struct md_service_spec *s)
{
	strs_addf(&s->task.container->env, "A=%0*d", (int)spec_bytes, 0);
}

static void large_job(struct md_service_spec *s)
{
	large(s);
	s->mode.replicated_job = XNEW(struct md_replicated_job);
	*s->mode.replicated_job = (struct md_replicated_job){ { true, 100 }, { true, 100 } };
}

static void large_global(struct md_service_spec *s)
{
	large(s);
	s->mode.global = XNEW(struct md_empty);
}

static void large_global_without_room(struct md_service_spec *s)
{
	large_global(s);
	s->task.resources = XNEW(struct md_resource_requirements);
	s->task.resources->reservations = XNEW(struct md_resources);
	s->task.resources->reservations->memory_bytes = 1LL << 40;
}

static void all_at_once(struct md_service_spec *s)
{
	image2(s);
	s->update->parallelism = 0;
}

/* It refuses what Raft would. */
static void step(void)
{
	CLEAN_BUF struct buf cmd = { 0 };
	struct store_tx *tx = store_tx_new(w.s, w.now);
	w.wake = orch_step(w.b, tx);
	store_tx_encode(tx, &cmd);
	store_tx_free(tx);

	if (cmd.len <= STORE_COMMAND_BYTES_MAX) {
		assert_int_equal(store_apply(w.s, ++w.index, cmd.data, cmd.len, NULL), 0);
		return;
	}
	refused++;
	orch_retry(w.b);
}

static void settle(void)
{
	for (int steps = 0; orch_pending(w.b) || w.wake <= w.now; steps++) {
		assert_in_range(steps, 0, 200);
		step();
	}
}

static void run_for(int seconds)
{
	for (int i = 0; i < seconds; i++) {
		do
			settle();
		while (world_obey(&w));
		w.now += NS_PER_SEC;
	}
}

static size_t count_tasks(const char *service)
{
	return store_tasks_of_service(w.s, world_service(&w, service)->meta.id).n;
}

static void remove_service(const char *name)
{
	struct store_tx *tx = store_tx_new(w.s, w.now);
	store_tx_delete(tx, STORE_SERVICE, world_service(&w, name)->meta.id);
	assert_int_equal(world_commit(&w, tx), 0);
}

static void add_nodes(int n)
{
	for (int i = 0; i < n; i++) {
		CLEAN_FREE char *name = xasprintf("more%d", i);
		world_add_node(&w, name);
	}
}

static int setup(void **)
{
	three_nodes(&w);
	spec_bytes = 100000;
	refused = 0;
	return 0;
}

static int teardown(void **)
{
	world_close(&w);
	return 0;
}

static void many_services_start(void **)
{
	spec_bytes = 10000;
	for (int i = 0; i < 40; i++) {
		CLEAN_FREE char *name = xasprintf("worker%d", i);
		world_add_service(&w, name, 25, large);
	}
	run_for(1);
	assert_int_equal(store_count(w.s, STORE_TASK), 1000);
	assert_running(&w, "worker39", NULL, 25);
	assert_int_equal(refused, 0);
}

static void a_large_service_lives_its_life(void **)
{
	world_add_service(&w, "big", 100, large);
	run_for(1);
	assert_running(&w, "big", NULL, 100);

	for (size_t i = 0; i < 100; i++)
		world_status(&w, task_of(&w, "big", i)->meta.id, MD_TASK_FAILED, MD_TRAFFIC_NONE);
	run_for(10);
	assert_running(&w, "big", NULL, 100);

	world_update(&w, "big", all_at_once);
	settle();
	assert_int_equal(update_state(&w, "big"), MD_UPDATE_UPDATING);
	run_for(60);
	assert_running(&w, "big", "bb:2", 100);
	assert_int_equal(update_state(&w, "big"), MD_UPDATE_COMPLETED);

	remove_service("big");
	run_for(1);
	assert_int_equal(store_count(w.s, STORE_TASK), 0);
	assert_int_equal(refused, 0);
}

static void a_large_job_runs_again(void **)
{
	world_add_service(&w, "job", 0, large_job);
	run_for(1);
	world_update(&w, "job", image2);
	run_for(2);
	assert_running(&w, "job", "bb:2", 100);
	assert_running(&w, "job", "bb:1", 0);
	assert_int_equal(refused, 0);
}

static void a_large_global_service_leaves_its_nodes(void **)
{
	add_nodes(97);
	world_add_service(&w, "agent", 0, large_global);
	run_for(1);
	assert_running(&w, "agent", NULL, 100);

	struct store_tx *tx = store_tx_new(w.s, w.now);
	STORE_EACH(w.s, STORE_NODE, struct md_node, n)
		((struct md_node *)store_tx_edit(tx, STORE_NODE, n->meta.id))->spec.availability = MD_AVAIL_DRAIN;
	assert_int_equal(world_commit(&w, tx), 0);
	run_for(1);
	assert_running(&w, "agent", NULL, 0);
	assert_int_equal(refused, 0);
}

/* An attempt that changes nothing also costs budget. */
static void tasks_that_keep_waiting_let_the_leader_rest(void **)
{
	add_nodes(37);
	world_add_service(&w, "agent", 0, large_global_without_room);
	settle();
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "more36")->meta.id, struct md_node, n,
	           n->description.resources.memory_bytes = 1LL << 41);
	run_for(1);
	assert_running(&w, "agent", NULL, 1);
}

static void services_take_turns(void **)
{
	spec_bytes = 10000;
	world_add_service(&w, "first", 100000, large);
	world_add_service(&w, "beside", 1, NULL);
	step();
	assert_int_equal(count_tasks("beside"), 1);

	world_add_service(&w, "second", 100000, large);
	world_add_service(&w, "third", 100000, large);
	world_add_service(&w, "behind", 1, NULL);
	step();
	step();
	assert_int_equal(count_tasks("behind"), 1);
	assert_int_equal(task_of(&w, "behind", 0)->status.state, MD_TASK_ASSIGNED);
}

static void specs_of_megabytes_get_steps_of_their_own(void **)
{
	spec_bytes = 3500000;
	world_add_service(&w, "a", 2, large);
	world_add_service(&w, "b", 2, large);
	run_for(1);
	assert_running(&w, "a", NULL, 2);
	assert_running(&w, "b", NULL, 2);
	assert_int_equal(refused, 0);
}

static void a_stored_service_that_cannot_fit_is_set_aside(void **)
{
	CLEAN_STRS struct str_list names = { 0 };
	spec_bytes = 5000000;
	world_add_service(&w, "huge", 1, large);
	world_add_service(&w, "web", 1, NULL);
	run_for(70);
	assert_running(&w, "web", NULL, 1);
	assert_int_equal(refused, 2);
	oversized_names(w.b, &names);
	assert_true(names.n == 1 && streq(names.v[0], "huge"));

	strs_clear(&names);
	remove_service("huge");
	run_for(1);
	oversized_names(w.b, &names);
	assert_int_equal(names.n, 0);
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(many_services_start),
		T(a_large_service_lives_its_life),
		T(a_large_job_runs_again),
		T(a_large_global_service_leaves_its_nodes),
		T(tasks_that_keep_waiting_let_the_leader_rest),
		T(services_take_turns),
		T(specs_of_megabytes_get_steps_of_their_own),
		T(a_stored_service_that_cannot_fit_is_set_aside),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
