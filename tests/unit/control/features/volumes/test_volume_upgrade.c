/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Services keep their data when their store is converted, also if nodes from before that stay down. */
#include "tests/support/migrate_world.h"
#include "tests/support/volume_world.h"

#include "control/manager/swarm/recovery.h"

/* The store is one of level 5, which knows no volume. */
static void upgrade(struct world *w)
{
	struct store_tx *tx = store_tx_new(w->s, w->now);
	STORE_EACH(w->s, STORE_VOLUME, struct md_volume, v)
		store_tx_delete(tx, STORE_VOLUME, v->meta.id);
	assert_int_equal(world_commit(w, tx), 0);
	set_level(w, 5);

	w->now += NS_PER_SEC;
	world_upgrade(w);
}

static void an_upgrade_keeps_a_running_task_on_its_copy(void **)
{
	struct world w;
	struct findings f = { 0 };
	cluster(&w);
	db_on_n0(&w, rows);
	upgrade(&w);
	report(&w, "n1", "rows", 100 * MB, 9);
	scale(&w, "db", 0);
	scale(&w, "db", 1);
	assert_string_equal(where(&w, "db", 0), "n0");
	volumes_findings.of_cluster(w.s, w.now, &f);
	assert_int_equal(f.n, 1);
	assert_string_equal(f.v[0].name, "n1");
	assert_says(f.v[0].mend, "meshctl volume use rows n1");
	findings_fini(&f);
	world_close(&w);
}

static void an_upgraded_service_without_tasks_finds_its_data(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "db", 0, rows);
	world_add_service(&w, "late", 0, by_slot);
	upgrade(&w);
	report(&w, "n0", "rows", 0, 0);
	world_add_service(&w, "new", 1, only_wal);
	world_run(&w);
	assert_says(wanted(&w, "new", 0)->volume_note, "has not reported its volumes since the upgrade");
	scale(&w, "late", 1);
	assert_says(where(&w, "late", 0), "may be on a node that is down or not upgraded (n1, n2)");
	node_is(&w, "n2", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
	report(&w, "n1", "rows", 100 * MB, 1);
	assert_says(where(&w, "late", 0), "waits for volume rows1 on n2, which is down");
	node_is(&w, "n2", MD_NODE_READY, MD_AVAIL_ACTIVE);
	assert_string_equal(where(&w, "late", 0), "n2");

	report(&w, "n2", "rows", MB, 2);
	scale(&w, "db", 1);
	assert_says(where(&w, "db", 0), "waits for volume rows: several nodes have files for it");
	assert_says(where(&w, "db", 0), "meshctl volume use rows n1");
	assert_int_equal(choose(&w, "rows", "n1"), 0);
	assert_string_equal(where(&w, "db", 0), "n1");
	world_close(&w);
}

static void no_copy_counts_while_an_earlier_release_may_have_a_later_one(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "db", 0, rows);
	upgrade(&w);
	report(&w, "n0", "rows", MB, 1);
	report(&w, "n1", NULL, 0, 0);
	scale(&w, "db", 1);
	assert_says(where(&w, "db", 0), "may be on a node that is down or not upgraded (n2)");
	world_close(&w);
}

/* The backup is of level 5. n2 was another manager then, and stays down. */
static void restore_without_n2(struct world *w)
{
	WORLD_EDIT(w, STORE_NODE, world_node(w, "n2")->meta.id, struct md_node, n, {
		n->manager = XNEW(struct md_manager_status);
		n->status.state = MD_NODE_DOWN;
	});
	upgrade(w);

	struct store_tx *tx = store_tx_new(w->s, w->now);
	alone_begin(tx, &(struct alone){ world_node(w, "n0")->meta.id, 1, "172.31.0.1:2377" }, &w->rng);
	assert_int_equal(world_commit(w, tx), 0);
	report(w, "n1", NULL, 0, 0);
}

static void a_node_from_before_the_reports_holds_up_no_known_copy(void **)
{
	struct world w;
	cluster(&w);
	db_on_n0(&w, rows);
	restore_without_n2(&w);
	report(&w, "n0", "rows", MB, 1);

	scale(&w, "db", 0);
	scale(&w, "db", 1);
	assert_string_equal(where(&w, "db", 0), "n0");
	world_close(&w);
}

static void a_lost_manager_from_before_the_reports_may_have_the_data(void **)
{
	struct world w;
	cluster(&w);
	world_add_service(&w, "db", 0, rows);
	restore_without_n2(&w);
	report(&w, "n0", NULL, 0, 0);

	scale(&w, "db", 1);
	assert_says(where(&w, "db", 0), "waits for volume rows on n2, which is down");
	assert_int_equal(choose(&w, "rows", "n2"), 0);
	assert_says(where(&w, "db", 0), "waits for volume rows on n2, which is down");
	assert_int_equal(choose(&w, "rows", NULL), 0);
	assert_false(ID_EMPTY(wanted(&w, "db", 0)->node));
	world_close(&w);
}

/* n1 has what a move left. n2 had other files when a move to it was refused. */
static void copies_of_level_8_get_their_generations(void **)
{
	struct world w;
	cluster(&w);
	db_on_n0(&w, rows);
	for (char name[] = "n0"; name[1] < '3'; name[1]++)
		report(&w, name, "rows", MB, 1);
	const struct md_volume *v = store_by_name(w.s, STORE_VOLUME, "rows");
	WORLD_EDIT(&w, STORE_VOLUME, v->meta.id, struct md_volume, e, {
		e->copies.v[1].created_at = e->copies.v[0].created_at;
		e->copies.v[1].role = e->copies.v[2].role = COPY_MOVED;
		LIST_EACH(&e->copies, struct md_volume_copy, copy)
			copy->generation = copy->on_disk = 0;
	});
	set_level(&w, 8);
	world_upgrade(&w);
	world_run(&w);
	v = store_by_name(w.s, STORE_VOLUME, "rows");
	const struct md_volume_copy *c = v->copies.v;
	assert_true(c[0].generation > c[1].generation && c[1].generation && c[1].role == COPY_MOVED &&
	            c[2].role == COPY_DIVERGED);
	assert_null(task_of(&w, "db", 1));
	/* Its node cannot tell a removal from a loss yet. */
	scale(&w, "db", 0);
	report(&w, "n0", NULL, 0, 0);
	scale(&w, "db", 1);
	assert_says(where(&w, "db", 0), "missing from the disk of n0");
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_upgrade_keeps_a_running_task_on_its_copy),
		cmocka_unit_test(an_upgraded_service_without_tasks_finds_its_data),
		cmocka_unit_test(no_copy_counts_while_an_earlier_release_may_have_a_later_one),
		cmocka_unit_test(a_node_from_before_the_reports_holds_up_no_known_copy),
		cmocka_unit_test(a_lost_manager_from_before_the_reports_may_have_the_data),
		cmocka_unit_test(copies_of_level_8_get_their_generations),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
