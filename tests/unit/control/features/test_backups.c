/* SPDX-License-Identifier: GPL-2.0-or-later */
/* When backups run and are late, and where a restore puts volumes. No leader steps here, so nodes and copies stay as they are set. */
#include "control/features/backups/names.h"
#include "control/features/backups/restores.h"
#include "control/features/backups/runs.h"
#include "control/features/backups/targets.h"
#include "control/features/volumes/copies/copies.h"
#include "control/manager/store/drill.h"
#include "control/manager/store/restoring.h"
#include "control/migrate/conversions.h"
#include "control/model/nodes/reboot.h"
#include "control/model/objects/network.h"
#include "control/model/wire/wire.h"
#include "control/why/inquiry.h"
#include "tests/support/orch_services.h"

#define HOUR_NS (3600 * NS_PER_SEC)
#define IN_TX(w, ...)                                                                                                  \
	do {                                                                                                           \
		struct store_tx *tx = store_tx_new((w)->s, (w)->now);                                                  \
		__VA_ARGS__;                                                                                           \
		assert_int_equal(world_commit(w, tx), 0);                                                              \
	} while (0)

static void begin(struct world *w)
{
	world_open(w, 1);
	WORLD_EDIT(w, STORE_CLUSTER, store_cluster(w->s)->meta.id, struct md_cluster, c, c->level = store_level_known);
	WORLD_EDIT(w, STORE_NODE, world_node(w, "n0")->meta.id, struct md_node, n,
	           (n->spec.availability = MD_AVAIL_DRAIN, n->volumes_known = true));
}

/* ---- runs ---- */

static int configure(struct world *w, const char *repository)
{
	char *env[] = { (char *)"RESTIC_PASSWORD=x" };
	struct md_notify hook = { (char *)"https://example.org/" };
	struct store_tx *tx = store_tx_new(w->s, w->now);
	int rc = backup_configure(
		tx, &(struct md_backup){ .spec = { (char *)repository, { env, 1 } }, .notify = &hook }, NULL);
	if (rc)
		store_tx_free(tx);
	return rc ?: world_commit(w, tx);
}

static bool starts_at(struct world *w, int64_t now)
{
	w->now = now;
	IN_TX(w, backup_start_if_due(tx, backup_get(w->s)));
	return backup_get(w->s)->status.started_at;
}

static void ends(struct world *w, bool complete)
{
	char *errors[] = { (char *)"no room" };
	IN_TX(w, backup_ended(tx, &(struct backup_result){ .complete = complete, .errors = { errors, !complete } }));
}

/* Takes the next post, which must have this text. NULL: none is due. */
static void assert_posts(struct world *w, const char *text)
{
	CLEAN_BUF struct buf json = { 0 };
	int64_t event = backup_notice(backup_get(w->s), w->now, &json);
	assert_true(text ? strstr(buf_str(&json), text) != NULL : !event);
	if (event)
		WORLD_EDIT(w, STORE_BACKUP, MD_BACKUP_ID, struct md_backup, b, b->notify->failure = event);
}

static void a_failed_run_is_repeated_once_and_then_late(void **)
{
	struct world w;
	begin(&w);
	assert_int_equal(configure(&w, "sftp:host:/r"), MESH_E_INVALID);
	assert_int_equal(configure(&w, "rest:https://anna:word@example.org/r"), 0);
	CLEAN_FREE char *shown = backup_repository_shown(backup_get(w.s));
	assert_string_equal(shown, "rest:https://example.org/r");
	const int64_t first = backup_get(w.s)->status.next_at;
	assert_int_equal(first % (24 * HOUR_NS), 3 * HOUR_NS);
	assert_false(starts_at(&w, first - 1));
	assert_true(starts_at(&w, first));
	ends(&w, false);
	assert_posts(&w, "failed\\nno room");
	assert_posts(&w, NULL);
	assert_true(starts_at(&w, first + BACKUP_REPEAT_NS));
	ends(&w, false);
	assert_posts(&w, "failed\\nno room");

	assert_false(starts_at(&w, first + BACKUP_LATE_NS));
	assert_posts(&w, "Backup: late");
	assert_posts(&w, NULL);
	assert_true(starts_at(&w, first + 24 * HOUR_NS));
	ends(&w, true);
	assert_false(backup_is_late(backup_get(w.s), first + 50 * HOUR_NS));
	assert_posts(&w, NULL);

	WORLD_EDIT(&w, STORE_BACKUP, MD_BACKUP_ID, struct md_backup, b, b->status.paused = true);
	assert_false(starts_at(&w, first + 51 * HOUR_NS));
	assert_posts(&w, "because the swarm was restored");
	world_close(&w);
}

static void a_drill_lasts_until_its_owner_ends_it(void **)
{
	struct world w;
	begin(&w);
	assert_int_equal(configure(&w, "/first"), 0);
	WORLD_EDIT(&w, STORE_BACKUP, MD_BACKUP_ID, struct md_backup, b, {
		b->status.paused = b->status.drill = b->status.asked = true;
		b->status.restored_at = w.now;
		b->status.restored_from = xstrdup("2027-01-01T03:00:00Z");
	});

	assert_true(starts_at(&w, w.now + 1));
	ends(&w, false);
	assert_true(restoring_is_drill(w.s));
	assert_false(starts_at(&w, w.now + 100 * HOUR_NS));
	assert_posts(&w, NULL);

	assert_int_equal(configure(&w, "/second"), 0);
	assert_true(restoring_is_drill(w.s));
	assert_false(starts_at(&w, w.now + 100 * HOUR_NS));

	IN_TX(&w, backup_end_pause(tx));
	assert_int_equal(restoring_paused_at(w.s), 0);
	assert_true(starts_at(&w, w.now));

	IN_TX(&w, backup_cancel_run(tx));
	assert_posts(&w, "cancelled");
	assert_int_equal(backup_get(w.s)->status.next_at % (24 * HOUR_NS), 3 * HOUR_NS);
	world_close(&w);
}

/* ---- restores ---- */

static node_id add_node(struct world *w, const char *name, int state)
{
	node_id id;
	mesh_id_set(id.s, world_add_node(w, name));
	WORLD_EDIT(w, STORE_NODE, id.s, struct md_node, n, (n->status.state = state, n->volumes_known = true));
	return id;
}

static void add_copy(struct world *w, const char *volume, node_id node, enum copy_role role)
{
	IN_TX(w, {
		struct md_volume_copy *c =
			volume_copy_add(volume_edit(tx, volume), store_get(w->s, STORE_NODE, node.s));
		volume_copy_set(c, role);
		c->reported = true;
		c->empty = false;
	});
}

static void save(struct targets *all, const char *volume, node_id from)
{
	*LIST_ADD(&all->copies) = (struct target){ xstrdup(volume), xstrdup(from.s) };
}

static void assert_with_disks(struct world *w, const struct map *disks, const struct targets *saved, const char *want)
{
	static const char *const actions[] = { "none", "keep", "fill", "replace" };
	CLEAN_BUF struct buf text = { 0 };
	SCH_LOCAL(targets, all);
	sch_copy(&targets_schema, &all, saved);
	targets_choose(w->s, disks, &all);
	strs_put(&text, &all.awaited, ",");
	if (all.awaited.n)
		buf_puts(&text, " is awaited;");
	LIST_EACH(&all.copies, const struct target, t)
		buf_printf(&text, "%s %s;", t->missed ? "missed" : actions[t->action], t->hostname ?: "-");
	assert_string_equal(buf_str(&text), want);
}

/* Each disk has files in the copies that the store shows on it. */
static void assert_targets(struct world *w, const struct targets *saved, const char *want)
{
	CLEAN_MAP struct map disks = { 0 };
	STORE_EACH(w->s, STORE_VOLUME, struct md_volume, v)
		LIST_EACH(&v->copies, const struct md_volume_copy, c) {
			struct wire_volumes *disk = MAP_ENSURE(&disks, c->node.s, struct wire_volumes);
			LIST_ADD(&disk->volumes)->name = xstrdup(v->name);
		}

	assert_with_disks(w, &disks, saved, want);
	MAP_FOREACH(&disks, e)
		sch_free(&wire_volumes_schema, e->value);
}

static void needs_b(struct md_service_spec *s)
{
	*LIST_ADD(&s->task.container->mounts) =
		(struct md_mount){ .type = MD_MOUNT_VOLUME, .source = xstrdup("second"), .target = xstrdup("/d") };
	s->task.placement = sch_new(&md_placement_schema);
	strs_add(&s->task.placement->constraints, "node.hostname==b");
}

static void volumes_of_one_node_go_where_all_their_tasks_may_run(void **)
{
	struct world w;
	SCH_LOCAL(targets, all);
	begin(&w);
	node_id lost = add_node(&w, "n1", MD_NODE_DOWN), other = add_node(&w, "n2", MD_NODE_DOWN);
	add_node(&w, "a", MD_NODE_READY);
	world_add_service(&w, "db", 1, needs_b);
	save(&all, "first", lost);
	save(&all, "second", lost);
	save(&all, "third", other);
	assert_targets(&w, &all, "fill a;none -;fill a;");
	add_node(&w, "b", MD_NODE_READY);
	assert_targets(&w, &all, "fill b;fill b;fill a;");
	world_close(&w);
}

static void data_of_a_living_node_stays(void **)
{
	struct world w;
	SCH_LOCAL(targets, all);
	begin(&w);
	node_id lost = add_node(&w, "n1", MD_NODE_DOWN), a = add_node(&w, "a", MD_NODE_READY);
	add_copy(&w, "moved", a, COPY_CURRENT);
	add_copy(&w, "followed", lost, COPY_CURRENT);
	add_copy(&w, "followed", a, COPY_STANDBY);
	add_copy(&w, "diverged", lost, COPY_CURRENT);
	add_copy(&w, "diverged", a, COPY_DIVERGED);
	add_copy(&w, "logs", a, COPY_CURRENT);
	save(&all, "moved", lost);
	save(&all, "followed", lost);
	save(&all, "diverged", lost);
	save(&all, "logs", lost);
	save(&all, "logs", add_node(&w, "n2", MD_NODE_DOWN));
	assert_targets(&w, &all, "keep a;keep a;none -;keep a;none -;");
	add_node(&w, "b", MD_NODE_READY);
	assert_targets(&w, &all, "keep a;keep a;fill b;keep a;fill b;");
	all.force = true;
	assert_targets(&w, &all, "replace a;fill b;fill b;keep a;fill b;");
	world_close(&w);
}

static void only_a_disk_says_that_it_has_data(void **)
{
	struct world w;
	CLEAN_MAP struct map disks = { 0 };
	SCH_LOCAL(wire_volumes, disk);
	SCH_LOCAL(targets, all);
	begin(&w);
	node_id b = add_node(&w, "b", MD_NODE_READY);
	add_copy(&w, "second", b, COPY_CURRENT);
	save(&all, "second", b);
	world_add_service(&w, "db", 1, needs_b);
	const struct md_service *db = store_by_name(w.s, STORE_SERVICE, "db");
	IN_TX(&w, {
		struct md_task *t = store_tx_create(tx, STORE_TASK, "task000000000000000000000");
		sch_copy(&md_task_spec_schema, &t->spec, &db->spec.task);
		mesh_id_set(t->service.s, db->meta.id);
		t->node = b;
		t->desired_state = t->status.state = MD_TASK_RUNNING;
	});
	assert_with_disks(&w, &disks, &all, "b is awaited;none -;");

	map_put(&disks, b.s, &disk);
	assert_with_disks(&w, &disks, &all, "fill b;");

	/* An empty volume stays if its task really runs. */
	*LIST_ADD(&disk.volumes) = (struct wire_volume){ xstrdup("second"), .empty = true };
	assert_with_disks(&w, &disks, &all, "keep b;");
	WORLD_EDIT(&w, STORE_NODE, b.s, struct md_node, n, restoring_pause(n));
	assert_with_disks(&w, &disks, &all, "fill b;");

	disk.volumes.v[0].empty = false;
	assert_with_disks(&w, &disks, &all, "keep b;");
	world_close(&w);
}

static void a_second_run_restores_only_what_is_missing(void **)
{
	struct world w;
	SCH_LOCAL(targets, all);
	begin(&w);
	node_id first = add_node(&w, "n1", MD_NODE_DOWN), second = add_node(&w, "n2", MD_NODE_DOWN);
	node_id a = add_node(&w, "a", MD_NODE_READY), b = add_node(&w, "b", MD_NODE_READY);
	save(&all, "kv", first);
	save(&all, "kv", second);
	add_copy(&w, "kv", a, COPY_CURRENT);
	WORLD_EDIT(&w, STORE_NODE, a.s, struct md_node, n, smap_set(&n->spec.labels, "mesh.restore.kv", second.s));
	assert_targets(&w, &all, "fill b;keep a;");

	/* A user has activated b, and a task has made the volume there. */
	WORLD_EDIT(&w, STORE_NODE, b.s, struct md_node, n,
	           (restoring_pause(n), n->spec.availability = MD_AVAIL_ACTIVE));
	add_copy(&w, "kv", b, COPY_CURRENT);
	assert_targets(&w, &all, "keep b;keep a;");
	IN_TX(&w, volume_copy_edit(volume_edit(tx, "kv"), b.s)->created_at = HOUR_NS);
	assert_targets(&w, &all, "missed b;keep a;");
	all.force = true;
	assert_targets(&w, &all, "replace b;replace a;");

	assert_int_equal(configure(&w, "/backups"), 0);
	assert_true(restoring_is_unfinished(w.s));
	assert_true(starts_at(&w, w.now + 24 * HOUR_NS));
	assert_false(restoring_is_unfinished(w.s));
	assert_null(smap_get(&world_node(&w, "a")->spec.labels, "mesh.restore.kv"));
	world_close(&w);
}

#define BACKUP "2027-01-01T03:00:00Z"

static void report_arrival(struct world *w, const char *volume, node_id from, enum md_arrival arrival)
{
	struct md_restored v = { .name = (char *)volume, .from = from.s, .backup = (char *)BACKUP, .arrival = arrival };
	const struct restore_report report = { .backup = (char *)BACKUP, .volumes = { &v, 1 } };
	IN_TX(w, assert_int_equal(restore_note(tx, &report, NULL), 0));
}

/* The cluster comes from a backup in which the node had the volume "rows" with the id 7. */
static node_id begin_recovery(struct world *w)
{
	begin(w);
	node_id a = add_node(w, "a", MD_NODE_READY);
	add_copy(w, "rows", a, COPY_CURRENT);
	IN_TX(w, volume_copy_edit(volume_edit(tx, "rows"), a.s)->created_at = 7);
	IN_TX(w, restoring_begin(tx, BACKUP));
	WORLD_EDIT(w, STORE_NODE, a.s, struct md_node, n, restoring_pause(n));
	return a;
}

static void only_own_data_that_is_not_older_stands_in(void **)
{
	static const struct {
		int64_t id, modified_at;
		int other;
		const char *want;
	} cases[] = {
		{ 7, 100, 0, "keep a;" },
		{ 7, 101, 0, "keep a;" },
		{ 7, 99, 0, "missed a;" },
		{ 7, 0, 0, "missed a;" },
		{ 8, 101, 0, "missed a;" },
		{ 8, 101, OTHER_IS_KEPT, "keep a;" },
		{ 7, 101, OTHER_IS_REPLACED, "keep a;" },
		{ 7, 99, OTHER_IS_REPLACED, "replace a;" },
	};
	struct world w;
	CLEAN_MAP struct map disks = { 0 };
	SCH_LOCAL(targets, all);
	node_id a = begin_recovery(&w);
	save(&all, "rows", a);
	all.copies.v[0].modified_at = 100;

	struct wire_volume found = { .name = (char *)"rows" };
	struct wire_volumes disk = { .volumes = { &found, 1 } };
	map_put(&disks, a.s, &disk);
	map_put(&disks, world_node(&w, "n0")->meta.id, &(struct wire_volumes){ 0 });
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		found.created_at = cases[i].id;
		found.modified_at = cases[i].modified_at;
		all.other = cases[i].other;
		assert_with_disks(&w, &disks, &all, cases[i].want);
	}
	world_close(&w);
}

static void a_restore_is_unfinished_until_all_has_arrived(void **)
{
	struct world w;
	node_id a = begin_recovery(&w), b = add_node(&w, "b", MD_NODE_DOWN);
	assert_int_equal(configure(&w, "/backups"), 0);
	report_arrival(&w, "rows", a, MD_ARRIVAL_WAITS);
	report_arrival(&w, "rows", b, MD_ARRIVAL_WAITS);
	WORLD_EDIT(&w, STORE_NODE, a.s, struct md_node, n, n->spec.availability = MD_AVAIL_ACTIVE);
	assert_true(restore_blocks_backups(w.s));
	assert_false(starts_at(&w, w.now + 24 * HOUR_NS));

	/* A smaller cluster has no node for the second copy. */
	report_arrival(&w, "rows", a, MD_ARRIVAL_RESTORED);
	report_arrival(&w, "rows", a, MD_ARRIVAL_KEPT);
	assert_int_equal(md_restored_copy(restoring_get(w.s), "rows", a.s)->arrival, MD_ARRIVAL_RESTORED);
	assert_true(starts_at(&w, w.now + 24 * HOUR_NS));
	assert_true(restore_is_unfinished(w.s) && restoring_is_unfinished(w.s));

	IN_TX(&w, assert_int_equal(restore_abandon(tx, NULL), 0));
	assert_false(restore_is_unfinished(w.s) || restoring_is_unfinished(w.s));
	world_close(&w);
}

static void tasks_wait_for_the_decision_about_their_volume(void **)
{
	struct world w;
	node_id a = begin_recovery(&w);
	assert_true(restoring_holds(w.s, "rows") && !restoring_holds(w.s, "new"));
	report_arrival(&w, "rows", a, MD_ARRIVAL_WAITS);
	assert_true(restoring_holds(w.s, "rows"));

	WORLD_EDIT(&w, STORE_NODE, a.s, struct md_node, n, n->spec.availability = MD_AVAIL_ACTIVE);
	assert_false(restoring_holds(w.s, "rows"));
	WORLD_EDIT(&w, STORE_NODE, a.s, struct md_node, n, restoring_pause(n));
	report_arrival(&w, "rows", a, MD_ARRIVAL_KEPT);
	assert_false(restoring_holds(w.s, "rows"));
	world_close(&w);
}

static void an_unfinished_restore_of_version_0_4_is_stored(void **)
{
	struct world w;
	begin(&w);
	assert_int_equal(configure(&w, "/backups"), 0);
	WORLD_EDIT(&w, STORE_BACKUP, MD_BACKUP_ID, struct md_backup, b, b->status.restored_from = xstrdup(BACKUP));
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n0")->meta.id, struct md_node, n, restoring_pause(n));
	IN_TX(&w, migrate_restore(tx));
	assert_true(restore_blocks_backups(w.s));
	assert_string_equal(restoring_get(w.s)->backup, BACKUP);
	world_close(&w);
}

static void a_worker_names_only_an_image_whose_services_it_has_run(void **)
{
	struct world w;
	CLEAN_STRS struct str_list nodes = { 0 };
	begin(&w);
	strs_add(&nodes, add_node(&w, "a", MD_NODE_READY).s);
	world_add_service(&w, "web", 1, NULL);
	const struct md_service *web = store_by_name(w.s, STORE_SERVICE, "web");
	CLEAN_FREE char *image = xstrdup(web->spec.task.container->image);
	assert_false(name_is_decided_by(w.s, image, &nodes));
	IN_TX(&w, {
		struct md_task *t = store_tx_create(tx, STORE_TASK, "task000000000000000000000");
		sch_copy(&md_task_spec_schema, &t->spec, &web->spec.task);
		mesh_id_set(t->service.s, web->meta.id);
		mesh_id_set(t->node.s, nodes.v[0]);
	});
	assert_true(name_is_decided_by(w.s, image, &nodes));
	assert_false(name_is_decided_by(w.s, image, &(struct str_list){ 0 }));
	assert_false(name_is_decided_by(w.s, "another:1", &nodes));
	world_add_service(&w, "admin", 0, NULL);
	assert_false(name_is_decided_by(w.s, image, &nodes));
	world_close(&w);
}

static void advice_names_a_former_node_by_its_id(void **)
{
	struct world w;
	begin(&w);
	node_id former = add_node(&w, "n1", MD_NODE_DOWN);
	assert_string_equal(store_node_ref(w.s, former.s, NULL), "n1");
	node_id next = add_node(&w, "n1", MD_NODE_READY);
	assert_string_equal(store_node_ref(w.s, next.s, NULL), "n1");
	{
		SCH_LOCAL(why_answer, answer);
		INQUIRY(q, w.s, NULL, w.now, NULL, NULL);
		CLEAN_FREE char *want = xasprintf("meshctl node rm %s", former.s);
		q.out = &answer;
		why_assess_node(&q, store_get(w.s, STORE_NODE, former.s), NULL);
		assert_true(strs_has(&answer.findings.v[0].commands, want));
	}
	IN_TX(&w, store_tx_delete(tx, STORE_NODE, former.s));
	assert_string_equal(store_node_ref(w.s, former.s, "n1"), former.s);
	assert_string_equal(store_node_ref(w.s, former.s, "n9"), "n9");
	world_close(&w);
}

static void a_run_that_is_due_during_a_reboot_follows_it(void **)
{
	struct world w;
	begin(&w);
	assert_int_equal(configure(&w, "/backups"), 0);
	const int64_t due = backup_get(w.s)->status.next_at;

	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n0")->meta.id, struct md_node, n,
	           (n->reboot = sch_new(&md_reboot_schema), n->reboot->state = MD_REBOOT_RECOVERING));
	assert_false(starts_at(&w, due));

	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n0")->meta.id, struct md_node, n, n->reboot->state = MD_REBOOT_DONE);
	assert_true(starts_at(&w, due + NS_PER_SEC));
	world_close(&w);
}

/* ---- the tasks of a drill ---- */

/* part is NULL if the task can be kept inside. */
static void assert_way_out(struct world *w, const struct md_task *t, const char *part)
{
	CLEAN_FREE char *way = drill_way_out(w->s, t);
	if (part)
		assert_non_null(strstr(way ?: "", part));
	else
		assert_null(way);
}

static void a_drill_starts_no_task_that_could_get_out(void **)
{
	struct world w;
	SCH_LOCAL(md_task, t);
	begin(&w);
	assert_int_equal(configure(&w, "/first"), 0);
	IN_TX(&w, {
		struct md_network *n = store_tx_create(tx, STORE_NETWORK, "lan");
		n->spec.name = xstrdup("office");
		n->spec.driver.name = xstrdup("macvlan");
	});

	LIST_ADD(&t.spec.networks)->target = xstrdup("host");
	assert_way_out(&w, &t, NULL);
	WORLD_EDIT(&w, STORE_BACKUP, MD_BACKUP_ID, struct md_backup, b, b->status.drill = true);
	assert_way_out(&w, &t, "the host's network");
	str_set(&t.spec.networks.v->target, "lan");
	assert_way_out(&w, &t, "the macvlan network office");
	str_set(&t.spec.networks.v->target, "bridge");
	assert_way_out(&w, &t, NULL);

	t.spec.container = sch_new(&md_container_spec_schema);
	struct md_mount *m = LIST_ADD(&t.spec.container->mounts);
	*m = (struct md_mount){ MD_MOUNT_BIND, xstrdup("/var/run/docker.sock"), xstrdup("/data") };
	assert_way_out(&w, &t, "can start containers");
	m->type = MD_MOUNT_VOLUME;
	m->volume = XNEW(struct md_volume_options);
	m->volume->driver = XNEW(struct md_driver);
	smap_set(&m->volume->driver->options, "type", "nfs");
	assert_way_out(&w, &t, "file server");
	smap_set(&m->volume->driver->options, "type", "tmpfs");
	assert_way_out(&w, &t, NULL);
	str_set(&m->volume->driver->name, "rclone");
	assert_way_out(&w, &t, "the plugin rclone");
	str_set(&m->volume->driver->name, "local");

	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n0")->meta.id, struct md_node, n,
	           (n->spec.availability = MD_AVAIL_ACTIVE, n->description.level = STORE_LEVEL_DATA - 1));
	assert_way_out(&w, &t, "node n0 has an earlier meshd");
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_failed_run_is_repeated_once_and_then_late),
		cmocka_unit_test(volumes_of_one_node_go_where_all_their_tasks_may_run),
		cmocka_unit_test(a_run_that_is_due_during_a_reboot_follows_it),
		cmocka_unit_test(data_of_a_living_node_stays),
		cmocka_unit_test(only_a_disk_says_that_it_has_data),
		cmocka_unit_test(a_second_run_restores_only_what_is_missing),
		cmocka_unit_test(only_own_data_that_is_not_older_stands_in),
		cmocka_unit_test(a_restore_is_unfinished_until_all_has_arrived),
		cmocka_unit_test(tasks_wait_for_the_decision_about_their_volume),
		cmocka_unit_test(an_unfinished_restore_of_version_0_4_is_stored),
		cmocka_unit_test(a_worker_names_only_an_image_whose_services_it_has_run),
		cmocka_unit_test(advice_names_a_former_node_by_its_id),
		cmocka_unit_test(a_drill_lasts_until_its_owner_ends_it),
		cmocka_unit_test(a_drill_starts_no_task_that_could_get_out),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
