/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A task goes where its volume is, or waits for it; two tasks of a slot never write one volume. */
#include "tests/support/volume_world.h"

#include "control/features/volumes/copies/reports.h"
#include "control/manager/orchestrator/services/rebalance.h"

/* ---- specs ---- */

static void two_volumes(struct md_service_spec *s)
{
	rows(s);
	mount_named(s, "wal");
}

static void rows_start_first(struct md_service_spec *s)
{
	rows(s);
	start_first(s);
}

static void disposable(struct md_service_spec *s)
{
	rows(s);
	smap_set(&s->labels, MD_LABEL_VOLUMES, MD_VOLUMES_DISPOSABLE);
}

static void on_nfs(struct md_service_spec *s)
{
	rows_start_first(s);
	struct md_volume_options *o = s->task.container->mounts.v[0].volume = XNEW(struct md_volume_options);
	o->driver = XNEW(struct md_driver);
	smap_set(&o->driver->options, "type", "nfs");
}

static void only_n2(struct md_service_spec *s)
{
	s->task.placement = s->task.placement ? s->task.placement : sch_new(&md_placement_schema);
	strs_add(&s->task.placement->constraints, "node.hostname==n2");
}

static void rows_on_n2(struct md_service_spec *s)
{
	rows(s);
	only_n2(s);
}

static void rows_spread(struct md_service_spec *s)
{
	rows_start_first(s);
	s->task.placement->max_replicas = 2;
}

static void label_spread(struct md_service_spec *s)
{
	smap_set(&s->labels, "mesh.strategy", "spread");
}

static void unspread(struct md_service_spec *s)
{
	s->task.placement->max_replicas = 0;
}

static void rows_read_only(struct md_service_spec *s)
{
	rows(s);
	s->task.container->mounts.v[0].read_only = true;
}

static void rows_as_cache(struct md_service_spec *s)
{
	rows(s);
	str_set(&s->task.container->mounts.v[0].target, "/var/cache/app");
}

static void rows_with_host_port(struct md_service_spec *s)
{
	rows(s);
	s->endpoint = s->endpoint ?: XNEW(struct md_endpoint_spec);
	*LIST_ADD(&s->endpoint->ports) = (struct md_port){ .target = 80, .published = 80, .mode = MD_PUBLISH_HOST };
}

static void in_pod(struct md_service_spec *s)
{
	smap_set(&s->labels, "mesh.pod", "p");
}

static void rows_in_pod(struct md_service_spec *s)
{
	rows(s);
	in_pod(s);
}

static void rows_beside_slots(struct md_service_spec *s)
{
	rows(s);
	by_slot(s);
}

static void members_in_pod(struct md_service_spec *s)
{
	rows_in_pod(s);
	smap_set(&s->labels, "mesh.stateful", "true");
}

static void two_volumes_spread(struct md_service_spec *s)
{
	rows_spread(s);
	mount_named(s, "wal");
}

static void rows_job(struct md_service_spec *s)
{
	rows(s);
	s->mode.replicated_job = XNEW(struct md_replicated_job);
}

/* ---- the cluster ---- */

static void remove_named(struct world *w, enum store_kind k, const char *name)
{
	struct store_tx *tx = store_tx_new(w->s, w->now);
	store_tx_delete(tx, k, ((const struct md_meta *)store_by_name(w->s, k, name))->id);
	assert_int_equal(world_commit(w, tx), 0);
}

/* Runs like world_run, and fails if two tasks of a slot are ever told to run, or run, together. */
static void run_one_writer(struct world *w)
{
	do {
		world_settle(w);
		STORE_EACH(w->s, STORE_TASK, struct md_task, a)
			STORE_EACH(w->s, STORE_TASK, struct md_task, b)
				if (a != b && streq(a->service_name, "db") && streq(b->service_name, "db") &&
				    a->slot == b->slot && a->status.state == MD_TASK_RUNNING)
					assert_false(b->desired_state == MD_TASK_RUNNING &&
					             b->status.state >= MD_TASK_ASSIGNED && !md_task_ended(b));
	} while (world_obey(w));
}

/* ---- tests ---- */

static void a_task_stays_with_its_volume(void **)
{
	struct world w;
	cluster(&w);
	db_on_n0(&w, rows);
	world_update(&w, "db", image2);
	world_run_for(&w, 10 * NS_PER_SEC);
	assert_running(&w, "db", "bb:2", 1);
	assert_string_equal(where(&w, "db", 0), "n0");

	world_status(&w, wanted(&w, "db", 0)->meta.id, MD_TASK_FAILED, MD_TRAFFIC_NONE);
	world_run_for(&w, 10 * NS_PER_SEC);
	assert_string_equal(where(&w, "db", 0), "n0");

	scale(&w, "db", 0);
	world_new_leader(&w);
	scale(&w, "db", 1);
	assert_string_equal(where(&w, "db", 0), "n0");

	report(&w, "n0", "rows", MB, 1);
	remove_named(&w, STORE_SERVICE, "db");
	world_run(&w);
	world_add_service(&w, "db", 1, rows);
	world_add_service(&w, "dump", 1, rows_job);
	world_run(&w);
	assert_string_equal(where(&w, "db", 0), "n0");
	assert_string_equal(where(&w, "dump", 0), "n0");
	assert_null(wanted(&w, "db", 0)->volume_note);
	assert_int_equal(orch_rebalance((struct md_service *)(uintptr_t)world_service(&w, "db"), NULL), MESH_E_INVALID);
	world_close(&w);
}

static void it_waits_for_a_lost_node_until_the_user_gives_it_up(void **)
{
	struct world w;
	struct findings f = { 0 };
	cluster(&w);
	db_on_n0(&w, rows);
	report(&w, "n0", "rows", MB, 1);
	assert_int_equal(choose(&w, "rows", NULL), MESH_E_CONFLICT);
	assert_int_equal(choose(&w, "other", NULL), MESH_E_NOT_FOUND);
	node_is(&w, "n0", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
	world_run_for(&w, 3600 * NS_PER_SEC);
	assert_string_equal(where(&w, "db", 0),
	                    "waits for volume rows on n0, which is down. To start empty: meshctl volume forget rows");
	volumes_findings.of_cluster(w.s, w.now, &f);
	assert_int_equal(f.n, 1);
	assert_string_equal(f.v[0].name, "n0");
	assert_string_equal(f.v[0].text, "task db.1 waits for volume rows on n0, which is down");
	assert_string_equal(f.v[0].mend, "to start empty: meshctl volume forget rows");
	findings_fini(&f);

	/* The node comes back with the old task still running. */
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n0")->meta.id, struct md_node, n, n->status.state = MD_NODE_READY);
	run_one_writer(&w);
	assert_string_equal(where(&w, "db", 0), "n0");

	node_is(&w, "n0", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
	assert_int_equal(choose(&w, "rows", NULL), 0);
	assert_running(&w, "db", NULL, 1);
	assert_says(wanted(&w, "db", 0)->volume_note, "starts empty");
	CLEAN_FREE char *fresh = xstrdup(where(&w, "db", 0));
	node_is(&w, "n0", MD_NODE_READY, MD_AVAIL_ACTIVE);
	report(&w, "n0", "rows", MB, 1);
	scale(&w, "db", 0);
	scale(&w, "db", 1);
	assert_string_equal(where(&w, "db", 0), fresh);

	assert_int_equal(choose(&w, "rows", "n0"), MESH_E_CONFLICT);
	scale(&w, "db", 0);
	assert_int_equal(choose(&w, "rows", "n0"), 0);
	scale(&w, "db", 1);
	assert_string_equal(where(&w, "db", 0), "n0");
	world_close(&w);
}

static void each_reason_to_wait_is_said(void **)
{
	struct world w;
	cluster(&w);
	db_on_n0(&w, two_volumes);
	world_update(&w, "db", only_n2);
	world_run(&w);
	assert_says(where(&w, "db", 0), "on n0, which does not take the task: constraint node.hostname==n2");
	assert_running(&w, "db", NULL, 1);
	scale(&w, "db", 0);
	node_is(&w, "n0", MD_NODE_READY, MD_AVAIL_PAUSE);
	scale(&w, "db", 1);
	assert_says(where(&w, "db", 0),
	            "volumes rows, wal on n0, which is paused. To take the data elsewhere: meshctl");
	remove_named(&w, STORE_NODE, "n0");
	world_run(&w);
	assert_says(where(&w, "db", 0), "on n0, which was removed. To start empty: meshctl volume forget rows wal");
	remove_named(&w, STORE_SERVICE, "db");
	world_run(&w);
	assert_int_equal(store_count(w.s, STORE_VOLUME), 0);
	world_close(&w);
}

static void a_machine_that_joins_again_has_its_volumes(void **)
{
	struct world w;
	cluster(&w);
	db_on_n0(&w, rows);
	report(&w, "n0", "rows", MB, 1);
	remove_named(&w, STORE_NODE, "n0");
	world_add_node(&w, "n0");
	world_run(&w);
	assert_running(&w, "db", NULL, 0);
	report(&w, "n0", "rows", MB, 1);
	assert_running(&w, "db", NULL, 1);
	assert_string_equal(where(&w, "db", 0), "n0");
	world_close(&w);
}

static void one_writer_whatever_the_order(void **)
{
	void (*const specs[])(struct md_service_spec *) = { rows_start_first, on_nfs };
	for (size_t i = 0; i < ARRAY_SIZE(specs); i++) {
		struct world w;
		cluster(&w);
		db_on_n0(&w, specs[i]);
		world_update(&w, "db", image2);
		run_one_writer(&w);
		assert_running(&w, "db", "bb:2", 1);

		set_scale(&w, "db", 0);
		world_settle(&w);
		set_scale(&w, "db", 1);
		run_one_writer(&w);
		assert_running(&w, "db", NULL, 1);

		remove_named(&w, STORE_SERVICE, "db");
		world_add_service(&w, "db", 1, specs[i]);
		run_one_writer(&w);
		assert_running(&w, "db", NULL, 1);

		/* A task that does not stop is waited for without a limit. */
		world_update(&w, "db", image3);
		world_settle(&w);
		world_status(&w, wanted(&w, "db", 0)->meta.id, MD_TASK_READY, MD_TRAFFIC_NONE);
		world_settle(&w);
		w.now += 3600 * NS_PER_SEC;
		run_one_writer(&w);
		assert_running(&w, "db", "bb:3", 1);
		world_close(&w);
	}
}

static void disposable_and_remote_volumes_bind_nobody(void **)
{
	void (*const specs[])(struct md_service_spec *) = { disposable, on_nfs };
	for (size_t i = 0; i < ARRAY_SIZE(specs); i++) {
		struct world w;
		cluster(&w);
		db_on_n0(&w, specs[i]);
		node_is(&w, "n0", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
		assert_running(&w, "db", NULL, 1);
		assert_string_not_equal(where(&w, "db", 0), "n0");
		assert_null(wanted(&w, "db", 0)->volume_note);
		world_close(&w);
	}
}

static void slots_keep_their_volumes(void **)
{
	struct world w;
	char was[4][8];
	cluster(&w);
	world_add_service(&w, "db", 3, by_slot);
	world_run(&w);
	for (uint64_t slot = 1; slot <= 3; slot++)
		snprintf(was[slot], sizeof(was[slot]), "%s", where(&w, "db", slot));
	crowd(&w, was[1]);
	/* Slot 1 stays although it is the one that is not up. */
	world_status(&w, wanted(&w, "db", 1)->meta.id, MD_TASK_FAILED, MD_TRAFFIC_NONE);
	scale(&w, "db", 1);
	assert_int_equal(wanted(&w, "db", 0)->slot, 1);
	scale(&w, "db", 0);
	scale(&w, "db", 3);
	for (uint64_t slot = 1; slot <= 3; slot++)
		assert_string_equal(where(&w, "db", slot), was[slot]);
	node_is(&w, was[2], MD_NODE_DOWN, MD_AVAIL_ACTIVE);
	assert_says(where(&w, "db", 2), "meshctl volume forget rows2");
	assert_running(&w, "db", NULL, 2);
	world_close(&w);
}

static void assert_all_on(const struct world *w, const char *service, uint64_t replicas, const char *node)
{
	for (uint64_t slot = 1; slot <= replicas; slot++)
		assert_string_equal(where(w, service, slot), node);
}

static void replicas_stay_with_the_volume_that_they_write(void **)
{
	struct world w;
	cluster(&w);
	world_add_service(&w, "db", 3, rows);
	world_add_service(&w, "worker", 2, rows);
	world_run(&w);
	assert_all_on(&w, "db", 3, "n0");
	assert_all_on(&w, "worker", 2, "n0");

	report(&w, "n0", "rows", MB, 1);
	world_update(&w, "db", image2);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "db", "bb:2", 3);
	scale(&w, "db", 0);
	scale(&w, "db", 4);
	assert_all_on(&w, "db", 4, "n0");

	node_is(&w, "n0", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
	assert_running(&w, "db", NULL, 0);
	assert_says(where(&w, "db", 2), "waits for volume rows on n0, which is down");
	assert_int_equal(choose(&w, "rows", NULL), 0);
	assert_running(&w, "db", NULL, 4);
	assert_all_on(&w, "db", 4, where(&w, "worker", 1));
	world_close(&w);
}

static void a_second_replica_joins_the_first(void **)
{
	struct world w;
	cluster(&w);
	db_on_n0(&w, rows);
	report(&w, "n0", "rows", MB, 1);
	world_run_for(&w, 60 * NS_PER_SEC);
	struct wire_volume stray = { .name = (char *)"rows", .size = MB, .written_at = 2, .created_at = w.now };
	volumes_report(w.b, world_node(&w, "n1")->meta.id, &(struct wire_volumes){ .volumes = { &stray, 1 } });
	scale(&w, "db", 3);
	assert_all_on(&w, "db", 3, "n0");

	node_is(&w, "n0", MD_NODE_READY, MD_AVAIL_PAUSE);
	scale(&w, "db", 4);
	assert_says(where(&w, "db", 4), "--label-add mesh.strategy=spread db");
	world_update(&w, "db", label_spread);
	world_run(&w);
	assert_running(&w, "db", NULL, 4);
	assert_int_equal(on_node(&w, "n1"), 1);
	world_close(&w);
}

static void replicas_leave_an_empty_volume_together(void **)
{
	struct world w;
	cluster(&w);
	world_add_service(&w, "db", 3, rows);
	world_add_service(&w, "worker", 2, rows);
	world_run(&w);
	report(&w, "n0", "rows", 0, 0);
	node_is(&w, "n0", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
	assert_running(&w, "db", NULL, 3);
	assert_running(&w, "worker", NULL, 2);
	assert_all_on(&w, "db", 3, where(&w, "worker", 1));
	assert_all_on(&w, "worker", 2, where(&w, "db", 1));
	world_close(&w);
}

static void a_spec_may_spread_its_replicas(void **)
{
	void (*const specs[])(struct md_service_spec *) = {
		rows_spread, rows_read_only, rows_as_cache, rows_beside_slots, rows_with_host_port, disposable, on_nfs
	};
	for (size_t i = 0; i < ARRAY_SIZE(specs); i++) {
		struct world w;
		cluster(&w);
		world_add_service(&w, "db", 3, specs[i]);
		world_run(&w);
		assert_running(&w, "db", NULL, 3);
		assert_int_equal(on_node(&w, "n0"), 1);
		world_close(&w);
	}
}

/* Two replicas run on n0 and n1, as an earlier version has placed them. */
static void db_on_two_nodes(struct world *w, int64_t size_on_n0, int64_t size_on_n1)
{
	cluster(w);
	world_add_service(w, "db", 2, rows_spread);
	world_run(w);
	report(w, "n0", "rows", size_on_n0, 1);
	report(w, "n1", "rows", size_on_n1, 1);

	WORLD_EDIT(w, STORE_SERVICE, world_service(w, "db")->meta.id, struct md_service, s, unspread(&s->spec));
	world_new_leader(w);
	world_run_for(w, 60 * NS_PER_SEC);
	assert_null(task_of(w, "db", 2));
}

static void replicas_on_several_nodes_keep_them(void **)
{
	for (int64_t size = 0; size <= MB; size += MB) {
		struct world w;
		db_on_two_nodes(&w, size, size);
		world_update(&w, "db", image2);
		world_run_for(&w, 60 * NS_PER_SEC);
		assert_running(&w, "db", "bb:2", 2);
		assert_int_equal(on_node(&w, "n0"), 1);
		assert_int_equal(on_node(&w, "n1"), 1);

		node_is(&w, "n1", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
		assert_running(&w, "db", NULL, 2);
		world_close(&w);
	}
}

static void keep_previous_spec(struct md_service *s)
{
	sch_free(&md_service_spec_schema, s->previous_spec);
	s->previous_spec = sch_dup(&md_service_spec_schema, &s->spec);
}

/* As an update through the API does, this keeps the previous spec. */
static void scale_db_up(struct world *w)
{
	WORLD_EDIT(w, STORE_SERVICE, world_service(w, "db")->meta.id, struct md_service, s, keep_previous_spec(s));
	scale(w, "db", 2);
}

static void replicas_return_to_their_nodes_after_scaling(void **)
{
	for (uint64_t least = 0; least <= 1; least++) {
		struct world w;
		db_on_two_nodes(&w, MB, MB);
		scale(&w, "db", least);
		world_update(&w, "db", image2);
		world_run_for(&w, 60 * NS_PER_SEC);
		scale_db_up(&w);
		assert_running(&w, "db", "bb:2", 2);
		assert_int_equal(on_node(&w, "n0"), 1);
		assert_int_equal(on_node(&w, "n1"), 1);

		scale(&w, "db", 0);
		assert_int_equal(choose(&w, "rows", "n1"), 0);
		scale_db_up(&w);
		assert_all_on(&w, "db", 2, "n1");
		world_close(&w);
	}
}

static void replicas_with_two_volumes_on_two_nodes_keep_them(void **)
{
	struct world w;
	cluster(&w);
	world_add_service(&w, "db", 2, two_volumes_spread);
	world_run(&w);
	report(&w, "n0", "rows", MB, 1);
	report(&w, "n1", "wal", MB, 1);
	world_update(&w, "db", unspread);
	world_update(&w, "db", image2);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "db", "bb:2", 2);
	assert_int_equal(on_node(&w, "n1"), 1);
	world_close(&w);
}

static void pods_gather_on_the_volume_of_a_later_service(void **)
{
	struct world w;
	cluster(&w);
	world_add_service(&w, "side", 3, in_pod);
	world_run(&w);
	world_add_service(&w, "db", 3, rows_in_pod);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_all_on(&w, "db", 3, where(&w, "db", 1));
	assert_all_on(&w, "side", 3, where(&w, "db", 1));
	assert_running(&w, "db", NULL, 3);
	world_close(&w);
}

static void replicas_spread_with_the_members_of_their_pod(void **)
{
	for (int members_first = 0; members_first <= 1; members_first++) {
		struct world w;
		cluster(&w);
		world_add_service(&w, "one", 2, members_first ? members_in_pod : rows_in_pod);
		world_run(&w);
		world_add_service(&w, "two", 2, members_first ? rows_in_pod : members_in_pod);
		world_run_for(&w, 60 * NS_PER_SEC);
		assert_string_equal(where(&w, "two", 2), where(&w, "one", 2));
		assert_string_not_equal(where(&w, "two", 1), where(&w, "two", 2));
		assert_running(&w, "two", NULL, 2);
		world_close(&w);
	}
}

static void the_successor_of_a_replica_without_data_goes_to_the_data(void **)
{
	struct world w;
	db_on_two_nodes(&w, 0, MB);
	world_update(&w, "db", image2);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "db", "bb:2", 2);
	assert_all_on(&w, "db", 2, "n1");
	world_close(&w);
}

static void replicas_prefer_their_copies(void **)
{
	struct world w;
	cluster(&w);
	world_add_service(&w, "db", 2, rows_spread);
	world_run(&w);
	report(&w, "n0", "rows", MB, 1);
	report(&w, "n1", "rows", MB, 1);
	crowd(&w, "n0");
	world_update(&w, "db", image2);
	run_one_writer(&w);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "db", "bb:2", 2);
	assert_int_equal(on_node(&w, "n2"), 0);
	scale(&w, "db", 0);
	scale(&w, "db", 2);
	assert_int_equal(on_node(&w, "n2"), 0);
	uint64_t slot = streq(where(&w, "db", 1), "n1") ? 1 : 2;
	node_is(&w, "n1", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
	assert_string_equal(where(&w, "db", slot), "n2");
	assert_says(wanted(&w, "db", slot)->volume_note, "volume rows starts empty on n2");
	world_close(&w);
}

static void scaling_down_keeps_the_first_copy(void **)
{
	struct world w;
	cluster(&w);
	db_on_n0(&w, rows_spread);
	scale(&w, "db", 3);
	world_status(&w, wanted(&w, "db", 1)->meta.id, MD_TASK_FAILED, MD_TRAFFIC_NONE);
	world_run(&w);
	scale(&w, "db", 1);
	assert_running(&w, "db", NULL, 1);
	assert_string_equal(where(&w, "db", 0), "n0");
	world_close(&w);
}

static void a_single_replica_goes_back_to_its_copy(void **)
{
	struct world w;
	cluster(&w);
	db_on_n0(&w, rows_spread);
	scale(&w, "db", 2);
	node_is(&w, "n0", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
	assert_running(&w, "db", NULL, 2);
	node_is(&w, "n0", MD_NODE_READY, MD_AVAIL_ACTIVE);
	scale(&w, "db", 1);
	assert_running(&w, "db", NULL, 1);
	assert_string_equal(where(&w, "db", 0), "n0");
	world_close(&w);
}

static void a_pod_stays_with_a_members_volume(void **)
{
	struct world w;
	cluster(&w);
	world_add_service(&w, "app", 1, in_pod);
	db_on_n0(&w, rows_in_pod);
	scale(&w, "db", 0);
	scale(&w, "app", 0);
	scale(&w, "app", 1);
	scale(&w, "db", 1);
	assert_string_equal(where(&w, "app", 0), "n0");
	assert_string_equal(where(&w, "db", 0), "n0");
	node_is(&w, "n0", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
	assert_says(where(&w, "app", 0), "waits for volume rows on n0");
	assert_int_equal(choose(&w, "rows", NULL), 0);
	assert_running(&w, "db", NULL, 1);
	assert_string_equal(where(&w, "app", 0), where(&w, "db", 0));
	world_close(&w);
}

static void constraints_give_two_services_a_copy_each(void **)
{
	struct world w;
	cluster(&w);
	db_on_n0(&w, rows);
	report(&w, "n0", "rows", MB, 1);
	world_add_service(&w, "other", 1, rows_on_n2);
	world_run(&w);
	assert_string_equal(where(&w, "other", 0), "n2");
	assert_says(wanted(&w, "other", 0)->volume_note, "starts empty on n2, while n0 has data");
	scale(&w, "db", 0);
	scale(&w, "db", 1);
	assert_string_equal(where(&w, "db", 0), "n0");
	node_is(&w, "n0", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
	assert_says(where(&w, "db", 0), "meshctl volume forget rows --from n0");
	world_close(&w);
}

static void a_node_that_never_made_the_volume_binds_nobody(void **)
{
	struct world w;
	cluster(&w);
	report(&w, "n0", NULL, 0, 0);
	world_add_service(&w, "db", 1, rows);
	world_settle(&w);
	assert_string_equal(where(&w, "db", 0), "n0");
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n0")->meta.id, struct md_node, n,
	           n->spec.availability = MD_AVAIL_PAUSE);
	world_status(&w, wanted(&w, "db", 0)->meta.id, MD_TASK_REJECTED, MD_TRAFFIC_NONE);
	world_run_for(&w, 10 * NS_PER_SEC);
	assert_running(&w, "db", NULL, 1);
	assert_null(wanted(&w, "db", 0)->volume_note);
	world_close(&w);
}

static void failures_free_a_task_only_from_an_empty_copy(void **)
{
	for (int64_t size = 0; size <= MB; size += MB) {
		struct world w;
		cluster(&w);
		db_on_n0(&w, rows);
		report(&w, "n0", "rows", size, 0);
		for (int i = 0; i < 3; i++) {
			assert_string_equal(where(&w, "db", 0), "n0");
			world_status(&w, wanted(&w, "db", 0)->meta.id, MD_TASK_FAILED, MD_TRAFFIC_NONE);
			world_run_for(&w, 15 * NS_PER_SEC);
		}
		report(&w, "n0", "rows", size, 0);
		assert_running(&w, "db", NULL, 1);
		assert_int_equal(streq(where(&w, "db", 0), "n0"), size > 0);
		world_close(&w);
	}
}

static void fail_three_times(struct world *w, const char *service)
{
	for (int i = 0; i < 3; i++) {
		world_run_for(w, 15 * NS_PER_SEC);
		world_status(w, wanted(w, service, 0)->meta.id, MD_TASK_FAILED, MD_TRAFFIC_NONE);
	}
}

/* The task of db waits for n0, and goes there once n0 has found data. */
static void assert_second_look(struct world *w)
{
	world_run_for(w, 10 * NS_PER_SEC);
	assert_says(where(w, "db", 0), "if n0 finds volume rows still empty");

	report(w, "n0", "rows", MB, 0);
	world_run(w);
	assert_string_equal(where(w, "db", 0), "n0");
}

static void data_that_is_reported_after_the_third_failure_binds(void **)
{
	for (int outage = 0; outage < 2; outage++) {
		struct world w;
		cluster(&w);
		db_on_n0(&w, rows);
		report(&w, "n0", "rows", 0, 0);
		fail_three_times(&w, "db");
		world_settle(&w);
		if (outage) {
			w.now += 60 * NS_PER_SEC;
			world_new_leader(&w);
		}
		assert_second_look(&w);
		world_close(&w);
	}
}

static void another_copy_does_not_spare_the_second_look(void **)
{
	struct world w;
	cluster(&w);
	db_on_n0(&w, rows);
	report(&w, "n0", "rows", 0, 0);
	report(&w, "n1", "rows", MB, 0);
	fail_three_times(&w, "db");
	assert_second_look(&w);
	world_close(&w);
}

static void another_service_does_not_spare_the_second_look(void **)
{
	struct world w;
	cluster(&w);
	db_on_n0(&w, rows);
	world_add_service(&w, "dump", 1, rows);
	world_run(&w);
	assert_string_equal(where(&w, "dump", 0), "n0");
	scale(&w, "dump", 0);
	report(&w, "n0", "rows", 0, 0);
	fail_three_times(&w, "db");
	assert_second_look(&w);
	world_close(&w);
}

static void scaling_down_binds_the_replica_that_stays(void **)
{
	struct world w;
	cluster(&w);
	world_add_service(&w, "db", 3, rows_spread);
	world_run(&w);
	node_is(&w, where(&w, "db", 1), MD_NODE_DISCONNECTED, MD_AVAIL_ACTIVE);
	scale(&w, "db", 1);
	const struct md_task *t = wanted(&w, "db", 0);
	assert_int_not_equal(t->slot, 1);
	assert_string_equal(md_volume_copy_of(store_by_name(w.s, STORE_VOLUME, "rows"), "db")->node.s, t->node.s);
	world_close(&w);
}

static void an_old_copy_is_neither_used_nor_passed_over(void **)
{
	struct world w;
	cluster(&w);
	db_on_n0(&w, rows);
	report(&w, "n0", "rows", MB, 1);
	report(&w, "n1", "rows", MB, 1);
	scale(&w, "db", 0);
	assert_int_equal(choose(&w, "rows", "n1"), 0);
	report(&w, "n1", "rows", MB, 1);
	report(&w, "n1", NULL, 0, 0);
	scale(&w, "db", 1);
	assert_says(where(&w, "db", 0), "the copy in use is gone, and n0 has an old one");
	node_is(&w, "n1", MD_NODE_READY, MD_AVAIL_PAUSE);
	node_is(&w, "n2", MD_NODE_READY, MD_AVAIL_PAUSE);
	assert_int_equal(choose(&w, "rows", NULL), 0);
	assert_says(where(&w, "db", 0), "n0 has an old copy");
	node_is(&w, "n2", MD_NODE_READY, MD_AVAIL_ACTIVE);
	assert_string_equal(where(&w, "db", 0), "n2");
	world_close(&w);
}

static void sizes_cause_few_writes(void **)
{
	struct world w;
	cluster(&w);
	report(&w, "n0", "rows", 1000 * MB, 0);
	size_t before = w.commits;
	int64_t size = 1000 * MB;
	for (int i = 1; i <= 360; i++) {
		report(&w, "n0", "rows", size += 1000, i);
		world_run_for(&w, 10 * NS_PER_SEC);
	}
	assert_int_equal(w.commits - before, 1);
	for (int i = 0; i < 60; i++) {
		report(&w, "n0", "rows", size = i % 2 ? 1000 * MB : 1500 * MB, i);
		world_run_for(&w, 10 * NS_PER_SEC);
	}
	assert_in_range(w.commits - before, 2, 12);
	world_run_for(&w, VOLUME_STORE_LATE);
	const struct md_volume *v = store_by_name(w.s, STORE_VOLUME, "rows");
	assert_int_equal(v->copies.v[0].size, size);
	report(&w, "n0", "no/name", MB, 0);
	assert_int_equal(store_count(w.s, STORE_VOLUME), 0);
	world_close(&w);
}

static void a_volume_of_a_plugin_counts_in_the_step_that_stores_it(void **)
{
	struct world w;
	cluster(&w);
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n2")->meta.id, struct md_node, n, {
		struct md_plugin *p = LIST_ADD(&n->description.engine.plugins);
		*p = ((struct md_plugin){ xstrdup("Volume"), xstrdup("disk") });
	});
	crowd(&w, "n2");

	struct wire_volume v = { .name = (char[]){ "rows" }, .driver = (char[]){ "disk" }, .shared = true };
	world_add_service(&w, "db", 1, rows);
	volumes_report(w.b, world_node(&w, "n2")->meta.id, &(struct wire_volumes){ .volumes = { &v, 1 } });
	world_run(&w);
	assert_string_equal(where(&w, "db", 1), "n2");
	world_close(&w);
}

static void a_name_in_the_fact_is_no_advice(void **)
{
	struct world w;
	cluster(&w);
	db_on_n0(&w, rows);
	report(&w, "n0", "rows", MB, 1);
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n0")->meta.id, struct md_node, n, {
		str_set(&n->description.hostname, "a. To b");
		n->status.state = MD_NODE_DOWN;
	});
	world_run_for(&w, 60 * NS_PER_SEC);

	const struct md_task *t = newest(&w, "db");
	struct wait_parts parts = md_task_wait_parts(t);
	assert_true(parts.advises_forget);
	assert_int_equal(parts.fact_len, strlen("waits for volume rows on a. To b, which is down"));
	assert_string_equal(t->status.err + parts.advice_at, "start empty: meshctl volume forget rows");
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_task_stays_with_its_volume),
		cmocka_unit_test(a_name_in_the_fact_is_no_advice),
		cmocka_unit_test(it_waits_for_a_lost_node_until_the_user_gives_it_up),
		cmocka_unit_test(each_reason_to_wait_is_said),
		cmocka_unit_test(a_machine_that_joins_again_has_its_volumes),
		cmocka_unit_test(one_writer_whatever_the_order),
		cmocka_unit_test(disposable_and_remote_volumes_bind_nobody),
		cmocka_unit_test(slots_keep_their_volumes),
		cmocka_unit_test(replicas_stay_with_the_volume_that_they_write),
		cmocka_unit_test(a_second_replica_joins_the_first),
		cmocka_unit_test(replicas_leave_an_empty_volume_together),
		cmocka_unit_test(a_spec_may_spread_its_replicas),
		cmocka_unit_test(replicas_on_several_nodes_keep_them),
		cmocka_unit_test(replicas_return_to_their_nodes_after_scaling),
		cmocka_unit_test(replicas_with_two_volumes_on_two_nodes_keep_them),
		cmocka_unit_test(replicas_spread_with_the_members_of_their_pod),
		cmocka_unit_test(pods_gather_on_the_volume_of_a_later_service),
		cmocka_unit_test(the_successor_of_a_replica_without_data_goes_to_the_data),
		cmocka_unit_test(replicas_prefer_their_copies),
		cmocka_unit_test(scaling_down_keeps_the_first_copy),
		cmocka_unit_test(a_pod_stays_with_a_members_volume),
		cmocka_unit_test(constraints_give_two_services_a_copy_each),
		cmocka_unit_test(a_node_that_never_made_the_volume_binds_nobody),
		cmocka_unit_test(data_that_is_reported_after_the_third_failure_binds),
		cmocka_unit_test(failures_free_a_task_only_from_an_empty_copy),
		cmocka_unit_test(another_copy_does_not_spare_the_second_look),
		cmocka_unit_test(another_service_does_not_spare_the_second_look),
		cmocka_unit_test(scaling_down_binds_the_replica_that_stays),
		cmocka_unit_test(an_old_copy_is_neither_used_nor_passed_over),
		cmocka_unit_test(a_single_replica_goes_back_to_its_copy),
		cmocka_unit_test(sizes_cause_few_writes),
		cmocka_unit_test(a_volume_of_a_plugin_counts_in_the_step_that_stores_it),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
