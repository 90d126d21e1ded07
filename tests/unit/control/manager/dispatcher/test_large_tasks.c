/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The dispatcher's writes and messages are bounded by bytes. */
#include "control/manager/store/size.h"
#include "tests/support/disp_world.h"

/* Adds tasks with so many bytes of variables to n2. */
static void add_large_tasks(struct world *w, int count, int bytes)
{
	struct store_tx *tx = begin(w);
	for (int n = 2; n < 2 + count; n++) {
		add_task(tx, n, 2);
		struct md_task *t = store_tx_edit(tx, STORE_TASK, id_of('t', n));
		t->spec.container = sch_new(&md_container_spec_schema);
		strs_addf(&t->spec.container->env, "A=%0*d", bytes, 0);
	}
	commit_tx(w->store, tx);
}

static void settle_in_small_steps(struct world *w)
{
	for (int steps = 0; disp_pending(w->d); steps++) {
		CLEAN_BUF struct buf cmd = { 0 };
		struct store_tx *tx = begin(w);
		(void)disp_step(w->d, tx, w->now);
		store_tx_encode(tx, &cmd);
		assert_in_range(cmd.len, 0, STORE_COMMAND_BYTES_MAX / 2);
		assert_in_range(steps, 0, 100);
		commit_tx(w->store, tx);
		disp_settled(w->d, true);
	}
}

/* Takes all messages. None may be larger than max_bytes, and the last must let the node apply them. */
static size_t count_sent_tasks(struct world *w, size_t max_bytes)
{
	node_id node;
	struct wire_assign a;
	size_t tasks = 0;
	bool more = false;

	while (disp_next(w->d, &node, &a)) {
		assert_in_range(encoded_bytes(&wire_assign_schema, &a), 0, max_bytes);
		tasks += a.tasks.n;
		more = a.more;
		sch_clear(&wire_assign_schema, &a);
	}
	assert_false(more);
	return tasks;
}

static void large_configs_wait_for_the_connection(void **state)
{
	struct world *w = *state;
	struct store_tx *tx = begin(w);
	struct md_config *c = store_tx_create(tx, STORE_CONFIG, id_of('c', 1));
	str_set(&c->spec.name, "large");
	c->spec.data = (struct bytes){ xcalloc(3 << 20, 1), 3 << 20 };
	for (int n = 2; n <= 8; n++) {
		add_task(tx, n, 2);
		struct md_task *t = store_tx_edit(tx, STORE_TASK, id_of('t', n));
		t->spec.container = sch_new(&md_container_spec_schema);
		mesh_id_set(LIST_ADD(&t->spec.container->configs)->config.s, id_of('c', 1));
		t->status.state = n <= 6 ? MD_TASK_ASSIGNED : MD_TASK_FAILED;
	}
	commit_tx(w->store, tx);
	connect_node(w, 2);

	disp_congested(w->d, id_of('n', 2));
	assert_int_equal(count_sent_tasks(w, 0), 0);
	disp_drained(w->d, id_of('n', 2));
	size_t tasks = count_sent_tasks(w, 4 << 20);
	assert_int_equal(tasks, 7);
}

static void reports_of_large_tasks_take_several_steps(void **state)
{
	struct world *w = *state;
	SCH_LOCAL(wire_status, report);
	add_large_tasks(w, 40, 300000);
	for (int n = 2; n < 42; n++) {
		struct wire_task_status *t = LIST_ADD(&report.tasks);
		mesh_id_set(t->task.s, id_of('t', n));
		t->status.state = MD_TASK_RUNNING;
	}
	disp_status(w->d, id_of('n', 2), &report);
	settle_in_small_steps(w);

	struct store_tx *tx = begin(w);
	for (int n = 2; n < 42; n++) {
		struct md_task *t = store_tx_edit(tx, STORE_TASK, id_of('t', n));
		assert_int_equal(t->status.state, MD_TASK_RUNNING);
		t->desired_state = MD_TASK_SHUTDOWN;
	}
	commit_tx(w->store, tx);
	settle_in_small_steps(w);
	for (int n = 2; n < 42; n++)
		assert_true(((const struct md_task *)store_get(w->store, STORE_TASK, id_of('t', n)))->drained);
}

static void large_tasks_take_several_messages(void **state)
{
	struct world *w = *state;
	add_large_tasks(w, 40, 500000);
	connect_node(w, 2);
	assert_int_equal(count_sent_tasks(w, 4 << 20), 40);
}

static void a_task_beyond_a_frame_is_rejected(void **state)
{
	struct world *w = *state;
	add_large_tasks(w, 65, 1);
	struct store_tx *tx = begin(w);
	struct md_config *c = store_tx_create(tx, STORE_CONFIG, id_of('c', 1));
	c->spec.data = (struct bytes){ xcalloc(950000, 1), 950000 };
	struct md_task *fits = store_tx_edit(tx, STORE_TASK, id_of('t', 65));
	struct md_task *beyond = store_tx_edit(tx, STORE_TASK, id_of('t', 66));
	for (int i = 0; i < 17; i++)
		mesh_id_set(LIST_ADD(&fits->spec.container->configs)->config.s, id_of('c', 1));
	for (int i = 0; i < 18; i++)
		mesh_id_set(LIST_ADD(&beyond->spec.container->configs)->config.s, id_of('c', 1));
	commit_tx(w->store, tx);

	connect_node(w, 2);
	assert_int_equal(count_sent_tasks(w, 16 << 20), 64);
	step(w);
	const struct md_task *t = store_get(w->store, STORE_TASK, id_of('t', 66));
	assert_int_equal(t->status.state, MD_TASK_REJECTED);
	assert_non_null(strstr(t->status.err, "may take 16380 KiB"));
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(large_configs_wait_for_the_connection),
		T(reports_of_large_tasks_take_several_steps),
		T(large_tasks_take_several_messages),
		T(a_task_beyond_a_frame_is_rejected),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
