/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What why says about the nodes of a stateful service's members. */
#include "control/model/labels/stateful.h"
#include "tests/support/why_world.h"

static void it_names_the_node_with_most_members_and_the_wait(void **state)
{
	(void)state;
	anew();
	web = add_service(1, "web", "");
	smap_set(&web->spec.labels, MD_LABEL_STATEFUL, "true");
	add_task(web, MD_TASK_RUNNING, 100)->moving = true;
	add_task(web, MD_TASK_STARTING, 1)->slot = 2;

	expect("web", "", "node n1 has most of the members, 2 of 2");
	expect("web", "", "waits for member web.2 to be healthy");
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(it_names_the_node_with_most_members_and_the_wait) };
	return cmocka_run_group_tests(tests, setup, teardown);
}
