/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Services with all features at once, on the simulated daemons of test_managers.c and under their faults: volumes and their
 * moves, sleep, autoscaling, jobs, pods, splits, both update orders, images that fail, the same file deployed again.
 * Further seeds add stateful services, and the mixed ones also readiness, a group of members, folders, standbys and reboots.
 * properties.h, members.h, readiness.h, stops.h and failovers.h say what must hold after every step.
 * When the faults end, every service must come to rest as its file says.
 *
 *   MESH_SIM_SEED=n  runs one seed, with its trace      MESH_SIM_SEEDS=n  runs that many
 */
#include "tests/sim/clients.h"
#include "tests/sim/cluster_faults.h"
#include "tests/sim/copies.h"
#include "tests/sim/readiness.h"
#include "tests/sim/seeds.h"
#include "tests/sim/settle.h"
#include "tests/sim/stops.h"
#include "tests/sim/users.h"
#include "tests/support/test.h"

#define FORM_MAX (60 * SEC)
#define FAULTS (80 * SEC)
#define CALM_MAX (300 * SEC)
#define AT_REST (15 * SEC)      /* longer than a task needs to be ready, plus the times for sleep and scaling in */
#define CLOCKS_AHEAD (50 * SEC) /* so that two times of the jobs come during the faults */
#define SEEDS_DEFAULT 100
#define MIXED_DEFAULT 40     /* So many mixed seeds follow them. */
#define MEMBER_SEEDS 1000000 /* The seeds from this one on have stateful services. */
#define MIXED_SEEDS 2000000  /* The seeds from this one on are mixed. */

/* ---- faults ---- */

static bool right_clocks;

/* A clock that is put right after a fault has no skew, so only the mixed seeds have clocks that never jump. */
static void set_clocks(void)
{
	for (int i = 0; i < n_machines; i++)
		machines[i].skew = mixed ? 0 : CLOCKS_AHEAD;
}

static void all_lose_power(void)
{
	tell("all machines lose their power");
	for (int i = 0; i < n_machines; i++) {
		if (machines[i].d)
			machine_off(&machines[i], true);
		later(NULL, SEC + (int64_t)below(chance(75) ? 5 * SEC : 25 * SEC), power_on, &machines[i], 0);
	}
}

/* Long enough that the node is lost. One that is only cut off keeps its tasks running. */
static void long_absence(struct machine *mc, int64_t least_ns)
{
	int64_t ns = least_ns + (int64_t)below(25 * SEC);
	bool off = mc->d && chance(40);
	tell("%s %s for %lld s", mc->name, off ? "has no power" : "is cut off", (long long)(ns / SEC));
	if (off) {
		machine_off(mc, true);
		later(NULL, ns, power_on, mc, 0);
		return;
	}
	for (int k = 0; k < n_machines; k++)
		links.cut[k][mc->host] = links.cut[mc->host][k] = k != mc->host;
	links_changed();
	later(NULL, ns, heal, NULL, 0);
}

/* It is often one on which a job runs, since chance alone seldom finds one. */
static struct machine *victim(void)
{
	EACH_PROGRAM(p)
	if (p->alive && is_job(p->file) && chance(50))
		return p->box->mc;
	return &machines[below((uint64_t)n_machines)];
}

static void on_any_fault(void *, uint64_t pause)
{
	if (calm)
		return;
	later(NULL, (int64_t)below(pause), on_any_fault, NULL, pause);
	if (chance(3))
		all_lose_power();
	else if (chance(20))
		long_absence(victim(), 12 * SEC);
	else
		fault();
	if (right_clocks)
		set_clocks();
}

/* Chance alone seldom takes a machine with a standby's source away for long enough. The only manager stays. */
static void lose_source(void *arg, uint64_t n)
{
	if (calm)
		return;

	EACH_PROGRAM(p)
	if (p->alive && p->file->standby && (p->box->mc->host || managers_wanted > 1)) {
		long_absence(p->box->mc, 20 * SEC);
		return;
	}
	later(NULL, SEC, lose_source, arg, n);
}

static void fill_standby_disks(void *, uint64_t)
{
	tell("the disks of standbys are full");
	standby_disks_full = true;
}

static void end_faults(void)
{
	tell("the faults end");
	calm = true;
	real.changed_at = sim.now; /* the clients may have changed a moment ago */
	flaky = standby_disks_full = false;
	links.loss = links.twice = 0;
	links.slow = 4 * MS;
	for (int i = 0; i < n_machines; i++) {
		disks[i].slow = 2 * MS;
		if (llabs(machines[i].skew) > FAR / 2)
			clock_right(&machines[i], 0);
		power_on(&machines[i], 0);
	}
	heal(NULL, 0);
}

/* ---- rest ---- */

static bool has_clients_now(const struct file *f)
{
	for (size_t i = 0; i < n_files; i++)
		if (files[i].clients && (&files[i] == f || files[i].split == f))
			return true;
	return false;
}

static const char *unrest_of_job(const struct file *f, const struct md_service *v)
{
	struct store_list l = store_tasks_of_service(truth.s, v->meta.id);
	for (size_t i = 0; i < l.n && !f->overlap; i++)
		if (!md_task_ended(l.v[i]))
			return "has a task that does not end";
	return NULL;
}

static const char *unrest_of(const struct file *f)
{
	const struct md_service *v = service_of(truth.s, f);
	if (!is_deployed(v, f))
		return "is not deployed";
	if (is_job(f))
		return unrest_of_job(f, v);
	uint64_t serve = 0, alive = 0, want = f->kind == GLOBAL ? (uint64_t)n_machines : md_service_wanted(v);
	EACH_PROGRAM(p)
	{
		alive += p->file == f && p->alive;
		serve += p->file == f && serves(p) && p->release == f->release;
	}
	int state = update_state(v);
	if (serve != want || alive != want)
		return "has more or fewer tasks than it wants";
	if (f->has_check && !all_get_traffic(f))
		return "has a ready task without traffic";
	bool ended = state == MD_UPDATE_NONE || state == MD_UPDATE_COMPLETED || state == MD_UPDATE_ROLLBACK_COMPLETED;
	if (!ended && (want || !f->zeroed)) /* the next wake finishes an update that a user has put to sleep */
		return "has an update that does not end";
	if (sleeps(f) && !want && has_clients_now(f))
		return "sleeps while clients wait";
	/* The leader cannot tell whether the clients of the other service of a split have come through the split. */
	bool shares = f->split && has_clients_now(f->split);
	return sleeps(f) && want && !v->scale->floor && !has_clients_now(f) && !shares ? "is awake without clients"
	                                                                               : NULL;
}

/* A task cannot start empty while every machine has an old copy. The user removes one, as the task's error advises. */
static void remove_old_copy(struct volume *v)
{
	if (!v->forgotten || v->newest)
		return;
	for (int i = 0; i < n_machines; i++)
		if (!v->on[i] || v->stamp[i].role == COPY_CURRENT)
			return;
	tell("the user removes %s on %s", v->name, machines[0].name);
	delete_copy(v, &machines[0]);
}

/* Says what is not at rest, and asks again for what the faults have lost. NULL: all is at rest. */
static const char *unrest(void)
{
	static char text[120];
	for (int i = 0; i < n_machines; i++)
		if (odd_machine(&machines[i]))
			return "a machine is not back";
	request(drain_none, NULL);
	MAP_FOREACH(&real.volumes, e)
		remove_old_copy(e->value);
	for (size_t i = 0; i < n_files; i++) {
		struct file *f = &files[i];
		const struct md_service *v = service_of(truth.s, f);
		int state = v ? update_state(v) : MD_UPDATE_NONE;
		if (!is_deployed(v, f) || state == MD_UPDATE_PAUSED || state == MD_UPDATE_ROLLBACK_PAUSED)
			request(deploy, f);
	}
	for (size_t i = 0; i < n_files; i++) {
		const char *what = unrest_of(&files[i]);
		snprintf(text, sizeof(text), "%s %s", files[i].name, what ? what : "");
		if (what)
			return text;
	}
	STORE_EACH(truth.s, STORE_MOVE, struct md_move, m)
		if (m->state != MD_MOVE_PAUSED && m->state < MD_MOVE_DONE) /* a paused one waits for the user */
			return "a move does not end";
	STORE_EACH(truth.s, STORE_NODE, struct md_node, n) {
		if (!n->reboot || md_reboot_ended(n->reboot))
			continue;
		snprintf(text, sizeof(text), "the reboot of %s does not end: %s", md_node_name(n),
		         n->reboot->message ?: "");
		return text;
	}
	return sim.now - real.changed_at < AT_REST ? "tasks begin and end" : NULL;
}

static void come_to_rest(void)
{
	int64_t end = sim.now + CALM_MAX;
	const char *what;
	do {
		run_until(sim.now + SEC);
		what = unrest();
	} while (what && sim.now < end);
	if (what)
		show_all();
	CHECK(!what, "no rest: %s", what);
}

/* On the machines, too, the same file changes nothing. */
static void deploy_again(void)
{
	int64_t since = sim.now;
	for (size_t i = 0; i < n_files; i++) {
		const struct md_service *svc = service_of(truth.s, &files[i]);
		if (!svc || !job_has_failed(truth.s, svc))
			request(deploy, &files[i]);
	}
	run_until(sim.now + 3 * SEC);
	CHECK(real.changed_at < since, "same file: tasks begin or end");
}

/* ---- seeds ---- */

static bool all_created(void)
{
	for (size_t i = 0; i < n_files; i++)
		if (!service_of(truth.s, &files[i])) {
			request(deploy, &files[i]);
			return false;
		}
	return true;
}

/* A machine has files at the path of a folder before its service is deployed. */
static void put_files(const struct file *f)
{
	struct volume *v = volume_of(f, 1);
	uint64_t host = below((uint64_t)n_machines);
	if (v->found)
		return;

	v->directory[host] = true;
	v->found = v->newest = v->at[host] = ++real.writes;
}

/* The user may ask just when a member is down, which chance alone seldom meets. */
static void ask_for_reboots(void *arg, uint64_t at_bad_time)
{
	if (calm)
		return;
	if (at_bad_time && !machine_of_needed_member())
		later(NULL, 100 * MS, ask_for_reboots, arg, at_bad_time);
	else
		request(reboot_nodes, NULL);
}

static void begin_mixed(void)
{
	draw_mixed(right_clocks);
	for (const struct file *f = files; f < files + n_files; f++)
		if (f->in_folder && !f->max && !is_job(f) && chance(50))
			put_files(f);

	store_watch(truth.s, on_stored_stops, NULL);
	later(NULL, 0, on_probes, NULL, 0);
	later(NULL, 0, on_traffic, NULL, 0);
	if (chance(25))
		later(NULL, (int64_t)below(FAULTS), ask_for_reboots, NULL, false);
	else if (chance(40))
		later(NULL, 5 * SEC, ask_for_reboots, NULL, true);
	later(NULL, 20 * SEC + (int64_t)below(30 * SEC), lose_source, NULL, 0);
	if (chance(35))
		later(NULL, 5 * SEC + (int64_t)below(10 * SEC), fill_standby_disks, NULL, 0);
}

static void begin(uint64_t seed)
{
	mixed = seed >= MIXED_SEEDS;
	right_clocks = seed % 4 != 0;
	if (mixed)
		shutdowns_begin();
	cluster_begin_with(seed, seed % 3 ? 3 : 1, seed % 3 ? 1 : 2);
	programs = (struct programs){ .does = program_does,
		                      .is_gone = program_is_gone,
		                      .list = list_volumes,
		                      .move = follow_orders,
		                      .stamp = write_stamps,
		                      .assign = program_assigned,
		                      .node = note_missed,
		                      .power_off = fence_forget };
	store_watch(truth.s, on_stored, NULL);
	settle(FORM_MAX);
	CHECK(store_level(truth.s) == store_level_known, "the cluster has level %u", store_level(truth.s));
	set_clocks();
	draw_files();
	if (mixed)
		begin_mixed();
	else if (seed >= MEMBER_SEEDS)
		draw_members(100);
	while (!all_created())
		run_until(sim.now + 200 * MS);
}

static uint64_t run(uint64_t seed)
{
	begin(seed);
	flaky = true;
	later(NULL, 0, on_second, NULL, 0);
	later(NULL, 3 * SEC, on_user, NULL, 0);
	/* A failover or a reboot needs half a minute without another fault. */
	bool few_faults = seed % 5 == 0 || (mixed && seed % 2);
	later(NULL, 3 * SEC, on_any_fault, NULL, (uint64_t)(few_faults ? 40 : 8) * SEC);
	run_until(sim.now + FAULTS);
	end_faults();
	for (size_t i = 0; i < n_files; i++) {
		check_tried(&files[i], service_of(truth.s, &files[i]));
		if (files[i].image != GOOD)
			new_release(&files[i], GOOD);
	}
	come_to_rest();
	deploy_again();
	for (size_t i = 0; i < n_files; i++) {
		const struct file *f = &files[i];
		if (is_job(f) && !f->overlap)
			check_job_ended(f, service_of(truth.s, f));
		if (f->overlap && right_clocks)
			check_times(f, service_of(truth.s, f));
	}
	uint64_t digest = sim.digest;
	programs = (struct programs){ 0 };
	store_unwatch(truth.s, on_stored, NULL);
	if (mixed)
		store_unwatch(truth.s, on_stored_stops, NULL);
	more_hooks = NULL;
	fences_end();
	stamps_end();
	cluster_end();
	programs_end();
	copies_end();
	return digest;
}

static void test_seeds(void **)
{
	uint64_t seeds = last_seed(SEEDS_DEFAULT);
	EACH_SEED(seed, SEEDS_DEFAULT)
	(void)run(seed);
	if (getenv("MESH_SIM_SEED"))
		return;

#define REACHED_SHOW(name) print_message("%8llu " #name "\n", (unsigned long long)reached.name);
	REACHED(REACHED_SHOW)
#define REACHED_CHECK(name) assert_true(reached.name >= seeds / 100);
	REACHED(REACHED_CHECK)
}

static void test_seeds_with_members(void **)
{
	uint64_t seeds = last_seed(SEEDS_DEFAULT) / 3;
	if (getenv("MESH_SIM_SEED"))
		skip();

	for (uint64_t i = 0; i < seeds; i++)
		(void)run(MEMBER_SEEDS + i);
	assert_true(members_reached.restarts >= seeds / 10);
	assert_true(members_reached.moves >= seeds / 10);
	assert_true(members_reached.waits >= seeds / 10);
}

static void test_mixed_seeds(void **)
{
	uint64_t seeds = last_seed(SEEDS_DEFAULT) * MIXED_DEFAULT / SEEDS_DEFAULT;
	if (getenv("MESH_SIM_SEED"))
		skip();

	for (uint64_t i = 0; i < seeds; i++)
		(void)run(MIXED_SEEDS + i);
	REACHED_MIXED(REACHED_SHOW)
#define REACHED_MIXED_CHECK(name) assert_true(reached.name >= seeds / MIXED_DEFAULT);
	REACHED_MIXED(REACHED_MIXED_CHECK)
}

/* Each of these has found a fault that the first hundred miss. */
static void test_seeds_that_found_faults(void **)
{
	static const uint64_t seeds[] = { 106,  342,  796,     1039,    1152,    1682,
		                          2018, 2280, 2000390, 2000426, 2000540, 2001891 };
	static const uint64_t with_members[] = { 134, 1605, 1642 };
	if (getenv("MESH_SIM_SEED"))
		skip();
	for (size_t i = 0; i < ARRAY_SIZE(seeds); i++)
		(void)run(seeds[i]);
	for (size_t i = 0; i < ARRAY_SIZE(with_members); i++)
		(void)run(MEMBER_SEEDS + with_members[i]);
}

static void test_same_seed_same_trace(void **)
{
	if (getenv("MESH_SIM_SEED"))
		skip();
	uint64_t first = run(4), second = run(4);
	assert_true(first == second);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_seeds),
		cmocka_unit_test(test_seeds_with_members),
		cmocka_unit_test(test_mixed_seeds),
		cmocka_unit_test(test_seeds_that_found_faults),
		cmocka_unit_test(test_same_seed_same_trace),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
