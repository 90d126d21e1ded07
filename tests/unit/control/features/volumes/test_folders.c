/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A folder is a volume that has a path: its tasks stay with it, and with each other. */
#include "tests/support/folder_world.h"
#include "tests/support/migrate_world.h"

#include "base/spec/folders.h"
#include "base/spec/shipped.h"
#include "control/features/volumes/copies/copies.h"
#include "control/features/volumes/feature.h"
#include "control/features/volumes/folders/folders.h"
#include "control/features/volumes/moves/group.h"
#include "control/manager/orchestrator/services/rebalance.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/migrate/conversions.h"
#include "control/model/volumes/volumes.h"

#define WAITS "waits for folder /p/data on n1, which "
#define FORGET "start empty: meshctl volume forget /p/data"

/* ---- specs ---- */

static void label_false(struct md_service_spec *s)
{
	smap_set(&s->labels, FOLDER_LABEL "/data", "false");
}

static void shipped(struct md_service_spec *s)
{
	saved(s);
	smap_set(&s->task.container->labels, SHIPPED_LABEL "/data", "folder part");
	(void)LIST_ADD(&s->task.container->configs); /* The label counts only beside a config. */
}

static void lacks(struct md_service_spec *s)
{
	data(s);
	smap_set(&s->labels, FOLDER_LACKS_LABEL, "/p/data");
}

static void read_only(struct md_service_spec *s)
{
	data(s);
	s->task.container->mounts.v[0].read_only = true;
}

static void saved_read_only(struct md_service_spec *s)
{
	saved(s);
	s->task.container->mounts.v[0].read_only = true;
}

static void by_slot_instead(struct md_service_spec *s)
{
	str_set(&s->task.container->mounts.v[0].source, "/p/{{.Task.Slot}}");
}

static void by_slot(struct md_service_spec *s)
{
	data(s);
	by_slot_instead(s);
}

static void global(struct md_service_spec *s)
{
	data(s);
	s->mode.global = XNEW(struct md_empty);
}

static void with_volume(struct md_service_spec *s)
{
	data(s);
	*LIST_ADD(&s->task.container->mounts) = (struct md_mount){ MD_MOUNT_VOLUME, xstrdup("rows"), xstrdup("/rows") };
}

static void in_pod(struct md_service_spec *s)
{
	smap_set(&s->labels, "mesh.pod", "p");
}

static void data_in_pod(struct md_service_spec *s)
{
	data(s);
	in_pod(s);
}

static void disposable(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_VOLUMES, MD_VOLUMES_DISPOSABLE);
}

static void members(struct md_service_spec *s)
{
	saved(s);
	smap_set(&s->labels, "mesh.stateful", "true");
}

static void members_of_release(struct md_service_spec *s)
{
	shipped(s);
	smap_set(&s->labels, "mesh.stateful", "true");
}

static void data_disposable(struct md_service_spec *s)
{
	data(s);
	disposable(s);
}

static void of_logs(struct md_service_spec *s)
{
	data(s);
	str_set(&s->task.container->mounts.v[0].target, "/var/log/db");
}

static void starts_first(struct md_service_spec *s)
{
	data(s);
	s->update = XNEW(struct md_update_config);
	*s->update = (struct md_update_config){ .parallelism = 1, .order = MD_ORDER_START_FIRST };
}

static void no_labels(struct md_service_spec *s)
{
	smap_clear(&s->labels);
}

/* ---- the cluster ---- */

/* All nodes say that they have nothing at the folder's path. */
static void cluster_without_files(struct world *w)
{
	struct wire_path look = { .path = (char *)"/p/data" };
	cluster(w);
	for (char name[] = "n0"; name[1] < '3'; name[1]++)
		volumes_report(w->b, world_node(w, name)->meta.id, &(struct wire_volumes){ .paths = { &look, 1 } });
	run(w);
}

static void db_on_n1(struct world *w, uint64_t replicas, void (*set)(struct md_service_spec *))
{
	cluster(w);
	start_on_n1(w, replicas, set);
}

static void bound_db(struct world *w, void (*set)(struct md_service_spec *))
{
	db_on_n1(w, 1, set);
	says_empty(w, 1, "/p/data");
	assert_true(is_bound(w, "db", 1));
	assert_string_equal(folder(w)->path, "/p/data");
}

/* n1 lists the folder with files, and with the stamp that the leader has given it. */
static void lists(struct world *w, bool written)
{
	CLEAN_FREE char *name = folder_name("/p/data");
	const char *id = world_node(w, "n1")->meta.id;
	struct wire_volume v = { .name = name, .size = 1, .written = written, .created_at = 1 };

	v.stamp.generation = md_volume_copy_on(folder(w), id)->generation;
	volumes_report(w->b, id, &(struct wire_volumes){ .volumes = { &v, 1 } });
	run(w);
}

/* ---- tests ---- */

static void a_task_stays_with_its_folder(void **)
{
	struct world w;
	bound_db(&w, data);
	char id[MESH_ID_LEN + 1];
	mesh_id_set(id, wanted(&w, "db", 1)->meta.id);
	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "db")->meta.id, struct md_service, s,
	           assert_int_equal(orch_rebalance(s, NULL), 0));
	run(&w);
	assert_string_equal(wanted(&w, "db", 1)->meta.id, id);

	world_update(&w, "db", image2);
	run(&w);
	assert_running(&w, "db", "bb:2", 1);
	assert_string_equal(where(&w, "db"), "n1");

	world_status(&w, wanted(&w, "db", 1)->meta.id, MD_TASK_FAILED, MD_TRAFFIC_NONE);
	run(&w);
	assert_string_equal(where(&w, "db"), "n1");

	set_scale(&w, "db", 3);
	run(&w);
	assert_running(&w, "db", NULL, 3);
	set_scale(&w, "db", 1);
	run(&w);
	assert_string_equal(where(&w, "db"), "n1");

	delete (&w, STORE_SERVICE, "db");
	run(&w);
	world_new_leader(&w);
	world_add_service(&w, "db", 1, data);
	run(&w);
	assert_string_equal(where(&w, "db"), "n1");
	world_close(&w);
}

static void it_waits_for_its_node_and_for_the_task_before_it(void **)
{
	struct world w;
	bound_db(&w, data);
	NODE_EDIT(&w, "n1", n->description.leaving = true);
	run(&w);
	assert_true(is_bound(&w, "db", 1));
	NODE_EDIT(&w, "n1", n->description.leaving = false);
	run(&w);
	assert_string_equal(where(&w, "db"), "n1");

	node_is(&w, "n1", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
	world_new_leader(&w);
	run(&w);
	assert_says(where(&w, "db"), WAITS "is down");
	assert_says(where(&w, "db"), FORGET);
	NODE_EDIT(&w, "n1", n->status.state = MD_NODE_READY);
	world_settle(&w);
	assert_true(ID_EMPTY(wanted(&w, "db", 1)->node));
	run(&w);
	assert_string_equal(where(&w, "db"), "n1");
	assert_running(&w, "db", NULL, 1);
	world_close(&w);
}

static void only_the_label_or_forget_ends_the_wait(void **)
{
	struct world w;
	bound_db(&w, data);
	node_is(&w, "n1", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
	world_update(&w, "db", disposable);
	run(&w);
	assert_running(&w, "db", NULL, 1);
	assert_false(is_bound(&w, "db", 1));
	world_update(&w, "db", no_labels);
	run(&w);
	assert_true(is_bound(&w, "db", 1));
	assert_string_equal(home(&w, "db"), where(&w, "db"));

	CLEAN_FREE char *second = xstrdup(where(&w, "db"));
	node_is(&w, second, MD_NODE_DOWN, MD_AVAIL_ACTIVE);
	assert_running(&w, "db", NULL, 0);
	delete (&w, STORE_NODE, second);
	run(&w);
	assert_says(where(&w, "db"), FORGET);
	forget(&w);
	assert_running(&w, "db", NULL, 1);
	world_close(&w);
}

static void a_pod_runs_on_during_a_drain_unless_that_is_forced(void **)
{
	struct world w;
	bound_db(&w, data_in_pod);
	world_add_service(&w, "side", 1, in_pod);
	run(&w);
	node_is(&w, "n1", MD_NODE_READY, MD_AVAIL_DRAIN);
	world_update(&w, "db", image2);
	run(&w);
	assert_running(&w, "db", "bb:2", 1);
	assert_string_equal(where(&w, "db"), "n1");
	assert_string_equal(where(&w, "side"), "n1");
	assert_true(is_bound(&w, "side", 1));

	NODE_EDIT(&w, "n1", smap_set(&n->spec.labels, MD_LABEL_DRAIN, MD_DRAIN_STOP));
	run(&w);
	assert_says(where(&w, "side"), WAITS "is drained");
	assert_running(&w, "db", NULL, 0);
	world_update(&w, "db", disposable);
	run(&w);
	assert_running(&w, "db", NULL, 1);
	assert_string_equal(where(&w, "side"), where(&w, "db"));
	world_close(&w);
}

static void other_mounts_bind_nobody(void **)
{
	static const struct {
		void (*set)(struct md_service_spec *);
		uint64_t replicas;
	} cases[] = { { read_only, 1 }, { data, 2 }, { global, 1 }, { of_logs, 1 }, { data_disposable, 1 } };
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct world w;
		db_on_n1(&w, cases[i].replicas, cases[i].set);
		says_empty(&w, 0, "/p/data");
		assert_false(is_bound(&w, "db", 0));
		node_is(&w, "n1", MD_NODE_READY, MD_AVAIL_DRAIN);
		assert_int_equal(on_node(&w, "n1"), 0);
		assert_string_not_equal(where(&w, "db"), "n1");
		assert_int_equal(wanted(&w, "db", 0)->status.state, MD_TASK_RUNNING);
		world_close(&w);
	}
}

static void a_task_waits_for_a_volume_and_the_folder_beside_it(void **)
{
	struct world w;
	db_on_n1(&w, 1, with_volume);
	says_empty(&w, 1, "/p/data");
	NODE_EDIT(&w, "n1", smap_set(&n->spec.labels, MD_LABEL_DRAIN, MD_DRAIN_STOP));
	node_is(&w, "n1", MD_NODE_DOWN, MD_AVAIL_DRAIN);
	assert_true(starts_with(where(&w, "db"), MD_VOLUME_WAITS));
	assert_says(where(&w, "db"), "volume forget rows /p/data");
	world_close(&w);
}

static void each_slot_has_its_own_folder(void **)
{
	struct world w;
	db_on_n1(&w, 2, by_slot);
	says_empty(&w, 2, "/p/2");
	assert_false(is_bound(&w, "db", 1));
	assert_true(is_bound(&w, "db", 2));
	world_close(&w);
}

static void a_path_binds_once_a_task_has_written_it(void **)
{
	for (int written = 0; written <= 1; written++) {
		struct world w;
		db_on_n1(&w, 1, data);
		lists(&w, written);
		assert_int_equal(folder(&w)->unwritten, !written);
		assert_non_null(md_volume_user(folder(&w), "db", "/data"));
		assert_int_equal(is_bound(&w, "db", 1), written);

		node_is(&w, "n1", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
		assert_running(&w, "db", NULL, !written);
		world_close(&w);
	}
}

static void a_drain_asks_the_node_for_the_last_writes(void **)
{
	for (int written = 0; written <= 1; written++) {
		struct world w;
		db_on_n1(&w, 1, data);
		lists(&w, false);
		node_is(&w, "n1", MD_NODE_READY, MD_AVAIL_DRAIN);
		assert_says(where(&w, "db"), "if n1 finds volume /p/data still unwritten");

		lists(&w, written);
		assert_running(&w, "db", NULL, 1);
		assert_int_equal(streq(where(&w, "db"), "n1"), written);
		world_close(&w);
	}
}

static void a_task_that_fails_at_once_may_have_written(void **)
{
	struct world w;
	cluster(&w);
	world_add_service(&w, "db", 1, data);
	world_settle(&w);
	CLEAN_FREE char *first = xstrdup(where(&w, "db"));
	assert_null(folder(&w));

	world_status(&w, wanted(&w, "db", 1)->meta.id, MD_TASK_FAILED, MD_TRAFFIC_NONE);
	node_is(&w, first, MD_NODE_READY, MD_AVAIL_PAUSE);
	assert_says(where(&w, "db"), "still unwritten");
	world_close(&w);
}

static void data_spread(struct md_service_spec *s)
{
	data(s);
	smap_set(&s->labels, "mesh.strategy", "spread");
}

static void replicas_wait_only_for_the_one_path_that_they_have_written(void **)
{
	const struct {
		void (*set)(struct md_service_spec *);
		bool written, fail_over;
	} cases[] = { { data, true, false }, { data, false, true }, { data_spread, true, true } };

	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct world w;
		db_on_n1(&w, 2, cases[i].set);
		lists(&w, cases[i].written);
		assert_int_equal(folder(&w)->unwritten, !cases[i].written);

		node_is(&w, "n1", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
		assert_running(&w, "db", "bb:1", cases[i].fail_over ? 2 : 0);
		assert_string_not_equal(where(&w, "db"), "n1");
		world_close(&w);
	}
}

static void only_a_written_folder_changes_the_order_of_an_update(void **)
{
	for (int written = 0; written <= 1; written++) {
		struct world w;
		db_on_n1(&w, 1, starts_first);
		lists(&w, written);
		world_update(&w, "db", image2);
		world_settle(&w);
		assert_int_equal(wanted(&w, "db", 1)->desired_state, written ? MD_TASK_READY : MD_TASK_RUNNING);

		run(&w);
		assert_running(&w, "db", "bb:2", 1);
		assert_string_equal(where(&w, "db"), "n1");
		world_close(&w);
	}
}

static void mounts_of_the_system_keep_no_data(void **)
{
	static const struct {
		const char *source, *target;
		bool keeps;
	} cases[] = {
		{ "/", "/host" },
		{ "//", "/host" },
		{ "/etc", "/e" },
		{ "/proc", "/p" },
		{ "/etc/localtime", "/l" },
		{ "/var/run/docker.sock", "/s" },
		{ "/var/lib/docker/volumes", "/v" },
		{ "/var/lib/mesh", "/m" },
		{ "/var/log/nginx", "/l" },
		{ "/tmp", "/t" },
		{ "/srv/cache", "/var/cache/app" },
		{ "/etc/letsencrypt", "/certs", true },
		{ "/var/lib/mysql", "/db", true },
		{ "/tmp/rows", "/d", true },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		const struct md_mount m = { MD_MOUNT_BIND, (char *)cases[i].source, (char *)cases[i].target };
		if (md_bind_keeps_data(&m, &(struct str_map){ 0 }) != cases[i].keeps)
			fail_msg("%s:%s", m.source, m.target);
	}
}

static void a_folder_is_saved_when_its_label_goes(void **)
{
	struct world w;
	db_on_n1(&w, 1, data);
	world_update(&w, "db", label_false);
	lists(&w, true);
	assert_true(folder(&w)->unsaved && is_bound(&w, "db", 1));

	world_update(&w, "db", no_labels);
	run(&w);
	assert_false(folder(&w)->unsaved);
	world_close(&w);
}

/* Binds db as version 0.3.0 did. */
static void bind_in_node(struct world *w, const char *path)
{
	NODE_EDIT(w, "n1", *LIST_ADD(&n->folders) = ((struct md_folder){ xstrdup("db"), xstrdup(path), 1 }));
}

static void stored_bindings_migrate(void **)
{
	struct world w;
	db_on_n1(&w, 0, data);
	for (size_t i = 0; i < MIGRATE_OBJECTS_MAX; i++) {
		CLEAN_FREE char *other = xasprintf("/other/%zu", i);
		bind_in_node(&w, other);
	}
	bind_in_node(&w, "/p//data/");
	NODE_EDIT(&w, "n1", (n->status.state = MD_NODE_DOWN, n->description.level = 17));

	world_upgrade(&w);
	assert_int_equal(world_node(&w, "n1")->folders.n, 0);
	assert_int_equal(store_count(w.s, STORE_VOLUME), MIGRATE_OBJECTS_MAX + 1);
	set_scale(&w, "db", 1);
	run(&w);
	assert_says(where(&w, "db"), WAITS "is down");

	NODE_EDIT(&w, "n1", (n->status.state = MD_NODE_READY, n->description.level = store_level_known));
	run(&w);
	assert_string_equal(where(&w, "db"), "n1");
	world_close(&w);
}

/* While versions were mixed, a binding was both in its node and in a volume. */
static void a_binding_that_was_ended_does_not_migrate_again(void **)
{
	struct world w;
	db_on_n1(&w, 0, data);
	bind_in_node(&w, "/p/data");
	world_upgrade(&w);
	assert_string_equal(home(&w, "db"), "n1");

	forget(&w);
	bind_in_node(&w, "/p/data");
	world_upgrade(&w);
	assert_string_equal(home(&w, "db"), "");
	world_close(&w);
}

static void services_that_share_a_folder_stay_together(void **)
{
	struct world w;
	cluster_without_files(&w);
	world_add_service(&w, "db", 1, saved);
	world_add_service(&w, "worker", 1, saved);
	run(&w);
	CLEAN_FREE char *first = xstrdup(where(&w, "db"));
	assert_string_equal(where(&w, "worker"), first);

	world_add_service(&w, "reader", 1, read_only);
	world_update(&w, "worker", image2);
	run(&w);
	assert_running(&w, "worker", "bb:2", 1);
	assert_string_equal(where(&w, "worker"), first);
	assert_string_equal(where(&w, "reader"), first);

	node_is(&w, first, MD_NODE_DOWN, MD_AVAIL_ACTIVE);
	assert_says(where(&w, "worker"), FORGET);
	assert_says(where(&w, "reader"), FORGET);
	forget(&w);
	assert_running(&w, "db", NULL, 1);
	assert_string_equal(where(&w, "worker"), where(&w, "db"));
	assert_string_equal(where(&w, "reader"), where(&w, "db"));
	world_close(&w);
}

static void a_reader_that_comes_first_runs_with_the_writer(void **)
{
	struct world w;
	cluster_without_files(&w);
	world_add_service(&w, "reader", 1, saved_read_only);
	run(&w);
	world_add_service(&w, "db", 1, saved);
	run(&w);
	assert_running(&w, "reader", NULL, 1);
	assert_running(&w, "db", NULL, 1);
	assert_string_equal(where(&w, "reader"), where(&w, "db"));
	world_close(&w);
}

static void a_task_leaves_a_node_that_lacks_the_path(void **)
{
	struct world w;
	cluster_without_files(&w);
	world_add_service(&w, "db", 1, saved);
	world_settle(&w);
	CLEAN_FREE char *first = xstrdup(where(&w, "db"));
	assert_string_equal(home(&w, "db"), first);

	world_status(&w, wanted(&w, "db", 1)->meta.id, MD_TASK_REJECTED, MD_TRAFFIC_NONE);
	node_is(&w, first, MD_NODE_READY, MD_AVAIL_PAUSE);
	assert_running(&w, "db", NULL, 1);
	assert_string_not_equal(home(&w, "db"), first);
	world_close(&w);
}

static void the_files_of_a_release_bind_nobody(void **)
{
	for (int64_t written = 0; written <= 1; written++) {
		struct world w;
		db_on_n1(&w, 1, shipped);
		report(&w, "n1", written);
		assert_int_equal(is_bound(&w, "db", 1), written);
		node_is(&w, "n1", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
		assert_running(&w, "db", NULL, !written);
		world_close(&w);
	}
}

static void no_member_starts_on_the_folder_of_another(void **)
{
	struct world w;
	cluster_without_files(&w);
	world_add_service(&w, "db", 3, members);
	run(&w);
	for (char name[] = "n0"; name[1] < '3'; name[1]++) {
		assert_int_equal(on_node(&w, name), 1);
		report(&w, name, 1);
	}

	node_is(&w, "n1", MD_NODE_READY, MD_AVAIL_DRAIN);
	assert_int_equal(on_node(&w, "n1"), 1);
	node_is(&w, "n1", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
	assert_running(&w, "db", NULL, 2);

	node_is(&w, "n1", MD_NODE_READY, MD_AVAIL_ACTIVE);
	set_scale(&w, "db", 4);
	run(&w);
	assert_running(&w, "db", NULL, 3);
	assert_says(where(&w, "db"), "waits for folder /p/data: other members have their files in it");

	set_scale(&w, "db", 3);
	node_is(&w, "n1", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
	delete (&w, STORE_NODE, "n1");
	run(&w);
	assert_running(&w, "db", NULL, 2);
	assert_says(where(&w, "db"), WAITS "was removed");
	world_close(&w);
}

static void members_share_the_files_of_a_release(void **)
{
	struct world w;
	db_on_n1(&w, 3, members_of_release);
	assert_running(&w, "db", NULL, 3);
	world_close(&w);
}

static void a_folder_moves_with_a_volume_but_does_not_fail_over(void **)
{
	struct world w;
	struct move_group g;
	bound_db(&w, with_volume);
	report(&w, "n1", 1);
	struct store_tx *tx = store_tx_new(w.s, w.now);

	move_group_of(&g, tx, world_node(&w, "n1")->meta.id, "rows");
	assert_true(strs_has(&g.volumes, folder(&w)->name));
	move_group_fini(&g);
	move_group_of_standby(&g, tx, world_node(&w, "n1")->meta.id, "rows");
	assert_int_equal(g.volumes.n, 1);
	move_group_fini(&g);
	store_tx_free(tx);
	world_close(&w);
}

static void one_label_that_asks_for_backups_wins(void **)
{
	struct world w;
	db_on_n1(&w, 1, saved);
	world_add_service(&w, "worker", 1, saved);
	run(&w);
	world_update(&w, "worker", label_false);
	run(&w);
	assert_false(folder(&w)->unsaved);

	world_update(&w, "db", label_false);
	run(&w);
	assert_true(folder(&w)->unsaved);
	world_close(&w);
}

static void labels_are_checked(void **)
{
	struct mesh_err err = { 0 };
	CLEAN_STRS struct str_list warnings = { 0 };
	SCH_LOCAL(md_service_spec, spec);
	label_false(&spec);
	assert_int_equal(folders_admit(&spec, &err), 0);
	folders_warn(&spec, &warnings);
	assert_int_equal(warnings.n, 1);
	smap_set(&spec.labels, FOLDER_LABEL "/data", "yes");
	assert_int_equal(folders_admit(&spec, &err), MESH_E_INVALID);
}

static void a_task_waits_for_what_a_restore_lacks(void **)
{
	struct world w;
	db_on_n1(&w, 1, lacks);
	assert_says(where(&w, "db"), "/p/data, which the backup does not have");
	world_update(&w, "db", no_labels);
	run(&w);
	assert_running(&w, "db", NULL, 1);
	world_close(&w);
}

static void later_tasks_know_which_sources_were_files(void **)
{
	struct world w;
	db_on_n1(&w, 1, data);
	WORLD_EDIT(&w, STORE_TASK, wanted(&w, "db", 1)->meta.id, struct md_task, t,
	           strs_add(&t->status.files, "/p/data"));
	run(&w);
	world_update(&w, "db", image2);
	run(&w);
	assert_running(&w, "db", "bb:2", 1);
	assert_true(strs_has(&wanted(&w, "db", 1)->mounted_files, "/p/data"));

	world_update(&w, "db", by_slot_instead);
	run(&w);
	assert_int_equal(world_service(&w, "db")->mounted_files.n, 0);
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_task_stays_with_its_folder),
		cmocka_unit_test(it_waits_for_its_node_and_for_the_task_before_it),
		cmocka_unit_test(only_the_label_or_forget_ends_the_wait),
		cmocka_unit_test(a_pod_runs_on_during_a_drain_unless_that_is_forced),
		cmocka_unit_test(other_mounts_bind_nobody),
		cmocka_unit_test(a_task_waits_for_a_volume_and_the_folder_beside_it),
		cmocka_unit_test(each_slot_has_its_own_folder),
		cmocka_unit_test(a_path_binds_once_a_task_has_written_it),
		cmocka_unit_test(a_drain_asks_the_node_for_the_last_writes),
		cmocka_unit_test(a_task_that_fails_at_once_may_have_written),
		cmocka_unit_test(replicas_wait_only_for_the_one_path_that_they_have_written),
		cmocka_unit_test(only_a_written_folder_changes_the_order_of_an_update),
		cmocka_unit_test(mounts_of_the_system_keep_no_data),
		cmocka_unit_test(a_folder_is_saved_when_its_label_goes),
		cmocka_unit_test(stored_bindings_migrate),
		cmocka_unit_test(a_binding_that_was_ended_does_not_migrate_again),
		cmocka_unit_test(services_that_share_a_folder_stay_together),
		cmocka_unit_test(a_reader_that_comes_first_runs_with_the_writer),
		cmocka_unit_test(a_task_leaves_a_node_that_lacks_the_path),
		cmocka_unit_test(the_files_of_a_release_bind_nobody),
		cmocka_unit_test(a_folder_moves_with_a_volume_but_does_not_fail_over),
		cmocka_unit_test(one_label_that_asks_for_backups_wins),
		cmocka_unit_test(no_member_starts_on_the_folder_of_another),
		cmocka_unit_test(members_share_the_files_of_a_release),
		cmocka_unit_test(labels_are_checked),
		cmocka_unit_test(a_task_waits_for_what_a_restore_lacks),
		cmocka_unit_test(later_tasks_know_which_sources_were_files),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
