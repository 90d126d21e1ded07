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

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(reports_of_large_tasks_take_several_steps),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
