/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which tasks go to a node whose disk is nearly full. */
#include "control/model/volumes/volumes.h"
#include "tests/support/orch_services.h"

static void set_disk(struct world *w, const char *node, enum md_disk_state state)
{
	static char why[] = "1MB of 1GB are free in /d";
	const struct md_disk disk = { state, why };
	WORLD_EDIT(w, STORE_NODE, world_node(w, node)->meta.id, struct md_node, n, {
		sch_free(&md_disk_schema, n->description.disk);
		n->description.disk = state ? sch_dup(&md_disk_schema, &disk) : NULL;
	});
	world_run(w);
}

static void is_global(struct md_service_spec *s)
{
	s->mode.global = XNEW(struct md_empty);
}

static void has_volume(struct md_service_spec *s)
{
	*LIST_ADD(&s->task.container->mounts) =
		(struct md_mount){ .type = MD_MOUNT_VOLUME, .source = xstrdup("data"), .target = xstrdup("/data") };
}

static void tasks_stay_and_successors_go_where_there_is_room(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "web", 3, NULL);
	world_run(&w);
	set_disk(&w, "n1", MD_DISK_NEARLY_FULL);
	set_scale(&w, "web", 7);
	world_run(&w);
	assert_running(&w, "web", NULL, 7);
	assert_int_equal(on_node(&w, "n1"), 1);
	world_update(&w, "web", image2);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "web", "bb:2", 7);
	assert_int_equal(on_node(&w, "n1"), 0);
	world_close(&w);
}

static void a_single_node_keeps_its_services_going_and_takes_no_more(void **)
{
	struct world w;
	world_open(&w, 1);
	world_add_service(&w, "web", 1, NULL);
	world_run(&w);
	set_disk(&w, "n0", MD_DISK_NEARLY_FULL);
	world_status(&w, newest(&w, "web")->meta.id, MD_TASK_FAILED, MD_TRAFFIC_NONE);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "web", NULL, 1);
	world_update(&w, "web", image2);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "web", "bb:2", 1);

	set_scale(&w, "web", 2);
	world_add_service(&w, "new", 1, NULL);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_int_equal(on_node(&w, "n0"), 1);
	assert_string_equal(newest(&w, "new")->status.err, "no suitable node (insufficient disk space on 1 node)");
	assert_string_equal(newest(&w, "new")->status.message,
	                    "pending task scheduling: the disk of n0 is nearly full: 1MB of 1GB are free in /d");
	set_disk(&w, "n0", MD_DISK_OK);
	assert_int_equal(on_node(&w, "n0"), 3);
	world_close(&w);
}

static void on_a_full_disk_an_update_stops_nothing(void **)
{
	struct world w;
	world_open(&w, 1);
	world_add_service(&w, "web", 1, NULL);
	world_run(&w);
	set_disk(&w, "n0", MD_DISK_FULL);
	world_update(&w, "web", image2);
	world_run_for(&w, 600 * NS_PER_SEC);
	assert_running(&w, "web", "bb:1", 1);
	set_disk(&w, "n0", MD_DISK_NEARLY_FULL);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "web", "bb:2", 1);
	world_close(&w);
}

static void a_global_service_is_updated_there_but_not_begun(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "agent", 0, is_global);
	world_run(&w);
	set_disk(&w, "n1", MD_DISK_NEARLY_FULL);
	world_update(&w, "agent", image2);
	world_add_service(&w, "new", 0, is_global);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "agent", "bb:2", 3);
	assert_running(&w, "new", NULL, 2);
	world_close(&w);
}

static void a_task_stays_with_its_volume(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "db", 1, has_volume);
	world_run(&w);
	node_id home = newest(&w, "db")->node;
	CLEAN_FREE char *name =
		xstrdup(((const struct md_node *)store_get(w.s, STORE_NODE, home.s))->description.hostname);
	set_disk(&w, name, MD_DISK_NEARLY_FULL);
	world_update(&w, "db", image2);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "db", "bb:2", 1);
	assert_int_equal(on_node(&w, name), 1);
	/* Without an earlier task, too. */
	set_scale(&w, "db", 0);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_null(task_of(&w, "db", 0));
	set_scale(&w, "db", 1);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "db", NULL, 1);
	assert_int_equal(on_node(&w, name), 1);
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(tasks_stay_and_successors_go_where_there_is_room),
		cmocka_unit_test(a_single_node_keeps_its_services_going_and_takes_no_more),
		cmocka_unit_test(on_a_full_disk_an_update_stops_nothing),
		cmocka_unit_test(a_global_service_is_updated_there_but_not_begun),
		cmocka_unit_test(a_task_stays_with_its_volume),
	};
	return cmocka_run_group_tests_name("last resort", tests, NULL, NULL);
}
