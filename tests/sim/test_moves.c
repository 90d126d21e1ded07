/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Moves of volumes, by request and by a drain. After every step no task has lost a write (tests/support/move_world.h). */
#include "control/features/volumes/feature.h"
#include "tests/support/migrate_world.h"
#include "tests/support/move_steps.h"

#define GB (1LL << 30)

static size_t marked_tasks(const struct moves *x)
{
	size_t n = 0;
	STORE_EACH(x->w.s, STORE_TASK, struct md_task, t)
		n += *t->move != '\0';
	return n;
}

static void a_task_stops_only_for_the_last_pass(void **)
{
	struct moves x;
	with_database(&x);
	x.slow_image = true;
	assert_int_equal(request(&x, "data", 2, NULL), 0);
	run_s(&x, 30);
	assert_that(&x, !x.down_ticks && last_move(&x)->pass == 1);
	assert_string_equal(last_move(&x)->waits, "db.1 to be prepared on n2");
	assert_string_equal(told_about(&x, 2, "data"), "kept");
	x.slow_image = false;
	run_until(&x, MD_MOVE_DONE);
	assert_that(&x, runs_on(&x, "db", 1) == 2 && data_on(&x, "data") == 2 && !marked_tasks(&x));
	assert_int_equal(last_move(&x)->pass, 3); /* the first was too old to stop after it */
	assert_in_range(x.down_ticks, x.pass_ticks, x.pass_ticks + 4);
	assert_in_range(last_move(&x)->away_ns, x.pass_ticks * TICK, (x.pass_ticks + 5) * TICK);
	assert_int_equal(store_count(x.w.s, STORE_TASK), 2);
	assert_string_equal(told_about(&x, 0, "data"), "old");
	assert_string_equal(told_about(&x, 2, "data"), "kept");
	/* Again is no move. Back replaces the old copy. */
	assert_int_equal(request(&x, "data", 2, NULL), 0);
	assert_int_equal(store_count(x.w.s, STORE_MOVE), 1);
	assert_int_equal(request(&x, "data", 0, NULL), 0);
	run_until(&x, MD_MOVE_DONE);
	assert_that(&x, runs_on(&x, "db", 1) == 0);
	x.w.now += 3600 * NS_PER_SEC;
	tick(&x);
	assert_null(last_move(&x));
	moves_close(&x);
}

static void a_task_that_writes_much_moves_too(void **)
{
	struct moves x;
	with_database(&x);
	x.sent_bytes = 500000000;
	assert_int_equal(request(&x, "data", 1, NULL), 0);
	run_until(&x, MD_MOVE_DONE);
	assert_int_equal(last_move(&x)->pass, 3);
	moves_close(&x);
}

static void an_upgrade_cancels_a_pass_without_a_generation(void **)
{
	struct moves x;
	with_database(&x);
	assert_int_equal(request(&x, "data", 1, NULL), 0);
	run_until(&x, MD_MOVE_FINISHING);
	WORLD_EDIT(&x.w, STORE_MOVE, last_move(&x)->meta.id, struct md_move, m, m->generation = 0);

	world_upgrade(&x.w);
	run_s(&x, 5);
	assert_int_equal(last_move(&x)->state, MD_MOVE_CANCELLED);
	assert_that(&x, runs_on(&x, "db", 1) == 0 && data_on(&x, "data") == 0 && !marked_tasks(&x));
	moves_close(&x);
}

static void what_belongs_together_moves_together(void **)
{
	struct moves x;
	moves_open(&x, 1);
	add_service(&x, "db", 1, .volumes = { "data", "logs" }, .pod = "shop");
	add_service(&x, "proxy", 1, .pod = "shop");
	add_service(&x, "cache", 1, .volumes = { "cache" }, .pod = "shop");
	add_service(&x, "shipper", 1, .volumes = { "logs", "spool" });
	add_service(&x, "parts", 2, .volumes = { "part-{{.Task.Slot}}" });
	moves_spread(&x);
	assert_int_equal(request(&x, "cache", 3, NULL), 0);
	run_until(&x, MD_MOVE_DONE);
	assert_int_equal(last_move(&x)->volumes.n, 4);
	assert_that(&x, runs_on(&x, "db", 1) == 3 && runs_on(&x, "proxy", 1) == 3 && runs_on(&x, "cache", 1) == 3);
	assert_that(&x, runs_on(&x, "shipper", 1) == 3 && data_on(&x, "spool") == 3);
	assert_int_equal(request(&x, "part-2", 1, NULL), 0);
	run_until(&x, MD_MOVE_DONE);
	assert_that(&x, runs_on(&x, "parts", 1) == 0 && runs_on(&x, "parts", 2) == 1);
	moves_close(&x);
}

static void a_drain_moves_a_volume_with_all_its_replicas(void **)
{
	struct moves x;
	moves_open(&x, 1);
	add_service(&x, "many", 3, .volumes = { "data", "logs" });
	moves_spread(&x);
	WORLD_EDIT(&x.w, STORE_NODE, world_node(&x.w, "n0")->meta.id, struct md_node, n,
	           n->spec.availability = MD_AVAIL_DRAIN);
	run_s(&x, 1);
	run_until(&x, MD_MOVE_DONE);

	int target = data_on(&x, "data");
	assert_that(&x, target > 0 && data_on(&x, "logs") == target);
	for (uint64_t slot = 1; slot <= 3; slot++)
		assert_that(&x, runs_on(&x, "many", slot) == target);
	moves_close(&x);
}

static void a_volume_that_is_added_meanwhile_goes_along(void **)
{
	struct moves x;
	with_database(&x);
	x.pass_ticks = 50;
	assert_int_equal(request(&x, "data", 1, NULL), 0);
	run_s(&x, 1);
	add_service(&x, "shipper", 1, .volumes = { "data", "spool" });
	run_until(&x, MD_MOVE_DONE);
	assert_that(&x, runs_on(&x, "shipper", 1) == 1 && data_on(&x, "spool") == 1);
	moves_close(&x);
}

static void requests_that_cannot_work_are_refused(void **)
{
	struct moves x;
	moves_open(&x, 1);
	add_service(&x, "db", 1, .volumes = { "data" }, .constraint = "node.hostname!=n1");
	moves_spread(&x);
	assert_refused(&x, "nothing", 2, "volume nothing not found");
	assert_refused(&x, "data", -1, "volume data is not moving");
	assert_refused(&x, "data", 1, "node n1 does not meet the constraints or the platform of service db");
	make_copy(&x, &x.nodes[2], 0, FOREIGN);
	run_s(&x, 1);
	assert_refused(&x, "data", 2, "node n2 has a volume data with other data");
	assert_refused(&x, "data", 2, "meshctl volume backup --node n2 data FILE && meshctl volume rm --node n2 data");
	EDIT_NODE(&x, 3, n->description.disk_free = 900000000);
	assert_refused(&x, "data", 3, "it needs 1000 MB, and the disk of node n3 has room for 900 MB");
	EDIT_NODE(&x, 3, n->spec.availability = MD_AVAIL_DRAIN);
	assert_refused(&x, "data", 3, "its availability is drain");
	EDIT_NODE(&x, 0, n->status.state = MD_NODE_DOWN);
	assert_refused(&x, "data", 3, "node n0, which has the data, is down");
	assert_null(last_move(&x));
	moves_close(&x);
}

/* After volume forget the old copy may be the only one with the real data. */
static void a_copy_that_was_given_up_is_not_replaced(void **)
{
	struct moves x;
	with_database(&x);
	assert_int_equal(request(&x, "data", 1, NULL), 0);
	run_until(&x, MD_MOVE_DONE);
	set_scale(&x.w, "db", 0);
	run_s(&x, 1);
	assert_int_equal(choose(&x, "data", -1), 0);
	set_scale(&x.w, "db", 1);
	run_s(&x, 2);
	assert_that(&x, runs_on(&x, "db", 1) > 1);
	assert_refused(&x, "data", 0, "with other data");
	assert_refused(&x, "data", 1, "with other data");
	moves_close(&x);
}

static void a_successor_that_cannot_run_costs_nothing(void **)
{
	struct moves x;
	with_database(&x);
	x.rejects = "n1";
	assert_int_equal(request(&x, "data", 1, NULL), 0);
	run_s(&x, 60);
	assert_string_equal(last_move(&x)->error, "db.1 cannot run on n1: No such image: bb:1");
	assert_in_range(last_move(&x)->failures, 3, 8);
	assert_that(&x, !x.down_ticks && store_count(x.w.s, STORE_TASK) <= 2);
	x.rejects = NULL;
	run_until(&x, MD_MOVE_DONE);
	assert_null(last_move(&x)->error);
	moves_close(&x);
}

static void last_passes_that_fail_pause_the_move(void **)
{
	struct moves x;
	with_database(&x);
	x.last_error = "no space\nleft";
	assert_int_equal(request(&x, "data", 1, NULL), 0);
	run_until(&x, MD_MOVE_PAUSED);
	run_s(&x, 2);
	x.down_ticks = 0;
	run_s(&x, 120);
	assert_string_equal(last_move(&x)->error, "no space left");
	assert_that(&x, !x.down_ticks && runs_on(&x, "db", 1) == 0 && !marked_tasks(&x));
	assert_true(doctor_says(&x, "volume data has not moved to n1: no space left"));
	assert_refused(&x, "data", 2, "data is moving to n1");
	x.last_error = NULL;
	assert_int_equal(request(&x, "data", 1, NULL), 0);
	run_until(&x, MD_MOVE_DONE);
	assert_that(&x, runs_on(&x, "db", 1) == 1 && store_count(x.w.s, STORE_MOVE) == 1);
	moves_close(&x);
}

enum trouble { CANCEL, NEW_LEADER, SOURCE_DOWN, TARGET_DOWN, TARGET_CUT, TARGET_REMOVED, TROUBLES };

static void interrupt(enum trouble trouble, int after_ticks)
{
	struct moves x;
	with_database(&x);
	assert_int_equal(request(&x, "data", 1, NULL), 0);
	for (int i = 0; i < after_ticks; i++)
		tick(&x);
	world_settle(&x.w);
	bool open = md_move_open(last_move(&x)), ends = trouble == CANCEL || trouble == TARGET_REMOVED;
	int node = trouble == SOURCE_DOWN ? 0 : 1;
	if (trouble == CANCEL) {
		assert_int_equal(request(&x, "data", -1, NULL), open ? 0 : MESH_E_NOT_FOUND);
	} else if (trouble == NEW_LEADER) {
		new_leader(&x);
	} else if (trouble == TARGET_CUT) {
		x.nodes[node].cut = true;
	} else if (trouble != TARGET_REMOVED) {
		EDIT_NODE(&x, node, n->status.state = MD_NODE_DOWN);
	} else if (open) {
		struct store_tx *tx = store_tx_new(x.w.s, x.w.now);
		store_tx_delete(tx, STORE_NODE, x.nodes[node].id);
		assert_int_equal(world_commit(&x.w, tx), 0);
	}
	run_s(&x, 17);
	if (open && trouble != NEW_LEADER && trouble != SOURCE_DOWN)
		assert_that(&x, runs_on(&x, "db", 1) == 0);
	x.nodes[node].cut = false;
	if (trouble == SOURCE_DOWN || trouble == TARGET_DOWN)
		EDIT_NODE(&x, node, n->status.state = MD_NODE_READY);
	run_s(&x, 30);
	assert_that(&x, runs_on(&x, "db", 1) == (open && ends ? 0 : 1) && !marked_tasks(&x));
	assert_that(&x, last_move(&x)->state == (open && ends ? MD_MOVE_CANCELLED : MD_MOVE_DONE));
	if (open && trouble == CANCEL) {
		assert_int_equal(request(&x, "data", 1, NULL), 0);
		run_until(&x, MD_MOVE_DONE);
	}
	moves_close(&x);
}

static void it_may_be_interrupted_at_any_moment(void **)
{
	for (enum trouble t = 0; t < TROUBLES; t++)
		for (int ticks = 0; ticks < 20; ticks++)
			interrupt(t, ticks);
}

static void only_the_target_reports_and_only_on_this_pass(void **)
{
	struct moves x;
	with_database(&x);
	assert_int_equal(request(&x, "data", 1, NULL), 0);
	run_until(&x, MD_MOVE_FINISHING);
	struct wire_moved r = { .pass = last_move(&x)->pass, .done = true };
	mesh_id_set(r.id, last_move(&x)->meta.id);
	volumes_moved(x.w.b, x.nodes[0].id, &r, x.w.now);
	world_settle(&x.w);
	r.pass--;
	volumes_moved(x.w.b, x.nodes[1].id, &r, x.w.now);
	world_settle(&x.w);
	assert_int_equal(last_move(&x)->state, MD_MOVE_FINISHING);
	moves_close(&x);
}

static void a_service_without_a_task_moves_and_wakes_there(void **)
{
	struct moves x;
	with_database(&x);
	set_scale(&x.w, "db", 0);
	run_s(&x, 2);
	assert_string_equal(told_about(&x, 0, "data"), "kept");
	assert_int_equal(request(&x, "data", 1, NULL), 0);
	run_until(&x, MD_MOVE_FINISHING);
	set_scale(&x.w, "db", 1);
	tick(&x);
	assert_that(&x, streq(newest(&x.w, "db")->status.err, "waits for volume data, which is moving to n1"));
	run_s(&x, 2);
	assert_that(&x, runs_on(&x, "db", 1) == 1);
	/* The data of a service that was removed is not kept from a prune. */
	struct store_tx *tx = store_tx_new(x.w.s, x.w.now);
	store_tx_delete(tx, STORE_SERVICE, world_service(&x.w, "db")->meta.id);
	assert_int_equal(world_commit(&x.w, tx), 0);
	assert_string_equal(told_about(&x, 1, "data"), "");
	moves_close(&x);
}

static void a_prune_spares_what_any_service_names(void **)
{
	struct moves x;
	moves_open(&x, 1);
	for (int v = 0; v < VOLUMES; v++)
		make_copy(&x, &x.nodes[1], v, FOREIGN);
	add_service(&x, "logs", 0, .volumes = { "data", "{{.Service.Name}}" });
	add_service(&x, "shards", 0, .volumes = { "part-{{.Task.Slot}}", "{{.Task.ID}}" });
	run_s(&x, 2);
	assert_string_equal(told_about(&x, 1, "data"), "kept");
	assert_string_equal(told_about(&x, 1, "logs"), "kept");
	assert_string_equal(told_about(&x, 1, "part-3"), "kept");
	assert_string_equal(told_about(&x, 1, "other"), "");
	const struct store_event mount_added = { .object = STORE_SERVICE,
		                                 .kind = STORE_UPDATED,
		                                 .old = &(struct md_service){ 0 },
		                                 .new = world_service(&x.w, "logs") };
	assert_true(move_orders_affected(&mount_added));
	moves_close(&x);
}

static void a_volume_that_was_never_made_leaves_the_move(void **)
{
	struct moves x;
	with_database(&x);
	set_scale(&x.w, "db", 0);
	run_s(&x, 1);
	shape = (struct shape){ .volumes = { "logs" } };
	world_update(&x.w, "db", with_shape);
	struct store_tx *tx = store_tx_new(x.w.s, x.w.now);
	volume_bind(tx, "logs", "db", world_node(&x.w, "n0"));
	volume_bind(tx, "spool", "db", world_node(&x.w, "n0"));
	assert_int_equal(world_commit(&x.w, tx), 0);
	assert_int_equal(request(&x, "data", 1, NULL), 0);
	assert_int_equal(last_move(&x)->volumes.n, 2);
	run_until(&x, MD_MOVE_DONE);
	assert_int_equal(request(&x, "spool", 1, NULL), 0);
	run_until(&x, MD_MOVE_CANCELLED);
	set_scale(&x.w, "db", 1);
	run_s(&x, 1);
	assert_that(&x, runs_on(&x, "db", 1) == 1 && data_on(&x, "logs") == 1);
	moves_close(&x);
}

static void a_move_and_an_update_stop_one_task_at_a_time(void **)
{
	for (int ticks = 0; ticks < 12; ticks++) {
		struct moves x;
		moves_open(&x, 1);
		add_service(&x, "parts", 3, .volumes = { "part-{{.Task.Slot}}" });
		moves_spread(&x);
		assert_int_equal(request(&x, "part-3", 1, NULL), 0);
		for (int i = 0; i < 400; i++) {
			if (i == ticks)
				world_update(&x.w, "parts", image2);
			tick(&x);
			assert_that(&x, world_running(&x.w, "parts", NULL) >= 2);
		}
		assert_that(&x, runs_on(&x, "parts", 3) == 1 && world_running(&x.w, "parts", "bb:2") == 3);
		moves_close(&x);
	}
}

/* ---- drain ---- */

static void a_drain_moves_the_data_of_services(void **)
{
	struct moves x;
	moves_open(&x, 1);
	add_service(&x, "db", 1, .volumes = { "data" }, .pod = "shop", .constraint = "node.hostname!=n1");
	add_service(&x, "proxy", 1, .pod = "shop", .constraint = "node.hostname!=n2");
	add_service(&x, "parts", 3, .volumes = { "part-{{.Task.Slot}}" });
	add_service(&x, "asleep", 1, .volumes = { "cache", "logs" });
	add_service(&x, "web", 1, .job = false);
	make_copy(&x, &x.nodes[0], volume_number("other"), FOREIGN);
	moves_spread(&x);
	set_scale(&x.w, "asleep", 0);
	x.pass_ticks = 30;
	EDIT_NODE(&x, 0, n->spec.availability = MD_AVAIL_DRAIN);
	run_s(&x, 2);
	assert_that(&x, runs_on(&x, "web", 1) > 0 && runs_on(&x, "db", 1) == 0 && runs_on(&x, "proxy", 1) == 0);
	assert_refused(&x, "data", -1, "moves because node n0 is drained");
	for (int i = 0; i < 900; i++) {
		tick(&x);
		assert_that(&x, world_running(&x.w, "parts", NULL) >= 2);
	}
	assert_that(&x, runs_on(&x, "db", 1) == 3 && runs_on(&x, "proxy", 1) == 3 && !on_node(&x.w, "n0"));
	assert_that(&x,
	            (1 << runs_on(&x, "parts", 1) | 1 << runs_on(&x, "parts", 2) | 1 << runs_on(&x, "parts", 3)) == 14);
	assert_that(&x, data_on(&x, "cache") > 0 && data_on(&x, "cache") == data_on(&x, "logs"));
	assert_int_equal(data_on(&x, "other"), 0);
	assert_in_range(x.down_ticks, 1, x.pass_ticks + 4);
	moves_close(&x);
}

static void a_drain_respects_room_and_waits_for_it(void **)
{
	struct moves x;
	moves_open(&x, 1);
	add_service(&x, "db", 1, .volumes = { "data" }, .memory = 3 * GB);
	add_service(&x, "cache", 1, .volumes = { "cache" }, .memory = 3 * GB);
	moves_spread(&x);
	EDIT_NODE(&x, 1, n->description.disk_free = 1000);
	EDIT_NODE(&x, 2, n->description.resources.memory_bytes = 4 * GB);
	EDIT_NODE(&x, 3, n->spec.availability = MD_AVAIL_PAUSE);
	EDIT_NODE(&x, 0, n->spec.availability = MD_AVAIL_DRAIN);
	run_s(&x, 30);
	assert_that(&x, runs_on(&x, "db", 1) + runs_on(&x, "cache", 1) == 2 + 0 && store_count(x.w.s, STORE_MOVE) == 1);
	assert_true(doctor_says(&x, "cannot leave it"));
	EDIT_NODE(&x, 0, smap_set(&n->spec.labels, MD_LABEL_DRAIN, MD_DRAIN_STOP));
	run_s(&x, 1);
	assert_that(&x, runs_on(&x, "db", 1) + runs_on(&x, "cache", 1) == 2 - 1);
	EDIT_NODE(&x, 1, n->description.disk_free = 10 * GB);
	run_s(&x, 10);
	assert_false(doctor_says(&x, "cannot leave it"));
	assert_that(&x, runs_on(&x, "db", 1) + runs_on(&x, "cache", 1) == 2 + 1);
	moves_close(&x);
}

static void a_drained_node_runs_the_task_until_its_data_has_left(void **)
{
	struct moves x;
	with_database(&x);
	x.last_error = "it failed";
	EDIT_NODE(&x, 0, n->spec.availability = MD_AVAIL_DRAIN);
	run_until(&x, MD_MOVE_FINISHING);
	run_s(&x, 3);
	assert_that(&x, runs_on(&x, "db", 1) == 0);
	/* The target is lost, so another one is chosen. A user may choose too. */
	int first = (int)(node_by_id(&x, last_move(&x)->to.s) - x.nodes);
	x.last_error = NULL;
	x.pass_ticks = 100;
	EDIT_NODE(&x, first, n->status.state = MD_NODE_DOWN);
	run_s(&x, 1);
	int second = (int)(node_by_id(&x, last_move(&x)->to.s) - x.nodes), third = 6 - first - second;
	assert_int_not_equal(first, second);
	x.down_ticks = 0;
	assert_int_equal(request(&x, "data", third, NULL), 0);
	run_s(&x, 5);
	assert_int_equal(x.down_ticks, 0);
	run_until(&x, MD_MOVE_DONE);
	assert_that(&x, runs_on(&x, "db", 1) == third);
	moves_close(&x);
}

static void a_reboot_and_a_drain_that_is_taken_back_move_nothing(void **)
{
	struct moves x;
	with_database(&x);
	EDIT_NODE(&x, 0, n->description.leaving = true);
	run_s(&x, 5);
	assert_that(&x, !last_move(&x) && runs_on(&x, "db", 1) == -1);
	EDIT_NODE(&x, 0, n->description.leaving = false);
	run_s(&x, 5);
	x.down_ticks = 0;
	x.pass_ticks = 100;
	EDIT_NODE(&x, 0, n->spec.availability = MD_AVAIL_DRAIN);
	run_s(&x, 2);
	EDIT_NODE(&x, 0, n->spec.availability = MD_AVAIL_ACTIVE);
	run_s(&x, 30);
	assert_that(&x, last_move(&x)->state == MD_MOVE_CANCELLED && !x.down_ticks && !marked_tasks(&x));
	moves_close(&x);
}

static void a_run_of_a_job_ends_first(void **)
{
	struct moves x;
	moves_open(&x, 1);
	add_service(&x, "report", 1, .volumes = { "data" }, .job = true);
	moves_spread(&x);
	EDIT_NODE(&x, 0, n->spec.availability = MD_AVAIL_DRAIN);
	run_s(&x, 30);
	assert_that(&x, !x.down_ticks && streq(last_move(&x)->waits, "the run of job report to end"));
	world_status(&x.w, newest(&x.w, "report")->meta.id, MD_TASK_COMPLETE, 0);
	run_until(&x, MD_MOVE_DONE);
	assert_that(&x, data_on(&x, "data") > 0 && store_count(x.w.s, STORE_TASK) == 1);
	world_update(&x.w, "report", image2);
	run_s(&x, 2);
	assert_that(&x, runs_on(&x, "report", 1) == data_on(&x, "data"));
	moves_close(&x);
}

/* ---- random schedules ---- */

static void disturb(struct moves *x, struct mesh_rng *rng)
{
	static const char *const services[] = { "db", "proxy", "shipper", "parts" };
	const char *volume = volume_names[mesh_rng_below(rng, 6)], *service = services[mesh_rng_below(rng, 4)];
	int k = (int)mesh_rng_below(rng, NODES);
	bool heals = mesh_rng_below(rng, 3);
	switch (mesh_rng_below(rng, 14)) {
	case 0:
		(void)!request(x, volume, -1, NULL);
		break;
	case 1:
		new_leader(x);
		break;
	case 2:
		EDIT_NODE(x, k, n->status.state = heals ? MD_NODE_READY : MD_NODE_DOWN);
		break;
	case 3:
		EDIT_NODE(x, k, n->spec.availability = heals ? MD_AVAIL_ACTIVE : MD_AVAIL_DRAIN);
		break;
	case 4:
		x->nodes[k].cut = !heals;
		break;
	case 5:
		x->last_error = heals ? NULL : "it failed";
		x->pass_ticks = (int)mesh_rng_below(rng, 10);
		break;
	case 6:
		world_update(&x->w, service, force_update);
		break;
	case 7:
		set_scale(&x->w, service, streq(service, "parts") ? 1 + heals : heals);
		break;
	case 8:
		crash_a_task(x, service);
		break;
	case 9:
		refuse_a_step(x);
		break;
	default:
		(void)!request(x, volume, k, NULL);
	}
}

/* Without trouble every move ends and every task runs, and a node that stays drained loses its data. */
static void settle_and_check(struct moves *x)
{
	x->last_error = NULL;
	for (int k = 0; k < NODES; k++) {
		x->nodes[k].cut = false;
		EDIT_NODE(x, k, {
			n->status.state = MD_NODE_READY;
			n->spec.availability = k ? MD_AVAIL_ACTIVE : MD_AVAIL_DRAIN;
		});
	}
	set_scale(&x->w, "db", 1);
	set_scale(&x->w, "proxy", 1);
	set_scale(&x->w, "shipper", 1);
	set_scale(&x->w, "parts", 2);
	run_s(x, 20);
	for (int v = 0; v < VOLUMES; v++) {
		const struct md_move *m = move_of(x->w.s, volume_names[v]);
		if (m && request(x, volume_names[v], (int)(node_by_id(x, m->to.s) - x->nodes), NULL) == 0 &&
		    streq(move_of(x->w.s, volume_names[v])->to.s, x->nodes[0].id))
			(void)!request(x, volume_names[v], -1, NULL);
	}
	run_s(x, 100);
	STORE_EACH(x->w.s, STORE_MOVE, struct md_move, m)
		assert_that(x, m->state >= MD_MOVE_DONE);
	assert_that(x, runs_on(x, "db", 1) > 0 && runs_on(x, "db", 1) == runs_on(x, "proxy", 1));
	assert_that(x, runs_on(x, "shipper", 1) > 0 && runs_on(x, "parts", 1) > 0 && runs_on(x, "parts", 2) > 0);
	assert_that(x, !marked_tasks(x));
}

static uint64_t seed_now;

static void random_schedules(void **)
{
	const char *count = getenv("SEEDS"), *one = getenv("SEED");
	uint64_t first = one ? strtoull(one, NULL, 10) : 1, n = one ? 1 : count ? strtoull(count, NULL, 10) : 10;
	size_t done = 0;
	for (seed_now = first; seed_now < first + n; seed_now++) {
		struct moves x;
		struct mesh_rng rng;
		mesh_rng_seed(&rng, seed_now);
		moves_open(&x, seed_now);
		add_service(&x, "db", 1, .volumes = { "data", "logs" }, .pod = "shop");
		add_service(&x, "proxy", 1, .pod = "shop");
		add_service(&x, "shipper", 1, .volumes = { "logs", "spool" });
		add_service(&x, "parts", 2, .volumes = { "part-{{.Task.Slot}}" });
		moves_spread(&x);
		for (int i = 0; i < 150; i++) {
			disturb(&x, &rng);
			for (uint64_t k = mesh_rng_below(&rng, 12); k; k--)
				tick(&x);
		}
		STORE_EACH(x.w.s, STORE_MOVE, struct md_move, m)
			done += m->state == MD_MOVE_DONE;
		settle_and_check(&x);
		moves_close(&x);
	}
	seed_now = 0;
	assert_true(one || done >= n);
}

static int name_the_seed(void **)
{
	if (seed_now)
		fprintf(stderr, "again: SEED=%llu\n", (unsigned long long)seed_now);
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_task_stops_only_for_the_last_pass),
		cmocka_unit_test(a_task_that_writes_much_moves_too),
		cmocka_unit_test(an_upgrade_cancels_a_pass_without_a_generation),
		cmocka_unit_test(what_belongs_together_moves_together),
		cmocka_unit_test(a_drain_moves_a_volume_with_all_its_replicas),
		cmocka_unit_test(a_volume_that_is_added_meanwhile_goes_along),
		cmocka_unit_test(requests_that_cannot_work_are_refused),
		cmocka_unit_test(a_copy_that_was_given_up_is_not_replaced),
		cmocka_unit_test(a_successor_that_cannot_run_costs_nothing),
		cmocka_unit_test(last_passes_that_fail_pause_the_move),
		cmocka_unit_test(it_may_be_interrupted_at_any_moment),
		cmocka_unit_test(only_the_target_reports_and_only_on_this_pass),
		cmocka_unit_test(a_service_without_a_task_moves_and_wakes_there),
		cmocka_unit_test(a_prune_spares_what_any_service_names),
		cmocka_unit_test(a_volume_that_was_never_made_leaves_the_move),
		cmocka_unit_test(a_move_and_an_update_stop_one_task_at_a_time),
		cmocka_unit_test(a_drain_moves_the_data_of_services),
		cmocka_unit_test(a_drain_respects_room_and_waits_for_it),
		cmocka_unit_test(a_drained_node_runs_the_task_until_its_data_has_left),
		cmocka_unit_test(a_reboot_and_a_drain_that_is_taken_back_move_nothing),
		cmocka_unit_test(a_run_of_a_job_ends_first),
		cmocka_unit_test_teardown(random_schedules, name_the_seed),
	};
	return cmocka_run_group_tests_name("moves", tests, NULL, NULL);
}
