/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Whole managers in virtual time: 3 to 7 of them and some workers run the daemon's own code over a simulated network, disk,
 * agent and data plane. The network splits, also one way, and loses and doubles Raft's messages; daemons are killed and stopped,
 * machines lose power and what was not durable, logs are emptied, shortened and put back from older copies, disks are slow, clocks jump and are wrong by months, machines are cloned or reboot in order, managers come and go. Everything follows from
 * the seed. truth.h and orders.h say what must hold all the time; when the faults end, all must be as ordered.
 *
 *   MESH_SIM_SEED=n  runs one seed, with its trace      MESH_SIM_SEEDS=n  runs that many
 */
#include "control/features/reboots/steps.h"
#include "tests/sim/settle.h"
#include "tests/sim/shutdowns.h"
#include "tests/support/test.h"

#define FORM_MAX (60 * SEC)
#define FAULTS (25 * SEC)
#define CALM_MAX (150 * SEC)
#define SEEDS_DEFAULT 400

static struct {
	uint64_t elections, commands, reads, writes, refused, drained;
} sum;

static uint64_t run(uint64_t seed)
{
	shutdowns_begin();
	cluster_begin(seed);
	settle(FORM_MAX);
	flaky = true;
	if (seed % 3 == 1) /* a clone may take the place of a machine that is off */
		later(NULL, 4 * SEC, on_shutdown, NULL, 0);
	later(NULL, 0, on_order, NULL, 0);
	later(NULL, 5 * SEC, on_fault, NULL, 0);
	if (seed % 3 == 2)
		later(NULL, 2 * SEC, on_clone, NULL, 25);
	if (seed % 3 != 2)
		later(NULL, 3 * SEC, on_loss, NULL, 0);
	run_until(sim.now + 5 * SEC + FAULTS);
	calm = true;
	flaky = false;
	links.loss = links.twice = 0;
	links.slow = 4 * MS;
	tell("the faults end");
	for (int i = 0; i < n_machines; i++) {
		disks[i].slow = 2 * MS;
		if (llabs(machines[i].skew) > FAR / 2)
			clock_right(&machines[i], 0);
	}
	heal(NULL, 0);
	settle(CALM_MAX);
	check_stores();
	check_register();
	sum.elections += truth.rules.elections;
	sum.commands += truth.index;
	sum.reads += orders.reads;
	sum.writes += orders.writes;
	sum.refused += orders.refused;
	sum.drained += truth.drained;
	uint64_t digest = sim.digest;
	cluster_end();
	return digest;
}

static void test_seeds(void **)
{
	const char *one = getenv("MESH_SIM_SEED"), *many = getenv("MESH_SIM_SEEDS");
	uint64_t seeds = many ? strtoull(many, NULL, 10) : SEEDS_DEFAULT;
	if (one) {
		(void)run(strtoull(one, NULL, 10));
		return;
	}
	for (uint64_t seed = 1; seed <= seeds; seed++)
		(void)run(seed);
	print_message("%llu elections, %llu entries, %llu reads, %llu writes, %llu refused, %llu tasks drained\n",
	              (unsigned long long)sum.elections, (unsigned long long)sum.commands,
	              (unsigned long long)sum.reads, (unsigned long long)sum.writes, (unsigned long long)sum.refused,
	              (unsigned long long)sum.drained);
	if (seeds < 30) /* too few for an average */
		return;
	/* The faults must bite, or the rules prove nothing. */
	assert_true(sum.elections > 3 * seeds && sum.writes > 10 * seeds && sum.drained > seeds && losses > seeds / 2);
	assert_true(clones >= seeds / 30 && shutdowns >= seeds / 2);
}

/* ---- a leader that restarts ---- */

#define RESTART_SEEDS 60
#define MISSED_MAX (100 * MS)

/* Everybody is there, as "node ls" has it. */
static bool whole(void)
{
	STORE_EACH(truth.s, STORE_NODE, struct md_node, n)
		if (n->status.state != MD_NODE_READY || (n->manager && n->manager->reachability != MD_REACH_REACHABLE))
			return false;
	return leader() != NULL;
}

/* What the daemon does when it is told to stop (shutdown_uv.c). */
static void stop_politely(void *arg, uint64_t until)
{
	struct machine *mc = arg;
	struct manager *mgr = mc->d->m.manager;
	if (manager_leads(mgr))
		until = (uint64_t)(sim.now + 500 * MS);
	if (manager_hands_over(mgr) && (uint64_t)sim.now < until) {
		later(&mc->d->p, MS, stop_politely, mc, until);
		return;
	}
	tell("%s has stopped", mc->name);
	machine_off(mc, false);
	later(NULL, (int64_t)below(SEC), power_on, mc, 0);
}

/* The longest that one writer at another manager waits while the leader restarts. */
static int64_t missed(void)
{
	struct machine *old = leader(), *at = old;
	while (at == old || !at->d || !at->d->m.manager)
		at = &machines[below((uint64_t)n_machines)];
	/* A manager whose link has just healed is with the leader before the leader restarts. */
	for (struct order *first = ask(at, READ); first && !first->over;)
		run_until(sim.now + MS / 2);
	int64_t end = sim.now + SEC, restart = sim.now + (int64_t)below(200 * MS), began = sim.now, longest = 0;
	const struct daemon *stops = old->d;
	struct order *o = ask(at, TOUCH);
	while (o) {
		run_until(sim.now + MS / 2);
		if (restart && sim.now >= restart) {
			tell("%s restarts", old->name);
			sim.running = &old->d->p;
			(void)manager_hand_over(old->d->m.manager);
			later(&old->d->p, 0, stop_politely, old, 0);
			restart = 0;
		}
		if (!o->over)
			continue;
		longest = sim.now - began > longest ? sim.now - began : longest;
		began = sim.now;
		o = sim.now < end || old->d == stops ? ask(at, TOUCH) : NULL;
	}
	return longest;
}

static struct {
	uint64_t all, slow;
	int64_t longest;
} restarts;

/* Right after a link was cut and healed, and right after the last leader has come back. */
static void restart_leaders(uint64_t seed)
{
	cluster_begin(seed);
	settle(FORM_MAX);
	for (int i = 0; i < 4; i++) {
		if (i % 2 == 0) {
			struct machine *mc = chance(50) ? leader() : &machines[below((uint64_t)n_machines)];
			tell("%s is cut off", mc->name);
			for (int k = 0; k < n_machines; k++)
				links.cut[k][mc->host] = links.cut[mc->host][k] = k != mc->host;
			links_changed();
			run_until(sim.now + (int64_t)below(5 * SEC));
			heal(NULL, 0);
		}
		do
			run_until(sim.now + 50 * MS);
		while (!whole());
		int64_t ns = missed();
		restarts.all++;
		restarts.slow += ns > MISSED_MAX;
		restarts.longest = ns > restarts.longest ? ns : restarts.longest;
		if (ns > MISSED_MAX)
			print_message("seed %llu: %lld ms\n", (unsigned long long)seed, (long long)(ns / MS));
	}
	cluster_end();
}

static void test_a_leader_that_restarts_is_hardly_missed(void **)
{
	const char *one = getenv("MESH_SIM_SEED"), *many = getenv("MESH_SIM_SEEDS");
	uint64_t seeds = many ? strtoull(many, NULL, 10) : RESTART_SEEDS;
	if (one) {
		restart_leaders(strtoull(one, NULL, 10));
		return;
	}
	for (uint64_t seed = 1; seed <= seeds; seed++)
		restart_leaders(seed);
	/* One may come while two others have not found each other again. */
	assert_true(restarts.slow * 500 <= restarts.all + 500 && restarts.longest < SEC);
}

/* All reach the leader, but each other only after it was told to stop. */
static void test_a_leader_waits_until_the_others_reach_each_other(void **)
{
	for (uint64_t seed = 1; seed <= 10; seed++) {
		cluster_begin(seed);
		settle(FORM_MAX);
		int hub = leader()->host;
		for (int a = 0; a < n_machines; a++)
			for (int b = 0; b < n_machines; b++)
				links.cut[a][b] = a != b && a != hub && b != hub;
		links_changed();
		later(NULL, 400 * MS, heal, NULL, 0);
		int64_t ns = missed();
		CHECK(ns <= MISSED_MAX, "a write took %lld ms", (long long)(ns / MS));
		CHECK(leader() && leader()->host != hub, "no other manager leads");
		cluster_end();
	}
}

static void test_a_leader_whose_disk_hangs_steps_down(void **)
{
	for (uint64_t seed = 1; seed <= 10; seed++) {
		cluster_begin(seed);
		settle(FORM_MAX);
		struct machine *old = leader();
		disks[old->host].slow = 3600 * SEC;
		(void)ask(old, TOUCH);
		run_until(sim.now + 3 * SEC);
		CHECK(leader() && leader() != old, "no other manager leads");
		const struct order *read = ask(leader(), READ);
		run_until(sim.now + MISSED_MAX);
		CHECK(read->over, "a read has no answer");
		cluster_end();
	}
}

/* ---- reboots ---- */

#define REBOOT_SEEDS 40
#define REBOOTS_MAX (1200 * SEC)

/* How many tasks each service has on each machine. */
struct spread {
	unsigned tasks[5][ARRAY_SIZE(machines)];
};

static struct spread spread_now(void)
{
	struct spread s = { 0 };
	size_t i = 0;
	STORE_EACH(truth.s, STORE_SERVICE, struct md_service, v) {
		STORE_EACH(truth.s, STORE_TASK, struct md_task, t)
			for (int k = 0; k < n_machines; k++)
				s.tasks[i][k] += md_task_wanted(t) && streq(t->service.s, v->meta.id) &&
				                 ID_EQ(t->node, machines[k].id.peer.node);
		i++;
	}
	return s;
}

static struct spread begin_with_services(uint64_t seed)
{
	shutdowns_begin();
	cluster_begin_with(seed, seed % 2 ? 3 : 1, seed % 2 ? 0 : 2);
	settle(FORM_MAX);
	for (int i = 0; i < 3; i++)
		for (const struct order *o = ask(leader(), SERVICE); !o->over;)
			run_until(sim.now + MS);
	settle(FORM_MAX);
	return spread_now();
}

static void on_requested(void *, int code, const char *, const struct mesh_err *err)
{
	CHECK(!code, "the request for reboots: %s", mesh_err_text(err, code));
}

static size_t rebooted(void)
{
	size_t done = 0;
	STORE_EACH(truth.s, STORE_NODE, struct md_node, n)
		done += n->reboot && n->reboot->state == MD_REBOOT_DONE;
	return done;
}

/* truth.h checks meanwhile that no task stops while it gets traffic. */
static void reboot_in_turn(uint64_t seed)
{
	const struct spread before = begin_with_services(seed);
	sim.running = &leader()->d->p;
	struct manager *mgr = leader()->d->m.manager;
	struct store_tx *tx = store_tx_new(manager_store(mgr), clock_wall_ns());
	STORE_EACH(manager_store(mgr), STORE_NODE, struct md_node, n)
		CHECK(!reboot_request(tx, n, false, NULL), "%s is refused", md_node_name(n));
	manager_commit(mgr, tx, on_requested, NULL);

	for (int64_t end = sim.now + REBOOTS_MAX; rebooted() < (size_t)n_machines;) {
		int away = 0;
		run_until(sim.now + 100 * MS);
		for (int i = 0; i < n_machines; i++)
			away += !machines[i].d || machines[i].d->m.machine_leaves;
		CHECK(away <= 1, "%d machines are away", away);
		CHECK(sim.now < end, "the reboots do not end");
	}
	const struct spread after = spread_now();
	for (int i = 0; i < n_machines; i++)
		CHECK(going[i].boots == 1, "%s has booted %u times", machines[i].name, going[i].boots);
	CHECK(!memcmp(&before, &after, sizeof(before)), "tasks have not returned to their nodes");
	cluster_end();
}

/* They go within a second, and come back within half a minute, in any order. */
static void reboot_at_once(uint64_t seed)
{
	const struct spread before = begin_with_services(seed);
	for (int i = 0; i < n_machines; i++)
		later(NULL, (int64_t)below(SEC), shut_down, &machines[i], 20 * SEC + below(30 * SEC));
	run_until(sim.now + 150 * SEC);
	settle(CALM_MAX);
	const struct spread after = spread_now();
	for (size_t v = 0; v < ARRAY_SIZE(after.tasks); v++)
		for (int i = 0; i < n_machines; i++)
			CHECK(after.tasks[v][i] <= before.tasks[v][i] + 1, "%s has %u tasks of service %zu, and had %u",
			      machines[i].name, after.tasks[v][i], v, before.tasks[v][i]);
	cluster_end();
}

static void test_machines_reboot(void **)
{
	const char *one = getenv("MESH_SIM_SEED"), *many = getenv("MESH_SIM_SEEDS");
	uint64_t first = one ? strtoull(one, NULL, 10) : 1, last = one    ? first
	                                                           : many ? (strtoull(many, NULL, 10) + 2) / 3
	                                                                  : REBOOT_SEEDS;
	for (uint64_t seed = first; seed <= last; seed++) {
		reboot_in_turn(seed);
		reboot_at_once(seed);
	}
}

/* ---- lost logs ---- */

static struct machine *follower(const struct machine *but)
{
	for (int i = 0;; i++)
		if (machines[i].d && machines[i].d->m.manager && &machines[i] != leader() && &machines[i] != but)
			return &machines[i];
}

static void write_through(struct machine *mc)
{
	size_t before = orders.writes;
	for (const struct order *o = ask(mc, WRITE); !o->over;)
		run_until(sim.now + MS);
	CHECK(orders.writes > before, "a write has failed");
}

/* Of three managers one has missed a write, one loses it, and the third comes back last. */
static void test_a_lost_log_elects_nobody(void **)
{
	for (uint64_t i = 0; i < 4 * LOSS_MAX; i++) {
		cluster_begin(30 * i + 2);
		settle(FORM_MAX);
		struct machine *has = leader(), *behind = follower(NULL), *loses = follower(behind);
		machine_off(behind, false);
		disk_copy(&copies[loses->host], &disks[loses->host]);
		write_through(has);
		machine_off(has, false);
		lose_log(loses, (enum loss)(i % LOSS_MAX));
		machine_on(behind);
		for (int starts = 0; starts < 2; starts++) {
			if (loses->d)
				machine_off(loses, true);
			machine_on(loses);
			run_until(sim.now + 5 * SEC);
			CHECK(!leader(), "%s leads without a majority", leader()->name);
		}
		machine_on(has);
		settle(CALM_MAX);
		machine_off(has, false);
		run_until(sim.now + 3 * SEC);
		write_through(loses);
		check_register();
		cluster_end();
	}
}

/* The mark goes back with the log, so only the leader knows what the manager has acknowledged. */
static void test_a_manager_that_was_set_back_catches_up(void **)
{
	for (uint64_t seed = 1; seed <= 10; seed++) {
		cluster_begin(seed);
		settle(FORM_MAX);
		struct machine *mc = follower(NULL);
		struct raft_mark old = marks[mc->host].cached;
		disk_copy(&copies[mc->host], &disks[mc->host]);
		write_through(mc);
		run_until(sim.now + SEC);
		lose_log(mc, OLDER_COPY);
		marks[mc->host].cached = old;
		machine_on(mc);
		settle(CALM_MAX);
		CHECK(mc->st.member != old.member, "%s is the same member as before", mc->name);
		check_stores();
		cluster_end();
	}
}

/* ---- clones ---- */

/* The clone never counts for Raft, so the original is the same member afterwards and there is no election. */
static void test_a_clone_of_a_manager_disturbs_nobody(void **)
{
	for (uint64_t seed = 1; seed <= 12; seed++) {
		cluster_begin(seed);
		settle(FORM_MAX);
		run_until(sim.now + 2 * SEC);
		struct machine *leads = leader(), *of = seed % 2 ? follower(NULL) : leads;
		uint64_t member = of->st.member, term = raft_term(leads->d->core);
		(void)clone_start(of);
		for (int64_t end = sim.now + 500 * MS; sim.now < end;) {
			write_through(of);
			const struct md_node *n = store_get(truth.s, STORE_NODE, of->id.peer.node.s);
			CHECK(streq(n->manager->addr, of->st.announced), "%s is listed at its clone's address",
			      of->name);
		}
		settle(FORM_MAX);
		CHECK(of->st.member == member && raft_term(leads->d->core) == term, "the clone has disturbed Raft");
		check_stores();
		check_register();
		cluster_end();
	}
}

/* ---- the swarm's spec ---- */

static void on_set(void *, int code, const char *, const struct mesh_err *err)
{
	CHECK(!code, "%s", mesh_err_text(err, code));
}

static void set_ticks(int64_t election, int64_t heartbeat)
{
	struct daemon *d = leader()->d;
	sim.running = &d->p;
	struct store_tx *tx = store_tx_new(manager_store(d->m.manager), clock_wall_ns());
	struct md_cluster *c = store_tx_edit(tx, STORE_CLUSTER, d->m.st.cluster.s);
	c->spec.raft.election_tick = election;
	c->spec.raft.heartbeat_tick = heartbeat;
	manager_commit(d->m.manager, tx, on_set, NULL);
	run_until(sim.now + SEC);
}

/* For how long the others wait for a leader that stands still. It has kept its place until then. */
static int64_t patience(void)
{
	struct machine *old = leader();
	uint64_t term = raft_term(old->d->core);
	run_until(sim.now + 20 * SEC);
	CHECK(whole() && raft_term(old->d->core) == term, "the managers are not at rest");
	int64_t began = sim.now;
	process_stop(&old->d->p, 20 * SEC);
	while (raft_term(follower(old)->d->core) == term && sim.now < began + 20 * SEC)
		run_until(sim.now + 10 * MS);
	int64_t waited = sim.now - began;
	run_until(began + 21 * SEC);
	settle(CALM_MAX);
	return waited;
}

static void test_ticks_have_their_effect(void **)
{
	for (uint64_t seed = 1; seed <= 4; seed++) {
		cluster_begin(seed);
		settle(FORM_MAX);
		set_ticks(200, 60); /* 10 s and 3 s */
		assert_in_range(patience(), 7 * SEC, 16 * SEC);
		for (int i = 0; i < n_machines; i++)
			machine_off(&machines[i], false);
		for (int i = 0; i < n_machines; i++)
			machine_on(&machines[i]);
		settle(CALM_MAX);
		assert_in_range(patience(), 7 * SEC, 16 * SEC);
		set_ticks(1, 100); /* as an earlier release has stored them */
		assert_in_range(patience(), 400 * MS, 2 * SEC);
		cluster_end();
	}
}

static void note_behind(void *arg, const char *, bool connected, uint64_t sent, uint64_t acked)
{
	*(bool *)arg |= connected && sent > acked;
}

static bool a_node_is_behind(void)
{
	bool behind = false;
	manager_each_session(leader()->d->m.manager, note_behind, &behind);
	return behind;
}

/* A write is answered before the leader has decided what follows from it. */
static void test_nodes_are_behind_until_a_write_has_had_its_effect(void **)
{
	for (uint64_t seed = 1; seed <= 4; seed++) {
		cluster_begin(seed);
		settle(FORM_MAX);
		int64_t end = sim.now + 10 * SEC;
		for (const struct order *o = ask(leader(), SERVICE); (!o->over || a_node_is_behind()) && sim.now < end;)
			run_until(sim.now + MS / 10);
		assert_true(sim.now < end);
		const struct store *s = manager_store(leader()->d->m.manager);
		assert_true(store_count(s, STORE_SERVICE) > 0);
		STORE_EACH(s, STORE_SERVICE, struct md_service, v)
			assert_int_equal(store_tasks_of_service(s, v->meta.id).n, md_service_replicas(&v->spec));
		cluster_end();
	}
}

/* ---- earlier versions ---- */

static struct {
	unsigned open, answered;
} early_reads;

static void on_early_read(void *arg, int code, const char *, const struct mesh_err *)
{
	const struct daemon *d = arg;
	early_reads.open--;
	if (code)
		return;
	early_reads.answered++;
	CHECK(store_level(manager_store(d->m.manager)) >= STORE_LEVEL_OLDEST, "a read has seen the unconverted store");
}

/* Returns whether a manager is converting its store. */
static bool read_everywhere(void)
{
	bool migrates = false;
	for (int i = 0; i < n_machines; i++) {
		struct daemon *d = machines[i].d;
		if (!d || !d->m.manager)
			continue;
		struct manager *mgr = d->m.manager;
		CHECK(!manager_leads(mgr) || store_level(manager_store(mgr)) >= STORE_LEVEL_OLDEST,
		      "a leader decides on the unconverted store");
		migrates |= manager_migrates(mgr);
		sim.running = &d->p;
		if (manager_leader(mgr))
			early_reads.open += manager_sync(mgr, on_early_read, d);
	}
	sim.running = NULL;
	return migrates;
}

/* A manager that is off keeps the leader from raising the level in the ordinary way. */
static void test_a_new_leader_converts_the_store_first(void **)
{
	for (uint64_t seed = 2; seed <= 4; seed++) {
		cluster_begin(seed);
		settle(FORM_MAX);
		struct machine *off = follower(leader());
		machine_off(off, false);
		run_until(sim.now + SEC);

		struct machine *old = leader();
		sim.running = &old->d->p;
		struct store_tx *tx = store_tx_new(manager_store(old->d->m.manager), clock_wall_ns());
		((struct md_cluster *)store_tx_edit(tx, STORE_CLUSTER, old->st.cluster.s))->level =
			STORE_LEVEL_OLDEST - 2;
		manager_commit(old->d->m.manager, tx, on_set, NULL);
		run_until(sim.now + SEC);
		assert_int_equal(store_level(truth.s), STORE_LEVEL_OLDEST - 2);

		machine_off(old, false);
		run_until(sim.now + 10 * MS);
		machine_on(old);
		bool migrated = false;
		early_reads.answered = 0;
		for (int64_t end = sim.now + 10 * SEC; !early_reads.answered && sim.now < end;
		     run_until(sim.now + MS / 2))
			migrated |= read_everywhere();
		run_until(sim.now + SEC);
		assert_true(migrated && early_reads.answered && !early_reads.open);

		machine_on(off);
		settle(CALM_MAX);
		check_stores();
		cluster_end();
	}
}

static void restart_with_level(struct machine *mc, unsigned level)
{
	machine_off(mc, false);
	run_until(sim.now + 100 * MS);
	mc->level = level;
	machine_on(mc);
}

/* The node is sent back to the leader each time, so its reason never changes. */
static void test_a_node_that_is_too_old_is_refused_and_not_given_up(void **)
{
	for (uint64_t seed = 2; seed <= 4; seed++) {
		cluster_begin(seed);
		settle(FORM_MAX);
		struct machine *mc = follower(leader());
		restart_with_level(mc, STORE_LEVEL_OLDEST - 1);
		run_until(sim.now + 5 * SEC);
		for (int64_t end = sim.now + 40 * SEC; sim.now < end; run_until(sim.now + 100 * MS)) {
			const struct md_node *n = store_get(truth.s, STORE_NODE, mc->id.peer.node.s);
			assert_int_equal(n->status.state, MD_NODE_DISCONNECTED);
			assert_non_null(strstr(n->status.message, "upgrade that node to 0.5.0 first"));
			assert_non_null(strstr(mc->d->m.error, "upgrade that node to 0.5.0 first"));
			assert_true(streq(session_addr(mc->d->m.session), leader()->st.announced));
		}

		restart_with_level(mc, 0);
		settle(CALM_MAX);
		check_stores();
		cluster_end();
	}
}

static void test_same_seed_same_trace(void **)
{
	uint64_t first = run(4), second = run(4);
	assert_true(first == second);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_seeds),
		cmocka_unit_test(test_a_leader_that_restarts_is_hardly_missed),
		cmocka_unit_test(test_a_leader_waits_until_the_others_reach_each_other),
		cmocka_unit_test(test_a_leader_whose_disk_hangs_steps_down),
		cmocka_unit_test(test_machines_reboot),
		cmocka_unit_test(test_a_lost_log_elects_nobody),
		cmocka_unit_test(test_a_manager_that_was_set_back_catches_up),
		cmocka_unit_test(test_a_clone_of_a_manager_disturbs_nobody),
		cmocka_unit_test(test_ticks_have_their_effect),
		cmocka_unit_test(test_nodes_are_behind_until_a_write_has_had_its_effect),
		cmocka_unit_test(test_a_new_leader_converts_the_store_first),
		cmocka_unit_test(test_a_node_that_is_too_old_is_refused_and_not_given_up),
		cmocka_unit_test(test_same_seed_same_trace),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
