/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A volume that the image declares is its service's data once a task has written it. */
#include "tests/support/volume_world.h"

#include "control/features/volumes/anonymous.h"
#include "control/features/volumes/gains.h"
#include "control/model/labels/stateful.h"

#define S NS_PER_SEC

/* ---- nodes whose image declares a volume ---- */

struct disk_volume {
	char name[MESH_ID_LEN + 1];
	node_id node;
	bool written;
	uint64_t generation;
	const char *written_by;
};
static struct disk_volume disks[64];
static size_t n_disks;
static const char *declared;
static bool disks_are_full; /* No node can write a generation. */

static struct disk_volume *disk_volume(const char *name, node_id node)
{
	for (size_t i = 0; i < n_disks; i++)
		if (streq(disks[i].name, name) && ID_EQ(disks[i].node, node))
			return &disks[i];

	assert_true(n_disks < ARRAY_SIZE(disks));
	disks[n_disks] = (struct disk_volume){ .node = node };
	mesh_id_set(disks[n_disks].name, name);
	return &disks[n_disks++];
}

static void report_disk(struct world *w, const struct md_node *n)
{
	struct wire_volume listed[ARRAY_SIZE(disks)];
	size_t count = 0;
	for (struct disk_volume *d = disks; d < disks + n_disks; d++)
		if (streq(d->node.s, n->meta.id)) {
			bool written = d->written && (d->generation || d->written_by);
			listed[count++] = (struct wire_volume){ .name = d->name,
				                                .anonymous = true,
				                                .empty = !d->written,
				                                .written = written,
				                                .written_by = (char *)(uintptr_t)d->written_by,
				                                .created_at = 1 + (d - disks),
				                                .stamp.generation = d->generation };
		}
	volumes_report(w->b, n->meta.id, &(struct wire_volumes){ .volumes = { listed, count } });
}

static bool is_ready(const struct md_node *n)
{
	return n && n->status.state == MD_NODE_READY;
}

/* A prepared task has its volume, and one that runs has a container too. */
static bool mount_next(struct world *w)
{
	STORE_EACH(w->s, STORE_TASK, struct md_task, t) {
		bool prepared = t->status.state == MD_TASK_READY || t->status.state == MD_TASK_RUNNING;
		bool mounts = prepared && !t->status.anonymous.n && !md_spec_covers(&t->spec, declared);
		bool starts = t->status.state == MD_TASK_RUNNING && !t->status.container;
		if (starts_with(t->service_name, "crowd") || (!mounts && !starts))
			continue;

		const char *name = smap_get(&t->anonymous, declared) ?: t->meta.id;
		const struct disk_volume *d = mounts ? disk_volume(name, t->node) : NULL;
		report_disk(w, store_get(w->s, STORE_NODE, t->node.s));
		WORLD_EDIT(w, STORE_TASK, t->meta.id, struct md_task, e, {
			if (d)
				smap_set(&e->status.anonymous, declared, d->name);
			if (starts)
				e->status.container = XNEW(struct md_container_status);
		});
		return true;
	}
	return false;
}

/* A node reports only when it has written a generation, never by the clock. */
static bool stamp_next(struct world *w)
{
	for (struct disk_volume *d = disks; d < disks + n_disks && !disks_are_full; d++) {
		const struct md_volume_copy *c =
			md_volume_copy_on(store_by_name(w->s, STORE_VOLUME, d->name), d->node.s);
		const struct md_node *n = store_get(w->s, STORE_NODE, d->node.s);
		if (!c || !c->reported || c->generation <= d->generation || !is_ready(n))
			continue;

		d->generation = c->generation;
		report_disk(w, n);
		return true;
	}
	return false;
}

static void run(struct world *w, int seconds)
{
	for (int i = 0; i < seconds * 10; i++) {
		w->now += S / 10;
		world_settle(w);
		if (!stamp_next(w))
			(void)world_obey(w);
		while (mount_next(w))
			;
	}
	world_settle(w);
	assert_false(orch_pending(w->b));
}

static const char *volume_of(const struct world *w, uint64_t slot)
{
	const struct md_task *t = wanted(w, "db", slot);
	if (t->status.state != MD_TASK_RUNNING)
		return t->status.err ?: t->status.message;
	return disk_volume(smap_get(&t->status.anonymous, declared), t->node)->name;
}

/* The task writes, and its node does not report that yet. */
static const char *write_row(struct world *w, uint64_t slot)
{
	struct disk_volume *d = disk_volume(volume_of(w, slot), wanted(w, "db", slot)->node);
	d->written = true;
	return d->name;
}

static void report_all(struct world *w)
{
	STORE_EACH(w->s, STORE_NODE, struct md_node, n)
		if (is_ready(n))
			report_disk(w, n);
	run(w, 1);
}

static void begin(struct world *w, uint64_t replicas, void (*set)(struct md_service_spec *))
{
	n_disks = 0;
	declared = "/data";
	disks_are_full = false;
	cluster(w);
	world_add_service(w, "db", replicas, set);
	run(w, 2);
}

/* ---- what may happen to a service ---- */

static void crash(struct world *w)
{
	world_status(w, wanted(w, "db", 0)->meta.id, MD_TASK_FAILED, MD_TRAFFIC_NONE);
}

static void update(struct world *w)
{
	world_update(w, "db", image2);
}

static void update_start_first(struct world *w)
{
	world_update(w, "db", image2_first);
}

static void stop_and_start(struct world *w)
{
	set_scale(w, "db", 0);
	run(w, 1);
	set_scale(w, "db", 1);
}

static void remove_object(struct world *w, enum store_kind kind, const char *name)
{
	struct store_tx *tx = store_tx_new(w->s, w->now);
	store_tx_delete(tx, kind, ((const struct md_meta *)store_by_name(w->s, kind, name))->id);
	assert_int_equal(world_commit(w, tx), 0);
	run(w, 1);
}

static void create_again(struct world *w)
{
	remove_object(w, STORE_SERVICE, "db");
	world_add_service(w, "db", 1, NULL);
}

static void crash_under_a_new_leader(struct world *w)
{
	crash(w);
	world_new_leader(w);
}

static void (*const events[])(struct world *) = { crash,          update,       update_start_first,
	                                          stop_and_start, create_again, crash_under_a_new_leader };

static void lose_node_of(struct world *w, uint64_t slot)
{
	WORLD_EDIT(w, STORE_NODE, wanted(w, "db", slot)->node.s, struct md_node, n, n->status.state = MD_NODE_DOWN);
	run(w, 60);
}

/* ---- tests ---- */

static void the_next_task_has_what_was_written_before_any_report(void **)
{
	for (size_t i = 0; i < ARRAY_SIZE(events); i++) {
		struct world w;
		begin(&w, 1, NULL);
		const char *name = write_row(&w, 0);
		crowd(&w, "n0");
		events[i](&w);
		run(&w, 10);

		if (!streq(volume_of(&w, 0), name))
			fail_msg("event %zu: %s", i, volume_of(&w, 0));
		assert_string_equal(where(&w, "db", 0), "n0");
		assert_true(md_service_exclusive(world_service(&w, "db")));

		const struct md_volume *v = store_by_name(w.s, STORE_VOLUME, name);
		assert_null(md_volume_user(v, "db", "/data")->source);
		assert_true(md_volume_copy_has_data(md_volume_copy_of(v, "db")));
		world_close(&w);
	}
}

/* The next task must get the files of its own image. */
static void an_unwritten_volume_is_not_taken_over(void **)
{
	for (size_t i = 0; i < ARRAY_SIZE(events); i++) {
		struct world w;
		begin(&w, 1, NULL);
		const char *name = volume_of(&w, 0);
		assert_false(md_volume_copy_has_data(md_volume_current(store_by_name(w.s, STORE_VOLUME, name))));
		events[i](&w);
		run(&w, 7);

		assert_running(&w, "db", NULL, 1);
		assert_string_not_equal(volume_of(&w, 0), name);
		assert_false(md_service_exclusive(world_service(&w, "db")));
		assert_int_equal(store_count(w.s, STORE_VOLUME), 1);
		world_close(&w);
	}
}

/* Redis first writes its file when it is told to stop. The successor is prepared by then. */
static void what_a_task_writes_as_it_stops_is_kept(void **)
{
	struct world w;
	begin(&w, 1, NULL);
	struct disk_volume *d = &disks[0];
	update(&w);
	while (task_of(&w, "db", 0)->desired_state == MD_TASK_RUNNING) {
		w.now += S / 10;
		if (!stamp_next(&w))
			(void)world_obey(&w);
		(void)mount_next(&w);
		world_settle(&w);
	}
	d->written = true;
	run(&w, 30);

	assert_string_equal(volume_of(&w, 0), d->name);
	assert_running(&w, "db", "bb:2", 1);
	assert_int_equal(update_state(&w, "db"), MD_UPDATE_COMPLETED);
	world_close(&w);
}

static void only_written_data_waits_for_a_lost_node(void **)
{
	struct world w;
	begin(&w, 1, NULL);
	lose_node_of(&w, 0);
	assert_running(&w, "db", NULL, 1);

	const char *name = write_row(&w, 0);
	report_all(&w);
	lose_node_of(&w, 0);
	assert_says(volume_of(&w, 0), name);
	assert_running(&w, "db", NULL, 0);
	world_close(&w);
}

static void a_node_that_cannot_answer_delays_a_task_briefly(void **)
{
	struct world w;
	begin(&w, 1, NULL);
	disks_are_full = true;
	crash(&w);
	run(&w, 10);
	assert_running(&w, "db", NULL, 0);
	run(&w, 10);
	assert_running(&w, "db", NULL, 1);
	world_close(&w);
}

static void labelled_disposable(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_VOLUMES, MD_VOLUMES_DISPOSABLE);
}

static void labelled_shared(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_VOLUMES, MD_VOLUMES_SHARED);
}

static void is_global(struct md_service_spec *s)
{
	s->mode.global = XNEW(struct md_empty);
}

static void is_job(struct md_service_spec *s)
{
	s->mode.replicated_job = XNEW(struct md_replicated_job);
}

static void other_services_keep_nothing(void **)
{
	static const struct {
		uint64_t replicas;
		void (*set)(struct md_service_spec *);
	} kinds[] = { { 2 }, { 1, labelled_disposable }, { 1, labelled_shared }, { 1, is_global }, { 1, is_job } };

	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
		struct world w;
		begin(&w, kinds[i].replicas, kinds[i].set);
		(void)write_row(&w, 0);
		report_all(&w);
		if (kinds[i].replicas > 1)
			set_scale(&w, "db", 0);
		run(&w, 1);
		assert_int_equal(store_count(w.s, STORE_VOLUME), 0);
		world_close(&w);
	}
}

static void logs_are_no_data(void **)
{
	struct world w;
	begin(&w, 0, NULL);
	declared = "/var/log/db";
	set_scale(&w, "db", 1);
	run(&w, 2);
	(void)write_row(&w, 0);
	report_all(&w);
	assert_int_equal(store_count(w.s, STORE_VOLUME), 0);
	world_close(&w);
}

static void the_label_ends_the_binding(void **)
{
	struct world w;
	begin(&w, 1, NULL);
	(void)write_row(&w, 0);
	report_all(&w);
	world_update(&w, "db", labelled_disposable);
	lose_node_of(&w, 0);
	assert_running(&w, "db", NULL, 1);
	world_close(&w);
}

static void a_service_that_is_scaled_up_fails_over_and_comes_back_to_its_data(void **)
{
	struct world w;
	begin(&w, 1, NULL);
	const char *name = write_row(&w, 0);
	report_all(&w);
	set_scale(&w, "db", 2);
	run(&w, 2);
	lose_node_of(&w, 1);
	assert_running(&w, "db", NULL, 2);

	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n0")->meta.id, struct md_node, n, n->status.state = MD_NODE_READY);
	set_scale(&w, "db", 1);
	run(&w, 20);
	assert_string_equal(volume_of(&w, 0), name);
	assert_string_equal(where(&w, "db", 0), "n0");
	world_close(&w);
}

static void what_was_written_just_before_scaling_up_is_kept(void **)
{
	for (int is_written = 0; is_written <= 1; is_written++) {
		struct world w;
		begin(&w, 1, NULL);
		const char *name = is_written ? write_row(&w, 0) : volume_of(&w, 0);
		WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "db")->meta.id, struct md_service, s, {
			s->spec.mode.replicated->replicas.v = 2;
			s->meta.updated_at = w.now;
		});
		run(&w, 2);
		assert_int_equal(store_count(w.s, STORE_VOLUME), is_written);

		update(&w);
		run(&w, 30);
		set_scale(&w, "db", 1);
		run(&w, 20);
		assert_int_equal(streq(volume_of(&w, 0), name), is_written);
		world_close(&w);
	}
}

static void is_stateful(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_STATEFUL, "true");
}

static void each_member_gets_its_own_again(void **)
{
	struct world w;
	begin(&w, 2, is_stateful);
	const char *names[] = { write_row(&w, 1), write_row(&w, 2) };
	remove_object(&w, STORE_SERVICE, "db");
	world_add_service(&w, "db", 2, is_stateful);
	run(&w, 10);
	assert_string_equal(volume_of(&w, 1), names[0]);
	assert_string_equal(volume_of(&w, 2), names[1]);
	world_close(&w);
}

static void named_at_data(struct md_service_spec *s)
{
	mount_named(s, "data");
}

static void without_mounts(struct md_service_spec *s)
{
	sch_list_clear(&md_mount_schema, &s->task.container->mounts);
}

static void a_rollback_from_a_named_volume_gets_it_again(void **)
{
	struct world w;
	begin(&w, 1, NULL);
	const char *name = write_row(&w, 0);
	world_update(&w, "db", named_at_data);
	run(&w, 10);
	assert_int_equal(wanted(&w, "db", 0)->anonymous.n, 0);
	assert_null(md_volume_user(store_by_name(w.s, STORE_VOLUME, name), "db", "/data"));

	world_update(&w, "db", without_mounts);
	run(&w, 10);
	assert_string_equal(volume_of(&w, 0), name);
	assert_non_null(md_volume_user(store_by_name(w.s, STORE_VOLUME, name), "db", "/data"));
	world_close(&w);
}

static void a_restored_volume_finds_its_service(void **)
{
	static const char *const labels[] = { "db.1:/data", "db:/data", "db.0:/data", "db.1:", "db.1", "d b.1:/data" };
	for (size_t i = 0; i < ARRAY_SIZE(labels); i++) {
		struct world w;
		begin(&w, 0, NULL);
		node_id node;
		mesh_id_set(node.s, world_node(&w, "n2")->meta.id);
		struct disk_volume *d = disk_volume("restored", node);
		d->written = true;
		d->written_by = labels[i];
		report_all(&w);

		set_scale(&w, "db", 1);
		run(&w, 2);
		assert_int_equal(streq(volume_of(&w, 0), "restored"), i == 0);
		world_close(&w);
	}
}

static size_t count_told(struct world *w)
{
	CLEAN_STRS struct str_list warnings = { 0 };
	const struct md_service *db = world_service(w, "db");
	struct store_tx *tx = store_tx_new(w->s, w->now);
	gains_tell(&(struct admission){ .store = w->s, .tx = tx, .warnings = &warnings }, db, &db->spec);
	assert_int_equal(world_commit(w, tx), 0);
	return warnings.n;
}

static void an_upgrade_adopts_the_volume_of_a_running_task(void **)
{
	struct world w;
	begin(&w, 0, NULL);
	set_level(&w, STORE_LEVEL_DATA - 1);
	set_scale(&w, "db", 1);
	run(&w, 2);
	const char *name = write_row(&w, 0);
	report_all(&w);
	assert_int_equal(store_count(w.s, STORE_VOLUME), 0);

	set_level(&w, STORE_LEVEL_DATA);
	run(&w, 10);
	assert_true(md_service_keeps(world_service(&w, "db"), name));
	assert_null(task_of(&w, "db", 1));
	assert_int_equal(count_told(&w), 1);
	assert_int_equal(count_told(&w), 0);
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_next_task_has_what_was_written_before_any_report),
		cmocka_unit_test(an_unwritten_volume_is_not_taken_over),
		cmocka_unit_test(what_a_task_writes_as_it_stops_is_kept),
		cmocka_unit_test(only_written_data_waits_for_a_lost_node),
		cmocka_unit_test(a_node_that_cannot_answer_delays_a_task_briefly),
		cmocka_unit_test(other_services_keep_nothing),
		cmocka_unit_test(logs_are_no_data),
		cmocka_unit_test(the_label_ends_the_binding),
		cmocka_unit_test(a_service_that_is_scaled_up_fails_over_and_comes_back_to_its_data),
		cmocka_unit_test(what_was_written_just_before_scaling_up_is_kept),
		cmocka_unit_test(each_member_gets_its_own_again),
		cmocka_unit_test(a_rollback_from_a_named_volume_gets_it_again),
		cmocka_unit_test(a_restored_volume_finds_its_service),
		cmocka_unit_test(an_upgrade_adopts_the_volume_of_a_running_task),
	};
	return cmocka_run_group_tests_name("anonymous_volumes", tests, NULL, NULL);
}
