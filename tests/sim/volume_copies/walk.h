/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: random sequences of faults and commands. */
#pragma once

#include "tests/sim/volume_copies/actions.h"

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

static void random_walks(void **)
{
	const char *count = getenv("MESH_SIM_SEEDS"), *one = getenv("MESH_SIM_SEED");
	uint64_t first = one ? strtoull(one, NULL, 10) : 1, n = one ? 1 : count ? strtoull(count, NULL, 10) : 40;
	size_t starts = 0, failovers = 0, freezes = 0, refusals = 0;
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

static void walks_that_found_faults(void **)
{
	static const uint64_t seeds[] = { 11, 37, 64, 109, 412, 430, 592, 782, 1232 };
	for (size_t i = 0; i < ARRAY_SIZE(seeds); i++) {
		struct moves x;
		moves_open(&x, seed_now = seeds[i]);
		walk(&x, seed_now);
		moves_close(&x);
	}
	seed_now = 0;
}

static int name_the_seed(void **)
{
	if (seed_now)
		fprintf(stderr, "again: MESH_SIM_SEED=%llu\n", (unsigned long long)seed_now);
	return 0;
}
