/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which copy of a volume counts, under commands, lost disks and nodes, standbys and restores of the swarm. At every step
 * (tests/support/move_world.h): no write is deleted unless the user has named its copy, a task finds all writes before
 * it, and a program never runs twice on one copy. A failover gives up writes only of a machine that most nodes did not reach,
 * and none that is older than its limit.
 */
#include "control/features/pools/keep.h"
#include "control/features/volumes/moves/drain.h"
#include "control/manager/orchestrator/recovery.h"
#include "tests/support/move_world.h"

/* ---- what users and machines do ---- */

static void set_state(struct moves *x, int k, int state)
{
	EDIT_NODE(x, k, n->status.state = state);
	x->nodes[k].fresh = true;
}

static void remove_service(struct moves *x, const char *name)
{
	struct store_tx *tx = store_tx_new(x->w.s, x->w.now);
	store_tx_delete(tx, STORE_SERVICE, world_service(&x->w, name)->meta.id);
	assert_int_equal(world_commit(&x->w, tx), 0);
}

static void power_off(struct moves *x, int k)
{
	struct move_node *n = &x->nodes[k];
	n->off = true;
	n->running.len = n->passes.len = 0;
	for (int i = 0; i < NODES; i++)
		VEC_EACH(&x->nodes[i].passes, struct pass, p)
			if (p->from == n)
				memset(p->read, 0, sizeof(p->read));
	sch_clear(&wire_fence_schema, &n->fence.order);
	n->fence = (struct fence_state){ 0 };
}

static void lose_machine(struct moves *x, int k)
{
	power_off(x, k);
	set_state(x, k, MD_NODE_DOWN);
}

/* The node's tasks go on, and clients reach them. */
static void cut_off(struct moves *x, int k, int side)
{
	x->nodes[k].side = side;
	set_state(x, k, MD_NODE_DOWN);
}

static void bring_back(struct moves *x, int k)
{
	struct move_node *n = &x->nodes[k];
	n->cut = n->slow = n->off = false;
	n->side = 0;
	set_state(x, k, MD_NODE_READY);
}

/* The machine boots, with or without the disk of its volumes. A volume that was made meanwhile hides the former one. */
static void boot(struct moves *x, int k, bool with_disk)
{
	struct move_node *n = &x->nodes[k];
	power_off(x, k);
	n->off = false;
	n->fresh = true;
	for (int v = 0; v < VOLUMES; v++) {
		struct copy *from = with_disk ? &n->unmounted[v] : &n->disk[v],
			    *to = with_disk ? &n->disk[v] : &n->unmounted[v];
		if (to->has || !from->has)
			continue;
		*to = *from;
		*from = (struct copy){ 0 };
		n->known[v] = true;
	}
}

/* What a provider keeps of a machine's disk. */
struct image {
	struct copy disk[VOLUMES];
	bool known[VOLUMES];
};

static void image_fini(struct image *im)
{
	for (int v = 0; v < VOLUMES; v++)
		sch_clear(&md_stamp_schema, &im->disk[v].stamp);
}

static void copy_disk(struct copy *to, const struct copy *from)
{
	for (int v = 0; v < VOLUMES; v++) {
		sch_clear(&md_stamp_schema, &to[v].stamp);
		to[v] = from[v];
		sch_copy(&md_stamp_schema, &to[v].stamp, &from[v].stamp);
	}
}

static void take_image(struct image *im, const struct move_node *n)
{
	copy_disk(im->disk, n->disk);
	memcpy(im->known, n->known, sizeof(im->known));
}

static void set_back(struct moves *x, int k, const struct image *im)
{
	boot(x, k, true);
	copy_disk(x->nodes[k].disk, im->disk);
	memcpy(x->nodes[k].known, im->known, sizeof(im->known));
}

static void trace(void *x, const struct store_event *ev)
{
	const struct md_volume *v = ((struct moves *)x)->traces && ev->object == STORE_VOLUME ? ev->new : NULL;
	for (size_t i = 0; v && i < v->copies.n; i++) {
		const struct md_volume_copy *c = &v->copies.v[i], *was = md_volume_copy_on(ev->old, c->node.s);
		if (!was || was->generation != c->generation || was->missing != c->missing ||
		    was->on_disk != c->on_disk || was->takeover != c->takeover)
			dump_copy(v->name, c);
	}
}

static void back_up(const struct moves *x, struct buf *saved)
{
	saved->len = 0;
	store_snapshot_encode(x->w.s, saved);
}

static void restore(struct moves *x, const struct buf *saved)
{
	struct store *s = store_new(), *lost = x->w.s;
	assert_int_equal(store_snapshot_decode(s, saved->data, saved->len, NULL), 0);
	struct store_tx *tx = store_tx_new(s, x->w.now);
	alone_begin(tx, &(struct alone){ x->nodes[0].id, 1, "172.31.0.1:2377" }, &x->w.rng);
	STORE_EACH(lost, STORE_NODE, struct md_node, n)
		((struct md_node *)store_tx_edit(tx, STORE_NODE, n->meta.id))->status.state = n->status.state;
	x->w.s = s;
	store_watch(s, trace, x);
	assert_int_equal(world_commit(&x->w, tx), 0);
	new_leader(x);
	store_free(lost);
	for (int v = 0; v < VOLUMES; v++)
		history_restore(&x->heads[v]);
}

static const struct md_volume *stored(const struct moves *x, int v)
{
	return store_by_name(x->w.s, STORE_VOLUME, volume_names[v]);
}

static void sync_node(struct moves *x, int k)
{
	list_volumes(x, &x->nodes[k]);
	settle(x);
}

/* volume prune --all */
static void prune(struct moves *x, int k)
{
	struct move_node *n = &x->nodes[k];
	if (!is_reachable(x, n))
		return;
	sync_node(x, k);
	for (int v = 0; v < VOLUMES; v++)
		if (n->disk[v].has && !is_written(n, v) && !streq(told_about(x, k, volume_names[v]), "kept"))
			replace_copy(x, n, v, (struct copy){ 0 }, false);
	sync_node(x, k);
}

/* volume prune --old [VOLUME]. It must never take what the next task has to find, and without a name no write at all. */
static void prune_old_copies(struct moves *x, int v, bool named)
{
	for (int k = 0; k < NODES; k++) {
		struct move_node *n = &x->nodes[k];
		const struct md_volume_copy *c = md_volume_copy_on(stored(x, v), n->id);
		if (!is_reachable(x, n) || !move_copy_spare(&(struct evidence){ x->w.s }, stored(x, v), c, named) ||
		    is_written(n, v) ||
		    md_copy_prunable(found_on(n, v),
		                     &(struct md_stamp){ .id = c->created_at, .generation = c->generation }, NULL))
			continue;
		bool last = x->heads[v].len == 1 && x->heads[v].data[0].write == n->disk[v].has;
		replace_copy(x, n, v, (struct copy){ 0 }, named && !last);
	}
}

static void prune_old(struct moves *x, int v)
{
	prune_old_copies(x, v, false);
	prune_old_copies(x, v, true);
}

static size_t given_back; /* copies with files */

/* A pool shrinks: the machine goes with its disk if it has nothing to lose. An empty one then joins in its place. */
static bool give_back(struct moves *x, int k)
{
	struct move_node *n = &x->nodes[k];
	if (!is_reachable(x, n))
		return false;
	sync_node(x, k);
	const struct md_node *node = store_get(x->w.s, STORE_NODE, n->id);
	CLEAN_FREE char *why =
		keep_for_loss(&(struct evidence){ x->w.s, volumes_disks(x->w.b) }, node, DESPITE_NOTHING);
	for (int v = 0; v < VOLUMES; v++)
		if (why || is_written(n, v))
			return false;

	for (int v = 0; v < VOLUMES; v++)
		if (n->disk[v].has) {
			given_back += n->disk[v].has > EMPTY;
			replace_copy(x, n, v, (struct copy){ 0 }, false);
		}
	sync_node(x, k);
	return true;
}

static void move(struct moves *x, const char *volume, int node)
{
	assert_int_equal(request(x, volume, node, NULL), 0);
	run_until(x, MD_MOVE_DONE);
}

static bool waits(const struct moves *x, const char *service, const char *text)
{
	const char *why = newest(&x->w, service)->status.err;
	return why && strstr(why, text);
}

static int standby_on(struct moves *x, int v)
{
	const struct md_volume_copy *c = md_volume_standby(stored(x, v));
	return c ? (int)(node_by_id(x, c->node.s) - x->nodes) : -1;
}

/* ---- disks ---- */

static void a_task_waits_for_a_missing_disk(void **state)
{
	struct moves x;
	(void)state;
	with_database(&x);
	move(&x, "data", 1);
	boot(&x, 1, false);
	run_s(&x, 10);
	assert_that(&x, waits(&x, "db", "waits for volume data, which is missing from the disk of n1"));
	assert_true(doctor_says(&x, "volume data is missing"));
	assert_string_equal(told_about(&x, 0, "data"), "kept");
	assert_refused(&x, "data", 2, "missing");
	boot(&x, 1, true);
	run_s(&x, 10);
	assert_that(&x, runs_on(&x, "db", 1) == 1);
	/* The user gives it up, and the disk comes back after all. */
	boot(&x, 1, false);
	run_s(&x, 10);
	assert_int_equal(choose(&x, "data", -1), 0);
	run_s(&x, 10);
	boot(&x, 1, true);
	run_s(&x, 10);
	assert_that(&x, runs_on(&x, "db", 1) > 1 && x.nodes[1].disk[0].stamp.old);
	moves_close(&x);
}

static void an_earlier_state_of_the_disk_is_not_used(void **state)
{
	struct moves x;
	(void)state;
	with_database(&x);
	boot(&x, 0, true);
	x.nodes[0].disk[0].has--;
	x.nodes[0].disk[0].stamp.generation--;
	x.nodes[0].slow = true;
	run_s(&x, 10);
	assert_that(&x, x.refusals);
	x.nodes[0].slow = false;
	run_s(&x, 20);
	assert_that(&x, waits(&x, "db", "the copy in use is gone, and n0 has an old one"));
	assert_int_equal(choose(&x, "data", 0), 0);
	run_s(&x, 20);
	assert_that(&x, runs_on(&x, "db", 1) == 0);
	moves_close(&x);
}

static void files_that_no_report_has_seen_count(void **state)
{
	struct moves x;
	(void)state;
	moves_open(&x, 1);
	for (int k = 1; k < NODES; k++)
		make_copy(&x, &x.nodes[k], 0, EMPTY);
	moves_spread(&x);
	x.nodes[3].disk[0].has = FOREIGN;
	add_service(&x, "db", 1, .volumes = { "data" });
	run_s(&x, 2);
	assert_that(&x, runs_on(&x, "db", 1) == 3);
	/* A move that meets such files leaves them as they are, also after it was cancelled. */
	x.nodes[2].disk[0].has = FOREIGN;
	assert_int_equal(request(&x, "data", 2, NULL), 0);
	run_s(&x, 10);
	assert_int_equal(request(&x, "data", -1, NULL), 0);
	run_s(&x, 1);
	prune_old(&x, 0);
	assert_that(&x, x.nodes[2].disk[0].has == FOREIGN && runs_on(&x, "db", 1) == 3);
	moves_close(&x);
}

static void the_disks_correct_a_restored_swarm(void **state)
{
	CLEAN_BUF struct buf saved = { 0 };
	struct moves x;
	(void)state;
	with_database(&x);
	back_up(&x, &saved);
	set_state(&x, 0, MD_NODE_DOWN);
	run_s(&x, 1);
	assert_int_equal(choose(&x, "data", -1), 0);
	run_s(&x, 1);
	move(&x, "data", 3);
	/* n0 has never heard that its copy is old. */
	for (int k = 0; k < NODES; k++)
		set_state(&x, k, k ? MD_NODE_DOWN : MD_NODE_READY);
	boot(&x, 0, true);
	restore(&x, &saved);
	run_s(&x, 20);
	assert_that(&x, waits(&x, "db", "the swarm was restored, and n1"));
	for (int k = 0; k < NODES; k++)
		set_state(&x, k, MD_NODE_READY);
	run_s(&x, 20);
	assert_that(&x, runs_on(&x, "db", 1) == 3 && x.nodes[0].disk[0].stamp.diverged);
	moves_close(&x);
}

static void a_restored_swarm_does_not_wait_for_its_lost_managers(void **state)
{
	CLEAN_BUF struct buf saved = { 0 };
	struct moves x;
	(void)state;
	with_database(&x);
	EDIT_NODE(&x, 3, n->manager = XNEW(struct md_manager_status));
	back_up(&x, &saved);
	move(&x, "data", 1);
	set_state(&x, 3, MD_NODE_DOWN);
	restore(&x, &saved);
	run_s(&x, 20);
	assert_that(&x, runs_on(&x, "db", 1) == 1);
	moves_close(&x);
}

static void a_restored_swarm_waits_for_a_volume_that_nobody_reports(void **state)
{
	CLEAN_BUF struct buf saved = { 0 };
	struct moves x;
	(void)state;
	with_database(&x);
	back_up(&x, &saved);
	move(&x, "data", 3);
	run_s(&x, 1);
	prune_old(&x, 0);
	/* The backup is to know nothing of n3, so that is not waited for. */
	set_state(&x, 3, MD_NODE_DOWN);
	restore(&x, &saved);
	EDIT_NODE(&x, 3, n->volumes_known = true);
	run_s(&x, 20);
	assert_that(&x, waits(&x, "db", "got the volume after the swarm's backup join again"));
	set_state(&x, 3, MD_NODE_READY);
	run_s(&x, 20);
	assert_that(&x, runs_on(&x, "db", 1) == 3 && stored(&x, 0)->copies.n == 1);
	moves_close(&x);
}

static void only_a_command_ends_a_binding(void **state)
{
	struct image without_volumes = { 0 };
	struct moves x;
	(void)state;
	with_database(&x);
	set_scale(&x.w, "db", 0);
	run_s(&x, 1);
	replace_copy(&x, &x.nodes[0], 0, (struct copy){ 0 }, true);
	run_s(&x, 1);
	set_scale(&x.w, "db", 1);
	run_s(&x, 5);
	int k = runs_on(&x, "db", 1);
	assert_that(&x, k >= 0);

	set_back(&x, k, &without_volumes);
	run_s(&x, 20);
	assert_that(&x, waits(&x, "db", "is missing from the disk"));
	assert_int_equal(choose(&x, "data", -1), 0);
	run_s(&x, 10);
	assert_that(&x, runs_on(&x, "db", 1) >= 0);
	moves_close(&x);
}

/* ---- users ---- */

static void services_that_share_volumes_meet_in_any_order(void **state)
{
	static const char *const names[] = { "saver", "shipper", "db" };
	static const struct shape shapes[] = {
		{ .volumes = { "data" }, .stack = "shop" },
		{ .volumes = { "logs" }, .stack = "shop" },
		{ .volumes = { "data", "logs" }, .constraint = "node.hostname==n2", .stack = "shop" }
	};
	(void)state;
	for (int run = 0; run < 9; run++) {
		struct moves x;
		int pause = run / 3 * (run / 3) * 2;
		moves_open(&x, 1);
		moves_spread(&x);
		for (int i = run; i < run + 3; i++) {
			shape = shapes[i % 3];
			(void)world_add_service(&x.w, names[i % 3], 1, with_shape);
			for (int k = 0; k < pause; k++)
				tick(&x);
		}
		run_s(&x, 10);
		assert_that(&x, runs_on(&x, "db", 1) == 2 && runs_on(&x, "saver", 1) == 2 &&
		                        runs_on(&x, "shipper", 1) == 2);
		assert_that(&x, pause || !last_move(&x));
		moves_close(&x);
	}
}

static void a_renamed_service_waits_for_its_former_task(void **state)
{
	struct moves x;
	(void)state;
	moves_open(&x, 1);
	x.stop_ticks = 50;
	add_service(&x, "db", 1, .volumes = { "data" });
	moves_spread(&x);
	remove_service(&x, "db");
	add_service(&x, "db2", 1, .volumes = { "data" });
	run_s(&x, 6);
	assert_that(&x, runs_on(&x, "db2", 1) == 0);
	moves_close(&x);
}

static void put_plan(void *text, const struct move_group *g, int64_t bytes, const struct md_node *to, const char *why)
{
	buf_printf(text, "%s %lld: %s\n", g->volumes.v[0], (long long)bytes, to ? md_node_name(to) : why);
}

static void a_drain_does_what_its_plan_says(void **state)
{
	CLEAN_BUF struct buf plan = { 0 };
	struct moves x;
	(void)state;
	with_database(&x);
	add_service(&x, "pinned", 1, .volumes = { "logs" }, .constraint = "node.hostname==n1");
	move(&x, "data", 1);
	for (int k = 0; k < NODES; k++)
		EDIT_NODE(&x, k, n->description.disk_free = 1000);
	drain_plan(x.w.s, world_node(&x.w, "n1"), x.w.now, put_plan, &plan);
	assert_true(starts_with(buf_str(&plan),
	                        "data 1000000000: n0\nlogs 1000000000: node n0 does not meet the constraints"));
	size_t starts = x.starts;
	EDIT_NODE(&x, 1, n->spec.availability = MD_AVAIL_DRAIN);
	run_s(&x, 10);
	assert_that(&x, runs_on(&x, "db", 1) == 0 && runs_on(&x, "pinned", 1) == 1 && x.starts == starts + 1);
	moves_close(&x);
}

/* ---- standbys ---- */

static int with_standby(struct moves *x, const char *failover)
{
	moves_open(x, 1);
	add_service(x, "db", 1, .volumes = { "data", "logs" }, .failover = failover, .pod = "shop");
	add_service(x, "proxy", 1, .pod = "shop", .constraint = "node.hostname!=n1");
	run_s(x, 1);
	assert_true(doctor_says(x, "has no whole standby yet: node n3 takes no tasks"));
	moves_spread(x);
	assert_that(x, standby_on(x, 0) > 1 && standby_on(x, 0) == standby_on(x, 1));
	return standby_on(x, 0);
}

static void a_standby_takes_over_and_the_lost_copy_is_kept(void **state)
{
	struct moves x;
	(void)state;
	int standby = with_standby(&x, "auto");
	cut_off(&x, 0, 1);
	run_s(&x, 5);
	assert_that(&x, writes(&x, &x.nodes[0], 0));
	run_s(&x, 2);
	assert_that(&x, !writes(&x, &x.nodes[0], 0) && waits(&x, "db", "have not found the machine of n0 silent"));
	run_s(&x, 9);
	assert_that(&x, runs_on(&x, "db", 1) == standby && runs_on(&x, "proxy", 1) == standby);

	/* The link is back long before the daemon. */
	x.nodes[0].side = 0;
	run_s(&x, 5);
	bring_back(&x, 0);
	run_s(&x, 5);
	prune(&x, 0);
	assert_that(&x, x.nodes[0].disk[0].stamp.diverged && standby_on(&x, 0) == 5 - standby);
	assert_true(doctor_says(&x, "its copy of volume data is diverged"));
	assert_refused(&x, "data", 0, "with other data");
	moves_close(&x);
}

static void only_a_copy_that_another_has_gone_on_from_is_deleted_unasked(void **state)
{
	struct moves x;
	(void)state;
	with_database(&x);
	move(&x, "data", 3);
	move(&x, "data", 1);
	move(&x, "data", 2);
	set_state(&x, 2, MD_NODE_DOWN);
	run_s(&x, 2);
	assert_false(give_back(&x, 3));
	set_state(&x, 2, MD_NODE_READY);
	run_s(&x, 5);
	assert_true(give_back(&x, 3));
	/* The user goes back, and n2 has writes of its own. */
	set_scale(&x.w, "db", 0);
	run_s(&x, 5);
	assert_int_equal(choose(&x, "data", 1), 0);
	run_s(&x, 5);
	remove_service(&x, "db");
	prune_old_copies(&x, 0, false);
	prune(&x, 2);
	assert_that(&x, !give_back(&x, 2) && x.nodes[2].disk[0].has);
	moves_close(&x);
}

static void a_failover_by_hand_is_led_to_its_second_volume(void **state)
{
	(void)state;
	for (int first = 0; first < 2; first++) {
		struct moves x;
		int standby = with_standby(&x, "manual");
		CLEAN_FREE char *advice = xasprintf("meshctl volume use %s n%d", volume_names[!first], standby);
		lose_machine(&x, 0);
		run_s(&x, 20);
		assert_int_equal(choose(&x, volume_names[first], standby), 0);
		run_s(&x, 5);
		assert_that(&x, waits(&x, "db", advice) && !waits(&x, "db", "volume move"));
		moves_close(&x);
	}
}

static void no_prune_takes_the_standby_of_a_node_that_was_removed(void **state)
{
	struct moves x;
	(void)state;
	int standby = with_standby(&x, "manual");
	lose_machine(&x, 0);
	remove_service(&x, "db");
	remove_service(&x, "proxy");
	run_s(&x, 5);
	struct store_tx *tx = store_tx_new(x.w.s, x.w.now);
	store_tx_delete(tx, STORE_NODE, x.nodes[0].id);
	assert_int_equal(world_commit(&x.w, tx), 0);
	run_s(&x, 5);
	prune(&x, standby);
	assert_that(&x, x.nodes[standby].disk[0].has > EMPTY);
	moves_close(&x);
}

static void a_frozen_task_goes_on_if_nothing_has_taken_its_place(void **state)
{
	struct moves x;
	(void)state;
	with_standby(&x, "auto");
	size_t starts = x.starts;
	x.nodes[0].side = 1;
	run_s(&x, 8);
	assert_that(&x, !writes(&x, &x.nodes[0], 0));
	bring_back(&x, 0);
	run_s(&x, 1);
	assert_that(&x, writes(&x, &x.nodes[0], 0) && x.starts == starts && !doctor_says(&x, "cannot take over"));
	moves_close(&x);
}

/* After the fault, the database waits for this reason, and then goes on with all its writes. */
static void assert_no_failover(struct moves *x, const char *reason)
{
	run_s(x, 40);
	assert_that(x, waits(x, "db", reason) && waits(x, "db", "meshctl volume use data n"));
	x->error = NULL;
	for (int k = 0; k < NODES; k++) {
		if (!x->nodes[k].disk[0].has)
			boot(x, k, true);
		bring_back(x, k);
	}
	run_s(x, 10);
	assert_that(x, runs_on(x, "db", 1) == 0 && !x->failovers);
	moves_close(x);
}

static void only_a_machine_that_is_gone_is_replaced(void **state)
{
	struct moves x;
	(void)state;
	with_standby(&x, "auto");
	set_state(&x, 0, MD_NODE_DOWN);
	run_s(&x, 20);
	assert_that(&x, writes(&x, &x.nodes[0], 0));
	assert_no_failover(&x, "most nodes have not found the machine of n0 silent");

	/* The leader and the standby are cut off from the others, or from half of the nodes. */
	for (int others = 0; others < 2; others++) {
		int standby = with_standby(&x, "auto");
		for (int k = 0; k < NODES; k++)
			if (k != standby && k != (others ? 1 : -1))
				cut_off(&x, k, 1);
		run_s(&x, 20);
		assert_that(&x, writes(&x, &x.nodes[0], 0));
		assert_no_failover(&x, "most nodes have not found the machine of n0 silent");
	}

	with_standby(&x, "auto");
	boot(&x, 0, false);
	assert_no_failover(&x, "Its standby does not take over: n0 is not gone");
}

static void nothing_fails_over_without_a_fence(void **state)
{
	struct moves x;
	(void)state;
	int standby = with_standby(&x, "auto");
	lose_machine(&x, 1);
	lose_machine(&x, 5 - standby);
	run_s(&x, 2);
	assert_true(doctor_says(&x, "it cannot take over by itself: it takes two other nodes"));
	cut_off(&x, 0, 1);
	run_s(&x, 10);
	assert_that(&x, writes(&x, &x.nodes[0], 0));
	assert_no_failover(&x, "it takes two other nodes that are up");

	with_standby(&x, "auto");
	EDIT_NODE(&x, 0, n->description.level = MD_STAMPS_LEVEL);
	run_s(&x, 1);
	lose_machine(&x, 0);
	assert_no_failover(&x, "n0 runs a version that does not freeze its tasks");
}

static void a_stale_standby_does_not_take_over(void **state)
{
	struct moves x;
	(void)state;
	with_standby(&x, "auto");
	x.error = "no space left";
	run_s(&x, 20);
	lose_machine(&x, 0);
	assert_no_failover(&x, "older than the silence, and mesh.copies.max-age is 16s");

	/* The tasks have written on while the daemon made no passes. */
	with_standby(&x, "auto");
	set_state(&x, 0, MD_NODE_DOWN);
	run_s(&x, 20);
	lose_machine(&x, 0);
	assert_no_failover(&x, "older than the silence");
}

static void the_lost_copy_goes_on_if_no_task_has_run_on_the_standby(void **state)
{
	struct moves x;
	(void)state;
	int standby = with_standby(&x, "auto");
	EDIT_NODE(&x, standby, n->spec.availability = MD_AVAIL_PAUSE);
	lose_machine(&x, 0);
	assert_no_failover(&x, "has the availability pause");

	standby = with_standby(&x, "auto");
	x.rejects = standby == 2 ? "n2" : "n3";
	lose_machine(&x, 0);
	run_s(&x, 30);
	assert_that(&x, md_volume_heir(stored(&x, 0))->takeover == MD_TAKEOVER_TRIED);
	/* Only the standby's disk knows whether the last of those tasks has run. */
	set_state(&x, standby, MD_NODE_DOWN);
	bring_back(&x, 0);
	assert_no_failover(&x, "has said whether a task has run on its standby");
}

static void each_service_takes_over_by_itself(void **state)
{
	struct moves x;
	(void)state;
	moves_open(&x, 1);
	add_service(&x, "db", 1, .volumes = { "data" }, .failover = "auto", .memory = 3LL << 30);
	add_service(&x, "cache", 1, .volumes = { "cache" }, .failover = "auto");
	run_s(&x, 1);
	EDIT_NODE(&x, 2, n->spec.availability = MD_AVAIL_ACTIVE);
	add_service(&x, "large", 1, .memory = 6LL << 30, .constraint = "node.hostname==n2");
	run_s(&x, 3);
	lose_machine(&x, 0);
	run_s(&x, 20);
	assert_that(&x, runs_on(&x, "cache", 1) == 2);
	x.failovers = 0;
	assert_no_failover(&x, "Its standby does not take over: n2 does not take the task: memory");
}

static void a_task_that_no_report_has_seen_keeps_the_standby(void **state)
{
	struct moves x;
	(void)state;
	int standby = with_standby(&x, "auto");
	lose_machine(&x, 0);
	run_s(&x, 12);
	x.nodes[standby].slow = true;
	run_s(&x, 5);
	assert_that(&x, x.failovers && data_on(&x, "data") == 0);
	bring_back(&x, 0);
	run_s(&x, 10);
	x.nodes[standby].slow = false;
	run_s(&x, 10);
	assert_that(&x, runs_on(&x, "db", 1) == standby && x.nodes[0].disk[0].stamp.diverged);
	moves_close(&x);
}

static void passes_go_on_while_a_move_waits(void **state)
{
	struct moves x;
	(void)state;
	int standby = with_standby(&x, "auto");
	x.slow_image = true;
	assert_int_equal(request(&x, "data", standby, NULL), 0);
	run_s(&x, 40);
	assert_that(&x, md_move_open(last_move(&x)));
	lose_machine(&x, 0);
	run_s(&x, 20);
	assert_that(&x, runs_on(&x, "db", 1) == standby);
	moves_close(&x);
}

static void no_write_is_given_up_for_a_reboot_or_without_a_task(void **state)
{
	struct moves x;
	(void)state;
	int standby = with_standby(&x, "auto");
	EDIT_NODE(&x, 0, n->description.leaving = true);
	run_s(&x, 1);
	lose_machine(&x, 0);
	run_s(&x, 60);
	assert_that(&x, waits(&x, "db", "n0 has shut down in order"));
	set_scale(&x.w, "db", 0);
	run_s(&x, 1);
	x.w.now += 3600 * NS_PER_SEC;
	new_leader(&x);
	run_s(&x, 20);
	assert_int_equal(data_on(&x, "data"), 0);
	set_scale(&x.w, "db", 1);
	run_s(&x, 5);
	assert_that(&x, runs_on(&x, "db", 1) == standby);
	moves_close(&x);
}

static void a_standby_follows_moves_and_waits_for_the_user(void **state)
{
	struct moves x;
	(void)state;
	int standby = with_standby(&x, "manual");
	move(&x, "data", standby);
	run_s(&x, 3);
	assert_int_equal(standby_on(&x, 0), 0);
	x.error = "no space left";
	run_s(&x, 3);
	assert_true(doctor_says(&x, "old: no space left"));
	set_state(&x, standby, MD_NODE_DOWN);
	run_s(&x, 30);
	assert_that(&x, waits(&x, "db", "To go on with the standby: meshctl volume use data n0"));
	assert_int_equal(choose(&x, "data", 0) | choose(&x, "logs", 0), 0);
	run_s(&x, 5);
	assert_that(&x, runs_on(&x, "db", 1) == 0);
	moves_close(&x);
}

static void a_disk_that_was_set_back_overwrites_no_standby(void **state)
{
	(void)state;
	for (int run = 0; run < 2; run++) {
		struct image last_night = { 0 };
		struct moves x;
		int standby = with_standby(&x, "manual"), chosen = run ? standby : 0;
		take_image(&last_night, &x.nodes[0]);
		run_s(&x, 5);
		uint64_t today = x.nodes[standby].disk[0].has;
		set_back(&x, 0, &last_night);
		x.nodes[0].slow = true;
		run_s(&x, 10);
		assert_that(&x, x.refusals && doctor_says(&x, "its standby has later files"));
		x.nodes[0].slow = false;
		run_s(&x, 20);
		assert_that(&x, waits(&x, "db", "the disk of n0 was set back or emptied"));
		prune_old_copies(&x, 0, false);
		assert_that(&x, !give_back(&x, standby) && x.nodes[standby].disk[0].has == today);

		/* Passes to another standby do not make up for those that the disk has lost. */
		EDIT_NODE(&x, standby, n->spec.availability = MD_AVAIL_DRAIN);
		run_s(&x, 20);
		prune(&x, standby);
		assert_that(&x, standby_on(&x, 0) == 5 - standby && waits(&x, "db", "was set back"));
		EDIT_NODE(&x, standby, n->spec.availability = MD_AVAIL_ACTIVE);
		assert_that(&x, x.nodes[standby].disk[0].has == today);

		assert_int_equal(choose(&x, "data", chosen) | choose(&x, "logs", chosen), 0);
		run_s(&x, 10);
		assert_that(&x, runs_on(&x, "db", 1) == chosen && x.nodes[standby - chosen].disk[0].stamp.diverged);
		image_fini(&last_night);
		moves_close(&x);
	}
}

static void an_older_node_keeps_a_standby_without_stamps(void **state)
{
	struct moves x;
	(void)state;
	int standby = with_standby(&x, "manual");
	EDIT_NODE(&x, 5 - standby, n->description.level = MD_STAMPS_LEVEL);
	assert_refused(&x, "data", 5 - standby, "cannot stamp the passes");
	EDIT_NODE(&x, standby, n->description.level = MD_STAMPS_LEVEL);
	run_s(&x, 5);
	assert_that(&x, !x.nodes[standby].disk[0].pass.number && !doctor_says(&x, " old: "));
	move(&x, "data", 5 - standby);
	moves_close(&x);
}

/* ---- a random walk ---- */

#define WALK_VOLUMES 5
#define WALK_STEPS 120

static const char *database(const struct moves *x)
{
	return world_service(&x->w, "db") ? "db" : "db2";
}

static void add_database(struct moves *x, const char *name)
{
	add_service(x, name, 1, .volumes = { "data", "logs" }, .failover = "auto", .stack = "shop");
}

/* What the walk keeps for later faults. */
struct kept {
	struct buf backup;
	struct image images[NODES];
	bool has_image[NODES];
};

/* The writes that the disk loses are its owner's loss. */
static void lose_later_writes(struct moves *x, int k, const struct image *im)
{
	set_back(x, k, im);
	for (int v = 0; v < VOLUMES; v++) {
		sch_clear(&md_stamp_schema, &x->nodes[k].unmounted[v].stamp);
		x->nodes[k].unmounted[v] = (struct copy){ 0 };
		const struct md_volume_copy *c = md_volume_copy_on(stored(x, v), x->nodes[k].id);
		uint64_t has = x->nodes[k].disk[v].has;
		history_set_back(&x->heads[v], k, has || (c && c->reported) ? has : EMPTY);
	}
}

/* These last long enough for a failover. */
static const char *outage(struct moves *x, struct mesh_rng *rng, int k)
{
	static const char *const names[] = { "machine lost", "cut off with its clients", "daemon stopped",
		                             "cut off from the leader's side" };
	uint64_t kind = mesh_rng_below(rng, ARRAY_SIZE(names));
	int data = data_on(x, "data");
	k = data >= 0 && mesh_rng_below(rng, 4) ? data : k;
	if (mesh_rng_below(rng, 2)) {
		for (int i = 0; i < NODES; i++)
			bring_back(x, i);
		run_s(x, 4);
	}

	if (kind == 0)
		power_off(x, k);
	cut_off(x, k, kind == 1 || kind == 3 ? 1 : x->nodes[k].side);
	for (int i = 0; kind == 3 && i < NODES; i++)
		if (mesh_rng_below(rng, 2))
			cut_off(x, i, 1);
	run_s(x, 5 + (int)mesh_rng_below(rng, 15));
	return names[kind];
}

static const char *fault(struct moves *x, struct mesh_rng *rng, int k, const char *service, struct kept *kept)
{
	bool heals = mesh_rng_below(rng, 3);
	switch (mesh_rng_below(rng, 15)) {
	case 0:
		new_leader(x);
		return "new leader";
	case 1:
		refuse_a_step(x);
		return "refused step";
	case 2:
		crash_a_task(x, service);
		return "crash";
	case 3:
		x->nodes[k].cut = !heals;
		return heals ? "heal" : "cut";
	case 4:
		x->nodes[k].slow = !heals;
		return heals ? "quick" : "slow";
	case 5:
		boot(x, k, heals);
		return heals ? "boot" : "boot without disk";
	case 6:
		x->last_error = heals ? NULL : "it failed";
		x->error = mesh_rng_below(rng, 6) ? NULL : "no space left";
		x->rejects = mesh_rng_below(rng, 4) ? NULL : "n2";
		x->pass_ticks = (int)mesh_rng_below(rng, 8);
		x->stop_ticks = (int)mesh_rng_below(rng, 15);
		return "other speeds";
	case 7:
		heals ? back_up(x, &kept->backup) : restore(x, &kept->backup);
		return heals ? "backup" : "restore";
	case 8:
		set_state(x, k, MD_NODE_DOWN);
		return "down";
	case 9:
		return outage(x, rng, k);
	case 10:
		if (kept->has_image[k] && heals) {
			lose_later_writes(x, k, &kept->images[k]);
			return "disk set back";
		}
		take_image(&kept->images[k], &x->nodes[k]);
		kept->has_image[k] = true;
		return "image of the disk";
	case 11:
		x->nodes[k].side = 0;
		return "link up";
	default:
		bring_back(x, k);
		return "up";
	}
}

static const char *command(struct moves *x, struct mesh_rng *rng, int k, int v, const char *service)
{
	bool more = mesh_rng_below(rng, 3);
	switch (mesh_rng_below(rng, 12)) {
	case 0:
		return request(x, volume_names[v], -1, NULL) ? NULL : "cancel";
	case 1:
		EDIT_NODE(x, k, n->spec.availability = more ? MD_AVAIL_ACTIVE : MD_AVAIL_DRAIN);
		return more ? "active" : "drain";
	case 2:
		world_update(&x->w, service, force_update);
		return "update";
	case 3:
		set_scale(&x->w, service, more);
		return more ? "scale to 1" : "scale to 0";
	case 4:
		remove_service(x, database(x));
		add_database(x, more ? "db" : "db2");
		return more ? "deploy as db" : "deploy as db2";
	case 5:
		prune(x, k);
		return "prune";
	case 6:
		prune_old(x, v);
		return "prune old";
	case 7:
		return choose(x, volume_names[v], more ? k : -1) ? NULL : more ? "use" : "forget";
	default:
		return request(x, volume_names[v], k, NULL) ? NULL : "move";
	}
}

/* Without faults each task runs, or names a command that ends its wait. */
static void check_rest(struct moves *x)
{
	x->error = x->last_error = x->rejects = NULL;
	for (int k = 0; k < NODES; k++) {
		bring_back(x, k);
		EDIT_NODE(x, k, n->spec.availability = MD_AVAIL_ACTIVE);
		boot(x, k, true);
	}
	for (int i = 0; i < 20; i++) {
		run_s(x, 3);
		x->w.now += 10 * NS_PER_SEC;
	}
	STORE_EACH(x->w.s, STORE_VOLUME, struct md_volume, v)
		assert_that(x, !md_volume_heir(v) || md_volume_heir(v)->missing);
	STORE_EACH(x->w.s, STORE_TASK, struct md_task, t)
		assert_that(x, !md_task_wanted(t) || *t->move || t->status.state == MD_TASK_RUNNING ||
		                       (t->status.err && strstr(t->status.err, " volume ") &&
		                        starts_with(t->status.err, MD_VOLUME_WAITS)));
}

static void walk(struct moves *x, uint64_t seed)
{
	struct kept kept = { 0 };
	struct mesh_rng rng;
	mesh_rng_seed(&rng, seed);
	add_database(x, "db");
	add_service(x, "cache", 1, .volumes = { "cache" }, .failover = "manual");
	add_service(x, "mail", 1, .volumes = { "spool" }, .stack = "shop");
	add_service(x, "saver", 1, .volumes = { "spool" }, .stack = "shop");
	add_service(x, "parts", 1, .volumes = { "part-{{.Task.Slot}}" });
	back_up(x, &kept.backup);
	moves_spread(x);
	for (int i = 0; i < WALK_STEPS; i++) {
		const char *services[] = { database(x), "cache", "mail", "saver", "parts" },
			   *service = services[mesh_rng_below(&rng, ARRAY_SIZE(services))];
		int k = (int)mesh_rng_below(&rng, NODES), v = (int)mesh_rng_below(&rng, WALK_VOLUMES);
		const char *did =
			mesh_rng_below(&rng, 2) ? fault(x, &rng, k, service, &kept) : command(x, &rng, k, v, service);
		for (int spare = 1; !did && spare < NODES; spare++)
			if (give_back(x, spare) && x->traces)
				fprintf(stderr, "a pool gives n%d back\n", spare);
		if (x->traces && did)
			fprintf(stderr, "%lld ms: %s (n%d, %s, %s)\n", (long long)(x->w.now / NS_PER_MS), did, k,
			        volume_names[v], service);
		x->w.now += 10 * NS_PER_MS;
		for (uint64_t ticks = mesh_rng_below(&rng, 20); ticks; ticks--)
			tick(x);
	}
	check_rest(x);
	buf_fini(&kept.backup);
	for (int k = 0; k < NODES; k++)
		image_fini(&kept.images[k]);
}

static uint64_t seed_now;

static void random_walks(void **state)
{
	const char *count = getenv("MESH_SIM_SEEDS"), *one = getenv("MESH_SIM_SEED");
	uint64_t first = one ? strtoull(one, NULL, 10) : 1, n = one ? 1 : count ? strtoull(count, NULL, 10) : 40;
	size_t starts = 0, failovers = 0, freezes = 0, refusals = 0;
	(void)state;
	for (seed_now = first; seed_now < first + n; seed_now++) {
		struct moves x;
		moves_open(&x, seed_now);
		x.traces = one;
		store_watch(x.w.s, trace, &x);
		walk(&x, seed_now);
		starts += x.starts;
		failovers += x.failovers;
		freezes += x.freezes;
		refusals += x.refusals;
		moves_close(&x);
	}
	seed_now = 0;
	assert_true(n < 10 || given_back > n / 4);
	fprintf(stderr, "%zu starts, %zu failovers, %zu freezes, %zu tasks that a node refused\n", starts, failovers,
	        freezes, refusals);
	assert_true(n < 10 || (starts > 10 * n && failovers && freezes));
	assert_true(n < 40 || refusals);
}

static void walks_that_found_faults(void **state)
{
	static const uint64_t seeds[] = { 11, 37, 64, 109, 412, 430, 592, 782, 1232 };
	(void)state;
	for (size_t i = 0; i < ARRAY_SIZE(seeds); i++) {
		struct moves x;
		moves_open(&x, seed_now = seeds[i]);
		walk(&x, seed_now);
		moves_close(&x);
	}
	seed_now = 0;
}

static int name_the_seed(void **state)
{
	(void)state;
	if (seed_now)
		fprintf(stderr, "again: MESH_SIM_SEED=%llu\n", (unsigned long long)seed_now);
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_task_waits_for_a_missing_disk),
		cmocka_unit_test(an_earlier_state_of_the_disk_is_not_used),
		cmocka_unit_test(files_that_no_report_has_seen_count),
		cmocka_unit_test(the_disks_correct_a_restored_swarm),
		cmocka_unit_test(a_restored_swarm_does_not_wait_for_its_lost_managers),
		cmocka_unit_test(a_restored_swarm_waits_for_a_volume_that_nobody_reports),
		cmocka_unit_test(only_a_command_ends_a_binding),
		cmocka_unit_test(services_that_share_volumes_meet_in_any_order),
		cmocka_unit_test(a_renamed_service_waits_for_its_former_task),
		cmocka_unit_test(a_drain_does_what_its_plan_says),
		cmocka_unit_test(a_standby_takes_over_and_the_lost_copy_is_kept),
		cmocka_unit_test(only_a_copy_that_another_has_gone_on_from_is_deleted_unasked),
		cmocka_unit_test(a_failover_by_hand_is_led_to_its_second_volume),
		cmocka_unit_test(no_prune_takes_the_standby_of_a_node_that_was_removed),
		cmocka_unit_test(a_frozen_task_goes_on_if_nothing_has_taken_its_place),
		cmocka_unit_test(only_a_machine_that_is_gone_is_replaced),
		cmocka_unit_test(nothing_fails_over_without_a_fence),
		cmocka_unit_test(a_stale_standby_does_not_take_over),
		cmocka_unit_test(the_lost_copy_goes_on_if_no_task_has_run_on_the_standby),
		cmocka_unit_test(each_service_takes_over_by_itself),
		cmocka_unit_test(a_task_that_no_report_has_seen_keeps_the_standby),
		cmocka_unit_test(passes_go_on_while_a_move_waits),
		cmocka_unit_test(no_write_is_given_up_for_a_reboot_or_without_a_task),
		cmocka_unit_test(a_standby_follows_moves_and_waits_for_the_user),
		cmocka_unit_test(a_disk_that_was_set_back_overwrites_no_standby),
		cmocka_unit_test(an_older_node_keeps_a_standby_without_stamps),
		cmocka_unit_test_teardown(random_walks, name_the_seed),
		cmocka_unit_test_teardown(walks_that_found_faults, name_the_seed),
	};
	if (getenv("MESH_SIM_SEED"))
		cmocka_set_test_filter("random_walks");
	return cmocka_run_group_tests_name("copies", tests, NULL, NULL);
}
