/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The members of a stateful service move with their volumes one at a time. */
#include "control/model/labels/ready.h"
#include "control/model/labels/stateful.h"
#include "tests/support/move_steps.h"

static void database(struct md_service_spec *s)
{
	shape = (struct shape){ .volumes = { "part-{{.Task.Slot}}" } };
	with_shape(s);
	smap_set(&s->labels, MD_LABEL_STATEFUL, "true");
	smap_set(&s->labels, MD_LABEL_READY, "check");
}

static void two_drains_take_turns_and_the_primary_last(void **)
{
	struct moves x;
	moves_open(&x, 1);
	moves_spread(&x);
	world_add_service(&x.w, "db", 2, database);
	run_s(&x, 2);
	assert_that(&x, runs_on(&x, "db", 1) == 0 && runs_on(&x, "db", 2) == 1);

	const struct md_task *primary = store_tasks_of_node(x.w.s, x.nodes[0].id).v[0];
	WORLD_EDIT(&x.w, STORE_TASK, primary->meta.id, struct md_task, t, {
		t->status.readiness = XNEW(struct md_readiness);
		t->status.readiness->ready = true;
	});

	EDIT_NODE(&x, 0, n->spec.availability = MD_AVAIL_DRAIN);
	EDIT_NODE(&x, 1, n->spec.availability = MD_AVAIL_DRAIN);
	for (int i = 0; i < 300; i++) {
		tick(&x);
		assert_that(&x, runs_on(&x, "db", 1) == 0 || runs_on(&x, "db", 2) > 1);
	}
	assert_that(&x, runs_on(&x, "db", 1) + runs_on(&x, "db", 2) == 2 + 3);
	moves_close(&x);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(two_drains_take_turns_and_the_primary_last) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
