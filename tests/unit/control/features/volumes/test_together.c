/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Replicas that write an absolute path see the same files, and those that only read it spread. */
#include "tests/support/folder_world.h"

static const char *const nodes[] = { "n0", "n1", "n2" };

/* Starts three replicas. n2 has its own answer about the path. */
static void start(struct world *w, struct wire_path others, struct wire_path on_n2)
{
	cluster(w);
	world_add_service(w, "db", 3, data);
	run(w);
	assert_running(w, "db", NULL, 0);

	tell_path(w, "n0", others);
	tell_path(w, "n1", others);
	tell_path(w, "n2", on_n2);
	run(w);
	assert_running(w, "db", NULL, 3);
}

static void lists(struct world *w, const char *node, struct wire_volume v)
{
	CLEAN_FREE char *name = folder_name("/p/data");
	const char *id = world_node(w, node)->meta.id;

	v.name = name;
	v.created_at = node[1];
	v.stamp.generation = md_volume_copy_on(folder(w), id)->generation;
	volumes_report(w->b, id, &(struct wire_volumes){ .volumes = { &v, 1 } });
}

/* Each node has a replica on an unwritten copy. */
static void spread(struct world *w, bool file)
{
	const struct wire_path look = { .has_files = true, .file = file };
	start(w, look, look);
	for (size_t i = 0; i < ARRAY_SIZE(nodes); i++) {
		assert_int_equal(on_node(w, nodes[i]), 1);
		lists(w, nodes[i], (struct wire_volume){ .size = 1, .file = file, .shared = file });
	}
}

static void is_written(struct world *w, const char *node, bool file)
{
	lists(w, node, (struct wire_volume){ .size = 1, .written = true, .file = file, .shared = file });
}

static void replicas_start_together_only_on_a_path_that_is_empty_everywhere(void **)
{
	const struct wire_path empty = { .empty = true }, absent = { .absent = true };
	const struct wire_path code = { .has_files = true }, share = { 0 };
	const struct {
		struct wire_path others, on_n2;
		size_t neighbours;
	} cases[] = { { empty, empty, 3 }, { absent, absent, 3 }, { empty, code, 1 }, { share, share, 1 } };

	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct world w;
		start(&w, cases[i].others, cases[i].on_n2);
		assert_int_equal(on_node(&w, where(&w, "db")), cases[i].neighbours);
		world_close(&w);
	}
}

static void replicas_leave_a_lost_node_while_their_path_is_empty(void **)
{
	for (int written = 0; written <= 1; written++) {
		struct world w;
		start(&w, (struct wire_path){ .empty = true }, (struct wire_path){ .empty = true });
		CLEAN_FREE char *first = xstrdup(where(&w, "db"));
		lists(&w, first, (struct wire_volume){ .size = written, .empty = !written, .written = written });
		run(&w);

		node_is(&w, first, MD_NODE_DOWN, MD_AVAIL_ACTIVE);
		assert_running(&w, "db", NULL, written ? 0 : 3);
		if (!written)
			assert_int_equal(on_node(&w, where(&w, "db")), 3);
		world_close(&w);
	}
}

static void replicas_follow_the_first_writer(void **)
{
	for (int file = 0; file <= 1; file++) {
		struct world w;
		spread(&w, file);
		run(&w);
		const struct md_task *before[] = { wanted(&w, "db", 1), wanted(&w, "db", 2), wanted(&w, "db", 3) };
		task_id ids[ARRAY_SIZE(before)];
		for (size_t i = 0; i < ARRAY_SIZE(before); i++)
			mesh_id_set(ids[i].s, before[i]->meta.id);

		/* No replica stops before its successor runs. */
		is_written(&w, "n1", file);
		world_settle(&w);
		for (size_t i = 0; i < ARRAY_SIZE(ids); i++)
			assert_true(md_task_wanted(store_get(w.s, STORE_TASK, ids[i].s)));

		run(&w);
		assert_running(&w, "db", NULL, 3);
		assert_int_equal(on_node(&w, "n1"), 3);
		assert_string_equal(home(&w, "db"), "n1");
		world_close(&w);
	}
}

static void assert_spread(struct world *w)
{
	run(w);
	run(w);
	for (size_t i = 0; i < ARRAY_SIZE(nodes); i++)
		assert_int_equal(on_node(w, nodes[i]), 1);
}

static void replicas_that_all_write_as_they_start_stay(void **)
{
	struct world w;
	spread(&w, false);
	for (uint64_t slot = 1; slot <= 3; slot++)
		WORLD_EDIT(&w, STORE_TASK, wanted(&w, "db", slot)->meta.id, struct md_task, t,
		           t->status.timestamp = w.now);

	for (size_t i = 0; i < ARRAY_SIZE(nodes); i++) {
		is_written(&w, nodes[i], false);
		world_run_for(&w, NS_PER_SEC);
	}
	assert_spread(&w);
	world_close(&w);
}

static void replicas_of_an_earlier_version_stay(void **)
{
	struct world w;
	spread(&w, false);
	for (uint64_t slot = 1; slot <= 3; slot++)
		WORLD_EDIT(&w, STORE_TASK, wanted(&w, "db", slot)->meta.id, struct md_task, t,
		           t->follows_writer = false);

	is_written(&w, "n1", false);
	assert_spread(&w);
	world_close(&w);
}

static void replicas_on_unwritten_files_fail_over(void **)
{
	struct world w;
	spread(&w, false);
	assert_spread(&w);
	node_is(&w, "n1", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
	assert_running(&w, "db", NULL, 3);
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(replicas_start_together_only_on_a_path_that_is_empty_everywhere),
		cmocka_unit_test(replicas_leave_a_lost_node_while_their_path_is_empty),
		cmocka_unit_test(replicas_follow_the_first_writer),
		cmocka_unit_test(replicas_that_all_write_as_they_start_stay),
		cmocka_unit_test(replicas_of_an_earlier_version_stay),
		cmocka_unit_test(replicas_on_unwritten_files_fail_over),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
