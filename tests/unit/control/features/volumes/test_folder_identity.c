/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A task starts on the data that its service has had, or on other data that the owner has chosen, or it waits. */
#include "tests/support/folder_world.h"

#include "control/features/volumes/external.h"

static void say(struct world *w, const char *node, const struct wire_volumes *disk)
{
	volumes_report(w->b, world_node(w, node)->meta.id, disk);
	run(w);
}

/* The node says what it has at /p/data, and lists no volume. */
static void answer(struct world *w, const char *node, int64_t size)
{
	struct wire_path look = { .path = (char *)"/p/data", .has_files = size > 0, .size = size };
	say(w, node, &(struct wire_volumes){ .paths = { &look, 1 } });
}

/* n1 lists the folder so. */
static void lists(struct world *w, struct wire_volume v)
{
	CLEAN_FREE char *name = folder_name("/p/data");
	v.name = name;
	v.created_at = !v.missing;
	v.stamp.generation = md_volume_copy_on(folder(w), world_node(w, "n1")->meta.id)->generation;
	say(w, "n1", &(struct wire_volumes){ .volumes = { &v, 1 } });
}

/* Only n1 has files at the path. */
static void db_on_n1(struct world *w, bool written)
{
	cluster(w);
	world_add_service(w, "db", 1, saved);
	run(w);
	answer(w, "n0", 0);
	answer(w, "n1", 1);
	answer(w, "n2", 0);
	lists(w, (struct wire_volume){ .size = 1, .written = written });
	assert_string_equal(where(w, "db"), "n1");
}

static void all_nodes_are_asked_before_a_folder_is_made(void **)
{
	struct world w;
	cluster(&w);
	world_add_service(&w, "db", 1, saved);
	run(&w);
	answer(&w, "n0", 0);
	answer(&w, "n1", 0);
	assert_true(ID_EMPTY(wanted(&w, "db", 1)->node));
	assert_says(where(&w, "db"), "n2");

	answer(&w, "n2", 500);
	assert_string_equal(where(&w, "db"), "n2");
	world_close(&w);
}

static void a_node_that_is_down_is_not_awaited(void **)
{
	struct world w;
	cluster(&w);
	node_is(&w, "n2", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
	world_add_service(&w, "db", 1, saved);
	run(&w);
	answer(&w, "n0", 0);
	answer(&w, "n1", 1);
	assert_string_equal(where(&w, "db"), "n1");
	world_close(&w);
}

static void inner(struct md_service_spec *s)
{
	saved(s);
	str_set(&s->task.container->mounts.v[0].source, "/p/data/uploads");
}

static void nested_folders_are_placed_together(void **)
{
	struct wire_path looks[] = { { .path = (char *)"/p/data" }, { .path = (char *)"/p/data/uploads" } };
	struct world w;
	cluster(&w);
	for (char name[] = "n0"; name[1] < '3'; name[1]++)
		say(&w, name, &(struct wire_volumes){ .paths = { looks, ARRAY_SIZE(looks) } });

	/* The nodes have answered the deploy already, so one step makes both folders. */
	world_add_service(&w, "db", 1, saved);
	world_add_service(&w, "uploads", 1, inner);
	run(&w);
	assert_running(&w, "uploads", NULL, 1);
	assert_string_equal(where(&w, "uploads"), where(&w, "db"));
	world_close(&w);
}

static void a_task_waits_for_a_missing_folder(void **)
{
	struct world w;
	db_on_n1(&w, true);
	lists(&w, (struct wire_volume){ .missing = true, .deleted = true, .written = true });
	world_update(&w, "db", image2);
	run(&w);
	assert_says(where(&w, "db"), "waits for folder /p/data, which is missing from n1");
	assert_null(strstr(where(&w, "db"), "volume forget /p/data"));

	lists(&w, (struct wire_volume){ .size = 1, .written = true });
	assert_running(&w, "db", "bb:2", 1);
	assert_string_equal(where(&w, "db"), "n1");
	world_close(&w);
}

static int use(struct world *w, const char *node, struct mesh_err *err)
{
	struct store_tx *tx = store_tx_new(w->s, w->now);
	int rc = volume_use(tx, folder(w)->name, world_node(w, node), NULL, err);
	if (rc)
		store_tx_free(tx);
	else
		assert_int_equal(world_commit(w, tx), 0);
	run(w);
	return rc;
}

static void no_files_are_chosen_while_a_task_runs_on_others(void **)
{
	struct world w;
	struct mesh_err err = { 0 };
	db_on_n1(&w, true);
	assert_int_equal(use(&w, "n2", NULL), MESH_E_CONFLICT);
	assert_int_equal(use(&w, "n1", NULL), 0);

	lists(&w, (struct wire_volume){ .missing = true, .deleted = true, .written = true });
	assert_int_equal(use(&w, "n1", &err), MESH_E_CONFLICT);
	assert_says(err.msg, "service db runs on other files on n1. Stop it first: meshctl service scale db=0");

	set_scale(&w, "db", 0);
	run(&w);
	assert_int_equal(use(&w, "n1", NULL), 0);
	world_close(&w);
}

/* n0 and n2 have files of one size at the path. */
static void db_with_two_holders(struct world *w, uint64_t digest_on_n2)
{
	struct wire_path look = { .path = (char *)"/p/data", .has_files = true, .size = 9, .digest = 1 };
	cluster(w);
	world_add_service(w, "db", 1, saved);
	say(w, "n0", &(struct wire_volumes){ .paths = { &look, 1 } });
	answer(w, "n1", 0);
	look.digest = digest_on_n2;
	say(w, "n2", &(struct wire_volumes){ .paths = { &look, 1 } });
}

static void the_owner_chooses_among_different_files(void **)
{
	struct world w;
	db_with_two_holders(&w, 3);
	assert_says(where(&w, "db"), "waits for folder /p/data: several nodes have files for it");
	assert_says(where(&w, "db"), "meshctl volume use /p/data n0");
	assert_says(where(&w, "db"), "meshctl volume use /p/data n2");

	assert_int_equal(use(&w, "n2", NULL), 0);
	assert_string_equal(where(&w, "db"), "n2");
	world_close(&w);
}

static void equal_checkouts_hold_up_no_task(void **)
{
	struct world w;
	db_with_two_holders(&w, 1);
	assert_running(&w, "db", NULL, 1);
	assert_string_not_equal(where(&w, "db"), "n1");
	world_close(&w);
}

static void replicas_are_bound_only_by_a_folder_that_was_written(void **)
{
	for (int written = 0; written <= 1; written++) {
		struct world w;
		db_on_n1(&w, written);
		set_scale(&w, "db", 3);
		run(&w);
		assert_int_equal(on_node(&w, "n1"), written ? 3 : 1);

		node_is(&w, "n1", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
		assert_running(&w, "db", NULL, written ? 0 : 3);
		world_close(&w);
	}
}

static void replicas_share_a_new_folder_and_spread_over_checkouts(void **)
{
	enum { ABSENT, EMPTY, CODE };
	for (int each = ABSENT; each <= CODE; each++) {
		struct world w;
		struct wire_path look = { .path = (char *)"/p/data",
			                  .has_files = each == CODE,
			                  .absent = each == ABSENT };
		cluster(&w);
		world_add_service(&w, "db", 3, saved);
		for (char name[] = "n0"; name[1] < '3'; name[1]++)
			say(&w, name, &(struct wire_volumes){ .paths = { &look, 1 } });

		assert_running(&w, "db", NULL, 3);
		assert_int_equal(on_node(&w, where(&w, "db")), each == CODE ? 1 : 3);
		world_close(&w);
	}
}

static void external(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_STACK, "shop");
	*LIST_ADD(&s->task.container->mounts) =
		(struct md_mount){ MD_MOUNT_VOLUME, xstrdup("pg-data"), xstrdup("/data"),
		                   .volume = XNEW(struct md_volume_options) };
}

static void external_on_each_node(struct md_service_spec *s)
{
	external(s);
	s->mode.global = XNEW(struct md_empty);
}

static void a_task_waits_for_an_external_volume_that_no_node_has(void **)
{
	struct wire_volume volumes[] = { { .name = (char *)"blog_pgdata" },
		                         { .name = (char *)"uploads" },
		                         { .name = (char *)"pg-data", .empty = true } };
	for (int global = 0; global <= 1; global++) {
		struct world w;
		CLEAN_STRS struct str_list warnings = { 0 };
		cluster(&w);
		world_add_service(&w, "db", 1, global ? external_on_each_node : external);
		say(&w, "n1", &(struct wire_volumes){ .volumes = { volumes, 2 } });

		const char *why = wanted(&w, "db", 0)->status.err;
		assert_running(&w, "db", NULL, 0);
		assert_says(why, "which no node has. Similar volumes: blog_pgdata on n1. To");
		assert_says(why, "meshctl volume create pg-data");
		external_warn(w.s, &world_service(&w, "db")->spec, &warnings);
		assert_int_equal(warnings.n, 1);

		say(&w, "n1", &(struct wire_volumes){ .volumes = { volumes, 3 } });
		assert_running(&w, "db", NULL, global ? 3 : 1);
		assert_int_equal(on_node(&w, "n1"), 1);
		world_close(&w);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(all_nodes_are_asked_before_a_folder_is_made),
		cmocka_unit_test(a_node_that_is_down_is_not_awaited),
		cmocka_unit_test(nested_folders_are_placed_together),
		cmocka_unit_test(a_task_waits_for_a_missing_folder),
		cmocka_unit_test(no_files_are_chosen_while_a_task_runs_on_others),
		cmocka_unit_test(the_owner_chooses_among_different_files),
		cmocka_unit_test(equal_checkouts_hold_up_no_task),
		cmocka_unit_test(replicas_are_bound_only_by_a_folder_that_was_written),
		cmocka_unit_test(replicas_share_a_new_folder_and_spread_over_checkouts),
		cmocka_unit_test(a_task_waits_for_an_external_volume_that_no_node_has),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
