/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A task stays with a folder that its node has made for it. */
#include "tests/support/orch_services.h"

#include "control/features/volumes/feature.h"
#include "control/manager/orchestrator/services/rebalance.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/model/objects/levels.h"
#include "control/model/volumes/volumes.h"

#define WAITS "waits for folder /p/data on n1, which "
#define RELEASE ". To start elsewhere without its files: meshctl service update --label-add mesh.volumes=disposable db"

/* ---- specs ---- */

static void data(struct md_service_spec *s)
{
	struct md_mount *m = LIST_ADD(&s->task.container->mounts);
	*m = (struct md_mount){ MD_MOUNT_BIND, xstrdup("/p/data"), xstrdup("/data"),
		                .bind = XNEW(struct md_bind_options) };
	m->bind->create_mountpoint = true;
}

static void read_only(struct md_service_spec *s)
{
	data(s);
	s->task.container->mounts.v[0].read_only = true;
}

static void by_slot(struct md_service_spec *s)
{
	data(s);
	str_set(&s->task.container->mounts.v[0].source, "/p/{{.Task.Slot}}");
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

static void no_labels(struct md_service_spec *s)
{
	smap_clear(&s->labels);
}

/* ---- the cluster ---- */

#define NODE_EDIT(w, name, change) WORLD_EDIT(w, STORE_NODE, world_node(w, name)->meta.id, struct md_node, n, change)

static void run(struct world *w)
{
	world_run_for(w, 10 * NS_PER_SEC);
}

static void set_level(struct world *w, unsigned level)
{
	WORLD_EDIT(w, STORE_CLUSTER, store_cluster(w->s)->meta.id, struct md_cluster, c, {
		c->level = level;
		c->spec.orchestration.task_history = ((struct opt_i64){ true, 0 });
	});
}

static void node_is(struct world *w, const char *node, int state, int availability)
{
	NODE_EDIT(w, node, (n->status.state = state, n->spec.availability = availability));
	run(w);
}

static void delete (struct world *w, enum store_kind k, const char *name)
{
	struct store_tx *tx = store_tx_new(w->s, w->now);
	store_tx_delete(tx, k, ((const struct md_meta *)store_by_name(w->s, k, name))->id);
	assert_int_equal(world_commit(w, tx), 0);
}

static const struct md_task *wanted(const struct world *w, const char *service, uint64_t slot)
{
	const struct md_task *found = NULL, *t;
	for (size_t i = 0; (t = task_of(w, service, i)); i++)
		found = md_task_wanted(t) && (!slot || t->slot == slot) ? t : found;
	assert_non_null(found);
	return found;
}

/* The node of the service's newest task, or why that has none. */
static const char *where(const struct world *w, const char *service)
{
	const struct md_task *t = wanted(w, service, 0);
	const struct md_node *n = store_get(w->s, STORE_NODE, t->node.s);
	return n ? n->description.hostname : t->status.err ?: t->status.message;
}

static void says_made(struct world *w, uint64_t slot, const char *path)
{
	WORLD_EDIT(w, STORE_TASK, wanted(w, "db", slot)->meta.id, struct md_task, t,
	           strs_add(&t->status.folders, path));
	run(w);
}

static bool is_bound(struct world *w, const char *service, uint64_t slot)
{
	return task_is(w->b, world_service(w, service), wanted(w, service, slot), TASK_BOUND);
}

/* A service db on n1, which the scheduler would not choose again. */
static void db_on_n1(struct world *w, uint64_t replicas, void (*set)(struct md_service_spec *))
{
	three_nodes(w);
	set_level(w, MD_REBOOT_LEVEL);
	node_is(w, "n0", MD_NODE_READY, MD_AVAIL_PAUSE);
	node_is(w, "n2", MD_NODE_READY, MD_AVAIL_PAUSE);
	world_add_service(w, "db", replicas, set);
	world_add_service(w, "crowd", 5, NULL);
	run(w);
	node_is(w, "n0", MD_NODE_READY, MD_AVAIL_ACTIVE);
	node_is(w, "n2", MD_NODE_READY, MD_AVAIL_ACTIVE);
}

static void bound_db(struct world *w, void (*set)(struct md_service_spec *))
{
	db_on_n1(w, 1, set);
	says_made(w, 1, "/p/data");
	assert_true(is_bound(w, "db", 1));
}

/* ---- tests ---- */

static void a_task_stays_with_its_folder(void **state)
{
	struct world w;
	(void)state;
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
	assert_string_not_equal(where(&w, "db"), "n1");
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

static void it_waits_for_its_node_and_for_the_task_before_it(void **state)
{
	struct world w;
	(void)state;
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
	assert_string_equal(where(&w, "db"), WAITS "is down" RELEASE);
	NODE_EDIT(&w, "n1", n->status.state = MD_NODE_READY);
	world_settle(&w);
	assert_true(ID_EMPTY(wanted(&w, "db", 1)->node));
	run(&w);
	assert_string_equal(where(&w, "db"), "n1");
	assert_running(&w, "db", NULL, 1);
	world_close(&w);
}

static void the_label_or_the_removal_of_the_node_ends_the_wait(void **state)
{
	struct world w;
	(void)state;
	bound_db(&w, data);
	node_is(&w, "n1", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
	world_update(&w, "db", disposable);
	run(&w);
	assert_running(&w, "db", NULL, 1);
	assert_false(is_bound(&w, "db", 1)); /* the folder there is the user's copy */
	world_update(&w, "db", no_labels);
	run(&w);
	assert_true(is_bound(&w, "db", 1));
	assert_int_equal(world_node(&w, "n1")->folders.n, 0);

	CLEAN_FREE char *second = xstrdup(where(&w, "db"));
	node_is(&w, second, MD_NODE_DOWN, MD_AVAIL_ACTIVE);
	assert_running(&w, "db", NULL, 0);
	delete (&w, STORE_NODE, second);
	run(&w);
	assert_running(&w, "db", NULL, 1);
	world_close(&w);
}

static void a_pod_runs_on_during_a_drain_unless_that_is_forced(void **state)
{
	struct world w;
	(void)state;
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
	assert_string_equal(where(&w, "side"), WAITS "is drained" RELEASE);
	assert_running(&w, "db", NULL, 0);
	world_update(&w, "db", disposable);
	run(&w);
	assert_running(&w, "db", NULL, 1);
	assert_string_equal(where(&w, "side"), where(&w, "db"));
	world_close(&w);
}

static void other_mounts_bind_nobody(void **state)
{
	static const struct {
		void (*set)(struct md_service_spec *);
		uint64_t replicas;
		const char *made;
	} cases[] = {
		{ data, 1, "/other" }, { read_only, 1, "/p/data" }, { data, 2, "/p/data" }, { global, 1, "/p/data" }
	};
	(void)state;
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct world w;
		db_on_n1(&w, cases[i].replicas, cases[i].set);
		says_made(&w, 0, cases[i].made);
		assert_false(is_bound(&w, "db", 0));
		node_is(&w, "n1", MD_NODE_READY, MD_AVAIL_DRAIN);
		assert_int_equal(on_node(&w, "n1"), 0);
		assert_string_not_equal(where(&w, "db"), "n1");
		assert_int_equal(wanted(&w, "db", 0)->status.state, MD_TASK_RUNNING);
		world_close(&w);
	}
}

static void a_volume_decides_for_the_folder_beside_it(void **state)
{
	struct world w;
	(void)state;
	db_on_n1(&w, 1, with_volume);
	says_made(&w, 1, "/p/data");
	NODE_EDIT(&w, "n1", smap_set(&n->spec.labels, MD_LABEL_DRAIN, MD_DRAIN_STOP));
	node_is(&w, "n1", MD_NODE_DOWN, MD_AVAIL_DRAIN);
	assert_true(starts_with(where(&w, "db"), MD_VOLUME_WAITS));
	world_close(&w);
}

static void each_slot_has_its_own_folder(void **state)
{
	struct world w;
	(void)state;
	db_on_n1(&w, 2, by_slot);
	says_made(&w, 2, "/p/2");
	assert_false(is_bound(&w, "db", 1));
	assert_true(is_bound(&w, "db", 2));
	world_close(&w);
}

static void a_report_binds_a_task_from_before_the_upgrade(void **state)
{
	struct world w;
	struct wire_data d = { WIRE_BIND, (char[]){ "/p/data" }, .service = (char[]){ "db" }, .made = true };
	(void)state;
	for (unsigned level = MD_REBOOT_LEVEL - 1; level <= MD_REBOOT_LEVEL; level++) {
		db_on_n1(&w, 1, data);
		set_level(&w, level);
		run(&w);
		volumes_report(w.b, world_node(&w, "n1")->meta.id, &(struct wire_volumes){ .data = { &d, 1 } });
		run(&w);
		assert_int_equal(world_node(&w, "n1")->folders.n, level == MD_REBOOT_LEVEL);
		set_level(&w, MD_REBOOT_LEVEL);
		run(&w);
		assert_true(is_bound(&w, "db", 1));
		world_close(&w);
	}
}

static void a_node_keeps_few_folders_of_removed_services(void **state)
{
	struct world w;
	(void)state;
	db_on_n1(&w, 1, data);
	NODE_EDIT(&w, "n1",
	          for (int i = 0; i < 100; i++) * LIST_ADD(&n->folders) =
	                  ((struct md_folder){ xasprintf("s%d", i), xstrdup("/p"), 1 }));
	says_made(&w, 1, "/p/data");
	assert_int_equal(world_node(&w, "n1")->folders.n, 65);
	assert_string_equal(world_node(&w, "n1")->folders.v[0].service, "s36");
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_task_stays_with_its_folder),
		cmocka_unit_test(it_waits_for_its_node_and_for_the_task_before_it),
		cmocka_unit_test(the_label_or_the_removal_of_the_node_ends_the_wait),
		cmocka_unit_test(a_pod_runs_on_during_a_drain_unless_that_is_forced),
		cmocka_unit_test(other_mounts_bind_nobody),
		cmocka_unit_test(a_volume_decides_for_the_folder_beside_it),
		cmocka_unit_test(each_slot_has_its_own_folder),
		cmocka_unit_test(a_report_binds_a_task_from_before_the_upgrade),
		cmocka_unit_test(a_node_keeps_few_folders_of_removed_services),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
