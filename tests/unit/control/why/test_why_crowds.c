/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What why says about the nodes of a stateful service's members, and when it suggests the label. */
#include "control/model/labels/stateful.h"
#include "control/model/objects/cluster.h"
#include "tests/support/why_world.h"

static void it_names_the_node_with_most_members_and_the_wait(void **)
{
	anew();
	web = add_service(1, "web", "");
	smap_set(&web->spec.labels, MD_LABEL_STATEFUL, "true");
	const struct md_stop_wait wait = { MD_STOP_DRAIN, MD_WAIT_MEMBER,
		                           .text = (char *)"member web.2 to be healthy" };
	add_task(web, MD_TASK_RUNNING, 100)->stop_wait = sch_dup(&md_stop_wait_schema, &wait);
	add_task(web, MD_TASK_STARTING, 1)->slot = 2;

	expect("web", "", "node n1 has most of the members, 2 of 2");
	expect("web", "", "the drain waits for member web.2 to be healthy");
}

static const char *advice_for(const char *hostname, const char *volume, const char *label)
{
	CLEAN_FREE char *spec =
		xasprintf("'ContainerSpec':{'Hostname':'%s','Mounts':[{'Type':'volume','Source':'%s','Target':'/d'}]}",
	                  hostname, volume);

	anew();
	struct md_cluster *cluster = store_tx_create(tx, STORE_CLUSTER, id('c', 1));
	cluster->level = STORE_LEVEL_OLDEST;
	web = add_service(1, "web", spec);
	if (label)
		smap_set(&web->spec.labels, MD_LABEL_STATEFUL, label);
	add_task(web, MD_TASK_RUNNING, 100);
	return strstr(assess("web"), "--label-add mesh.stateful=true");
}

static void it_suggests_the_label_for_names_and_volumes_by_slot(void **)
{
	assert_non_null(advice_for("db-{{.Task.Slot}}", "rows-{{.Task.Slot}}", NULL));
	assert_true(answer.well);

	assert_null(advice_for("db-{{.Task.Slot}}", "rows", NULL));
	assert_null(advice_for("db", "rows-{{.Task.Slot}}", NULL));
	assert_null(advice_for("{{.Task.ID}}-{{.Task.Slot}}", "rows-{{.Task.Slot}}", NULL));
	assert_null(advice_for("db-{{.Task.Slot}}", "rows-{{.Task.Slot}}", "false"));
	assert_null(advice_for("db-{{.Task.Slot}}", "rows-{{.Task.Slot}}", "true"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(it_names_the_node_with_most_members_and_the_wait),
		cmocka_unit_test(it_suggests_the_label_for_names_and_volumes_by_slot),
	};
	return cmocka_run_group_tests(tests, setup, teardown);
}
