/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Pools of machines over a simulated provider: single stories, then random schedules of load and faults. */
#include "control/features/autoscale/autoscaler.h"
#include "control/model/labels/pod.h"
#include "tests/sim/provider.h"

#define STORY(name) static void name(void **)
#define SERVER(i) (&cloud.servers.data[i])
#define IN_POOL "node.labels.mesh.machine.pool==p"

static bool says(const char *words)
{
	LIST_EACH(&pool_named("p")->machines, const struct md_machine, m)
		if (strstr(m->reason ?: "", words))
			return true;
	return false;
}

/* A pool, and a manager whose room is taken until the test scales "filler" down. */
static void begin_full(uint32_t min, uint32_t max)
{
	add_service("filler", 1, (struct shape){ 8, "node.hostname==n0" });
	add_pool("p", min, max);
	RUN_UNTIL(20, in_state("p", MD_MACHINE_READY) == min);
}

/* One machine with one task of "web", for which the manager has room again. */
static void begin_unneeded(struct shape web)
{
	begin_full(0, 3);
	add_service("web", 1, web);
	RUN_UNTIL(20, running("web") == 1);
	set_scale(&cloud.w, "filler", 0);
}

static void web_serves(void)
{
	MUST(running("web") >= 1);
}

/* ---- growing ---- */

STORY(grows_by_what_the_tasks_need)
{
	begin_full(0, 10);
	add_service("web", 5, (struct shape){ 3 });
	add_service("small", 3, (struct shape){ 2 });
	RUN_UNTIL(3, in_state("p", MD_MACHINE_CREATING) == 3);
	RUN_UNTIL(30, running("web") == 5 && running("small") == 3);
	run(200);
	size_t commits = cloud.w.commits;
	run(200);
	MUST(paid("p") == 3 && cloud.w.commits == commits);
}

STORY(does_not_grow_for_what_its_machines_lack)
{
	begin_full(0, 10);
	add_service("huge", 1, (struct shape){ 9 });
	add_service("ssd", 1, (struct shape){ 1, "node.labels.disk==ssd" });
	add_service("arm", 1, (struct shape){ 1, "node.platform.arch==aarch64" });
	add_service("admin", 1, (struct shape){ 1, "node.role==manager" });
	add_service("agent", 0, (struct shape){ 2, .global = true });
	add_service("beside-agent", 1, (struct shape){ 7 });
	run(100);
	MUST(!cloud.creates);
}

STORY(global_services_get_their_room_first)
{
	static const char *const names[] = { "a", "b", "c", "d", "e", "f", "g", "h" };
	begin_full(0, 1);
	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		add_service(names[i], 8, (struct shape){ 1, .global = i % 2 });
	run(30);
	for (size_t i = 1; i < ARRAY_SIZE(names); i += 2)
		MUST(running(names[i]) == 1);
	MUST(strstr(pool_named("p")->message, "needs room, but the pool has its maximum"));
}

STORY(learns_that_machines_are_smaller_than_promised)
{
	cloud.memory = 7 * GB;
	begin_full(0, 10);
	add_service("web", 1, (struct shape){ 8 });
	run(500);
	MUST(cloud.creates == 1 && !paid("p"));
}

STORY(an_update_that_takes_turns_costs_no_machine)
{
	add_pool("p", 0, 3);
	add_service("web", 4, (struct shape){ 2, .first = true });
	run(5);
	world_update(&cloud.w, "web", image2);
	RUN_UNTIL(100, world_running(&cloud.w, "web", "bb:2") == 4);
	MUST(!cloud.creates);
}

static void load_for(int seconds, uint64_t connections)
{
	while (seconds--) {
		STORE_EACH(cloud.w.s, STORE_NODE, struct md_node, n) {
			uint32_t tasks = (uint32_t)on_node(&cloud.w, n->description.hostname);
			struct wire_load l = { .tasks = tasks,
				               .open = connections * tasks / running("web"),
				               .rate = 10000,
				               .arrived = 10 };
			mesh_id_set(l.service.s, world_service(&cloud.w, "web")->meta.id);
			(void)autoscaler_report(cloud.w.b, n->meta.id, &(struct wire_loads){ .services = { &l, 1 } },
			                        cloud.w.now);
		}
		run(1);
	}
}

STORY(follows_the_tasks_that_the_autoscaler_withholds)
{
	add_pool("p", 0, 10);
	add_service("web", 1, (struct shape){ 4, .label = "mesh.autoscale", .value = "1-20" });
	run(3);
	load_for(5, 1100);
	MUST(pool_named("p")->machines.n == 2);
	load_for(200, 1100);
	MUST(running("web") == 6 && cloud.creates == 2);
	cloud.check = web_serves;
	load_for(300, 10);
	MUST(running("web") == 1 && !paid("p") && cloud.creates == 2);
}

/* ---- a provider that fails ---- */

STORY(backs_off_and_recovers)
{
	cloud.quota = 1;
	begin_full(0, 10);
	add_service("web", 4, (struct shape){ 8 });
	run(300);
	new_leader();
	run(300);
	MUST(running("web") == 1 && cloud.creates == 4 + 5 && streq(pool_named("p")->error, "quota exceeded"));
	cloud.quota = SIZE_MAX;
	RUN_UNTIL(100, running("web") == 4);
	MUST(!pool_named("p")->error);
}

STORY(the_next_pool_stands_in)
{
	begin_full(0, 10);
	add_pool("q", 0, 10);
	add_service("web", 1, (struct shape){ 8 });
	RUN_UNTIL(20, running("web") == 1);
	cloud.sold_out = "p";
	set_scale(&cloud.w, "web", 2);
	run(40);
	MUST(paid("p") == 1 && paid("q") == 1 && running("web") == 2 && !pool_named("p")->error);
}

STORY(a_machine_that_never_joins_goes_also_at_the_minimum)
{
	cloud.no_joins = true;
	add_pool("p", 1, 1);
	run(1000);
	MUST(cloud.removals >= 2 && cloud.creates <= 6 &&
	     strstr(pool_named("p")->error, "did not join: no login by ssh"));
}

STORY(a_machine_that_falls_silent_in_its_join_stays)
{
	cloud.no_joins = true;
	add_pool("p", 1, 1);
	keep_silent_machines("p");
	RUN_UNTIL(100, in_state("p", MD_MACHINE_JOINING));
	SCH_LOCAL(pool_result, unheard);
	cloud.no_joins = false;
	serve_join(SERVER(0), &unheard);
	set_dead(SERVER(0), true);
	SERVER(0)->has_files = true;
	EDIT_NODE(SERVER(0), n->status.state = MD_NODE_DISCONNECTED);
	run(1000);
	MUST(!cloud.removals);
	set_dead(SERVER(0), true);
	run(1000);
	MUST(!cloud.removals && in_state("p", MD_MACHINE_DOWN));
}

STORY(a_refusal_after_a_change_of_leader_frees_no_place)
{
	cloud.lag = 100;
	cloud.quota = 1;
	cloud.delay = 1;
	add_pool("p", 1, 1);
	new_leader();
	cloud.requests.data[0].at = 0;
	serve(&cloud.requests.data[0]);
	RUN_UNTIL(5, in_state("p", MD_MACHINE_FAILED));
	cloud.quota = SIZE_MAX;
	RUN_UNTIL(300, in_state("p", MD_MACHINE_READY));
	MUST(cloud.removals == 1);
}

STORY(a_twin_goes_but_not_a_later_clone)
{
	cloud.forgets_tokens = true;
	add_pool("p", 1, 2);
	new_leader();
	run(100);
	MUST(cloud.servers.len == 2 && paid("p") == 1 && in_state("p", MD_MACHINE_READY) == 1);
	run(600);
	add_server("p", SERVER(0)->name, SERVER(0)->token)->has_data = true;
	run(100);
	MUST(in_state("p", MD_MACHINE_UNKNOWN) == 1);
}

STORY(machines_without_record_or_node_stay_and_count)
{
	begin_full(1, 2);
	add_server("p", "stranger", "")->has_data = true;
	run(70);
	struct store_tx *tx = store_tx_new(cloud.w.s, cloud.w.now);
	store_tx_delete(tx, STORE_NODE, world_node(&cloud.w, SERVER(0)->name)->meta.id);
	MUST(!world_commit(&cloud.w, tx));
	run(300);
	MUST(in_state("p", MD_MACHINE_UNKNOWN) == 2 && cloud.creates == 1 && ask_removal("p", "stranger", false));
	cloud.forced = true;
	MUST(!ask_removal("p", "stranger", true));
	RUN_UNTIL(20, in_state("p", MD_MACHINE_READY) == 1);
}

STORY(credentials_of_another_account_remove_nothing)
{
	begin_full(0, 2);
	add_service("web", 2, (struct shape){ 8 });
	cloud.lag = 10000;
	run(200);
	set_scale(&cloud.w, "web", 0);
	set_dead(SERVER(0), true);
	run(400);
	MUST(paid("p") == 2 && strstr(pool_named("p")->list_error, "another account"));
}

/* ---- machines that die ---- */

STORY(replaces_a_dead_machine_but_not_one_that_reboots)
{
	begin_full(1, 2);
	set_dead(SERVER(0), true);
	run(40);
	cloud.w.now += SECONDS(86400);
	run(5);
	set_dead(SERVER(0), false);
	run(100);
	MUST(cloud.creates == 1);
	set_dead(SERVER(0), true);
	run(75);
	MUST(SERVER(0)->removed && !world_node(&cloud.w, SERVER(0)->name) && in_state("p", MD_MACHINE_READY) == 1);
}

STORY(silent_machines_go_one_by_one)
{
	begin_full(4, 4);
	for (int i = 0; i < 4; i++)
		set_dead(SERVER(i), true);
	run(100);
	MUST(cloud.removals == 1);
}

STORY(a_dead_machine_with_data_stays_beside_its_replacement)
{
	begin_full(1, 2);
	report_data(SERVER(0), true);
	set_dead(SERVER(0), true);
	run(300);
	MUST(paid("p") == 2 && says("data of volume data0") && ask_removal("p", NULL, false));
}

STORY(a_disk_that_cannot_be_asked_stays_unless_the_user_says_otherwise)
{
	begin_full(1, 2);
	keep_silent_machines("p");
	set_dead(SERVER(0), true);
	SERVER(0)->has_container = true;
	run(200);
	MUST(paid("p") == 1);
	run(1000);
	MUST(paid("p") == 2 && says("cannot be asked") && ask_removal("p", SERVER(0)->name, false));
}

STORY(the_last_answer_of_a_dead_machine_counts_and_a_new_leader_has_none)
{
	begin_full(2, 2);
	SERVER(0)->has_files = true;
	report_disk(SERVER(0));
	set_dead(SERVER(0), true);
	run(300);
	MUST(says("service gone has left files in /srv"));
	set_dead(SERVER(1), true);
	new_leader();
	run(300);
	MUST(!cloud.removals);
}

STORY(a_restored_swarm_touches_no_machine)
{
	begin_full(2, 4);
	struct store_tx *tx = store_tx_new(cloud.w.s, cloud.w.now);
	struct md_cluster *c = store_tx_edit(tx, STORE_CLUSTER, store_cluster(cloud.w.s)->meta.id);
	strs_add(&c->epochs, "restored");
	pools_feature.restored(tx, "");
	MUST(!world_commit(&cloud.w, tx));
	set_dead(SERVER(0), true);
	set_dead(SERVER(1), true);
	run(300);
	MUST(cloud.creates == 2 && !cloud.removals && strstr(pool_named("p")->message, "restored"));

	MUST(ask_removal("p", NULL, true) == MESH_E_CONFLICT);
	WORLD_EDIT(&cloud.w, STORE_POOL, pool_named("p")->meta.id, struct md_pool, p, p->spec.paused = false);
	set_dead(SERVER(0), false);
	run(1000);
	MUST(!cloud.removals && in_state("p", MD_MACHINE_UNKNOWN) == 1);
	MUST(!ask_removal("p", SERVER(0)->name, false) && ask_removal("p", SERVER(1)->name, true) == MESH_E_CONFLICT);
}

/* ---- shrinking ---- */

STORY(an_only_task_serves_until_its_successor_does)
{
	begin_unneeded((struct shape){ 1, .serves = true });
	cloud.check = web_serves;
	cloud.slow = "web";
	run(55);
	MUST(in_state("p", MD_MACHINE_READY));
	run(100);
	new_leader();
	run(10);
	MUST(says("service web is moving"));
	cloud.slow = NULL;
	RUN_UNTIL(30, !paid("p"));
	MUST(store_count(cloud.w.s, STORE_NODE) == 1);
}

static void web_runs_once(void)
{
	size_t n = 0;
	STORE_EACH(cloud.w.s, STORE_TASK, struct md_task, t)
		n += streq(t->service_name, "web") && t->desired_state >= MD_TASK_RUNNING && !md_task_ended(t);
	MUST(n <= 1);
}

STORY(an_only_worker_ends_before_its_successor_starts)
{
	begin_unneeded((struct shape){ 1 });
	cloud.check = web_runs_once;
	RUN_UNTIL(200, !paid("p"));
	MUST(running("web") == 1);
}

static void pod_serves(void)
{
	bool whole = false;
	STORE_EACH(cloud.w.s, STORE_TASK, struct md_task, a)
		STORE_EACH(cloud.w.s, STORE_TASK, struct md_task, b)
			whole |= md_pod_mates(a, b) && ID_EQ(a->node, b->node) && md_task_wanted(a) &&
			         md_task_wanted(b) && a->status.state == MD_TASK_RUNNING &&
			         b->status.state == MD_TASK_RUNNING;
	MUST(whole);
}

STORY(a_pod_gets_one_machine_and_leaves_it_whole)
{
	begin_full(0, 3);
	add_service("web", 1, (struct shape){ 4, .label = MD_LABEL_POD, .value = "shop", .serves = true });
	add_service("cache", 1, (struct shape){ 4, .label = MD_LABEL_POD, .value = "shop" });
	RUN_UNTIL(20, running("web") && running("cache"));
	cloud.check = pod_serves;
	cloud.slow = "cache";
	set_scale(&cloud.w, "filler", 0);
	run(100);
	cloud.slow = NULL;
	RUN_UNTIL(30, !paid("p"));
	MUST(cloud.creates == 1);
}

STORY(machines_do_not_count_on_the_same_room)
{
	begin_full(0, 3);
	add_service("web", 3, (struct shape){ 5 });
	RUN_UNTIL(20, running("web") == 3);
	set_scale(&cloud.w, "filler", 0);
	for (int i = 0; i < 300; i++, run(1))
		MUST(in_state("p", MD_MACHINE_READY) >= 2);
	MUST(paid("p") == 2 && cloud.creates == 3 && says("service web has no room elsewhere"));
}

STORY(a_load_that_comes_and_goes_keeps_its_machines)
{
	begin_full(0, 5);
	add_service("web", 3, (struct shape){ 8 });
	for (int i = 0; i < 10; i++) {
		set_scale(&cloud.w, "web", 3);
		run(15);
		set_scale(&cloud.w, "web", 0);
		run(45);
	}
	MUST(cloud.creates == 3 && !cloud.removals);
}

STORY(new_load_takes_a_draining_machine_back)
{
	begin_unneeded((struct shape){ 8 });
	RUN_UNTIL(100, in_state("p", MD_MACHINE_STOPPING));
	set_scale(&cloud.w, "web", 2);
	RUN_UNTIL(5, running("web") == 2);
	MUST(cloud.creates == 1);
}

STORY(a_job_ends_first_and_does_not_run_again)
{
	begin_unneeded((struct shape){ 1, .job = true });
	run(200);
	MUST(paid("p") && says("the end of a task of web"));
	world_status(&cloud.w, task_of(&cloud.w, "web", 0)->meta.id, MD_TASK_COMPLETE, 0);
	run(100);
	MUST(!paid("p") && task_of(&cloud.w, "web", 0)->status.state == MD_TASK_COMPLETE &&
	     !task_of(&cloud.w, "web", 1));
}

STORY(a_bind_keeps_its_machine)
{
	begin_unneeded((struct shape){ 1, .bind = "/srv" });
	run(200);
	MUST(says("service web may write to /srv"));
}

STORY(the_files_of_a_bind_keep_their_machine_without_a_task)
{
	begin_unneeded((struct shape){ 1, .bind = "/srv" });
	SERVER(0)->has_files = true;
	set_scale(&cloud.w, "web", 0);
	MUST(!ask_removal("p", SERVER(0)->name, false));
	run(300);
	MUST(says("has left files in /srv"));
	SERVER(0)->has_files = false;
	report_disk(SERVER(0));
	RUN_UNTIL(200, !paid("p"));
}

STORY(machines_do_not_count_on_each_others_image)
{
	cloud.delay = 1;
	begin_full(0, 3);
	add_service("web", 3, (struct shape){ 8 });
	RUN_UNTIL(20, running("web") == 3);
	VEC_EACH(&cloud.servers, struct server, s) {
		s->has_image = true;
		report_disk(s);
	}
	set_scale(&cloud.w, "web", 0);
	run(500);
	MUST(paid("p") == 1 && says("only copy of image own:1"));
}

STORY(the_disk_counts_and_not_the_records)
{
	begin_unneeded((struct shape){ 1 });
	SERVER(0)->has_container = true;
	run(200);
	MUST(says("standalone container by-hand") && on_node(&cloud.w, SERVER(0)->name) == 1);
	SERVER(0)->has_container = false;
	RUN_UNTIL(100, in_state("p", MD_MACHINE_STOPPING));
	SERVER(0)->has_data = true;
	run(200);
	MUST(says("data of volume data0") &&
	     world_node(&cloud.w, SERVER(0)->name)->spec.availability == MD_AVAIL_ACTIVE);
}

STORY(a_promotion_ends_a_drain)
{
	begin_unneeded((struct shape){ 1 });
	RUN_UNTIL(100, in_state("p", MD_MACHINE_STOPPING));
	promote(SERVER(0), true);
	run(200);
	MUST(says("it is a manager") && ask_removal("p", NULL, true));
}

STORY(an_evicted_machine_is_replaced_first)
{
	begin_unneeded((struct shape){ 1, IN_POOL, .serves = true });
	cloud.check = web_serves;
	MUST(!ask_removal("p", SERVER(0)->name, false));
	RUN_UNTIL(60, SERVER(0)->removed);
	MUST(!ask_removal("p", NULL, false));
	run(200);
	MUST(says("service web has no room elsewhere"));
	cloud.check = NULL;
	MUST(!ask_removal("p", NULL, true));
	RUN_UNTIL(30, !pool_named("p"));
	MUST(!paid(NULL));
}

/* ---- random schedules ---- */

static const char *const services[] = { "a", "b", "c" };

/* A user may also write to a machine that the leader does not hear, unless --replace-after has given that up. */
static void write_by_hand(struct server *s)
{
	bool *const things[] = { &s->has_data, &s->has_container, &s->has_files, &s->has_image };
	if (!world_node(&cloud.w, s->name) || (s->dead && pool_named(s->pool)->spec.replace_after))
		return;
	*things[mesh_rng_below(&cloud.rng, ARRAY_SIZE(things))] = true;
	if (!s->dead)
		report_disk(s);
}

static void disturb_server(struct server *s)
{
	bool works = !s->dead && world_node(&cloud.w, s->name);
	if (chance(40))
		set_dead(s, !s->dead);
	else if (works && chance(25))
		promote(s, !s->manager);
	else if (chance(40))
		write_by_hand(s);
	else if (works && chance(40))
		report_data(s, !s->has_data);
	else if (chance(50))
		(void)ask_removal(s->pool, s->name, false);
	else if (!s->manager && !s->has_data && !s->has_container && !s->has_files && !s->has_image)
		set_dead(s, (s->removed = cloud.time));
}

static void disturb(void)
{
	struct server *s =
		cloud.servers.len
			? SERVER(cloud.servers.len - 1 - mesh_rng_below(&cloud.rng, MIN(cloud.servers.len, 6)))
			: NULL;
	if (chance(40))
		set_scale(&cloud.w, services[mesh_rng_below(&cloud.rng, 3)], mesh_rng_below(&cloud.rng, 7));
	if (chance(20))
		new_leader();
	if (chance(10))
		cloud.quota = chance(50) ? SIZE_MAX : mesh_rng_below(&cloud.rng, 5);
	if (chance(3))
		cloud.w.now += chance(50) ? SECONDS(100000) : -SECONDS(100);
	if (s && !s->removed && chance(25))
		disturb_server(s);
	run((int)mesh_rng_below(&cloud.rng, chance(70) ? 8 : 120));
}

static void heal(void)
{
	cloud.quota = SIZE_MAX;
	cloud.lost = 0;
	/* At the maximum, an eviction waits for room. */
	for (int i = 0; i < 2; i++)
		WORLD_EDIT(&cloud.w, STORE_POOL, pool_named(i ? "p" : "q")->meta.id, struct md_pool, p, {
			LIST_EACH(&p->machines, struct md_machine, m)
				m->removal = MD_REMOVAL_NONE;
		});
	VEC_EACH(&cloud.servers, struct server, s)
		s->has_container = s->has_files = s->has_image = false;
	VEC_EACH(&cloud.servers, struct server, s)
		if (!s->removed && world_node(&cloud.w, s->name)) {
			set_dead(s, false);
			promote(s, false);
			report_data(s, false);
		}
}

/* Each machine is a working node, and tasks wait only at the maximum. */
static bool is_settled(void)
{
	bool waits = false, settled = true;
	for (size_t i = 0; i < ARRAY_SIZE(services); i++)
		waits |= running(services[i]) != md_service_wanted(world_service(&cloud.w, services[i]));
	STORE_EACH(cloud.w.s, STORE_POOL, struct md_pool, p)
		settled &= in_state(p->spec.name, MD_MACHINE_READY) == p->machines.n &&
		           paid(p->spec.name) == p->machines.n && p->machines.n >= (waits ? p->spec.max : p->spec.min);
	return settled && store_count(cloud.w.s, STORE_NODE) == 1 + paid(NULL);
}

static void run_schedule(void)
{
	add_pool("p", (uint32_t)mesh_rng_below(&cloud.rng, 3), 3);
	add_pool("q", 0, 2);
	keep_silent_machines(chance(50) ? "p" : "q");
	cloud.delay = 1 + (int)mesh_rng_below(&cloud.rng, 30);
	cloud.lag = (int)mesh_rng_below(&cloud.rng, 80);
	cloud.lost = (unsigned)mesh_rng_below(&cloud.rng, 40);
	cloud.refused_steps = (unsigned)mesh_rng_below(&cloud.rng, 30);
	for (size_t i = 0; i < ARRAY_SIZE(services); i++)
		add_service(services[i], 1, (struct shape){ 1 + (int)mesh_rng_below(&cloud.rng, 6) });
	for (int i = 0; i < 50; i++)
		disturb();
	heal();
	RUN_UNTIL(4000, is_settled());
	size_t created = cloud.servers.len;
	run(300);
	MUST(cloud.servers.len == created);
	for (size_t i = 0; i < ARRAY_SIZE(services); i++)
		set_scale(&cloud.w, services[i], 0);
	RUN_UNTIL(500, is_settled() && paid(NULL) == pool_named("p")->spec.min);
	MUST(!ask_removal("p", NULL, false) && !ask_removal("q", NULL, false));
	RUN_UNTIL(600, !store_count(cloud.w.s, STORE_POOL));
	MUST(!paid(NULL) && cloud.servers.len == created);
}

STORY(at_random)
{
	const char *one = getenv("MESH_SIM_SEED");
	uint64_t last = strtoull(one ?: getenv("MESH_SIM_SEEDS") ?: "60", NULL, 10);
	for (uint64_t seed = one ? last : 1; seed <= last; seed++) {
		cloud_close();
		cloud_open(seed);
		run_schedule();
	}
}

static int setup(void **)
{
	cloud_open(1);
	return 0;
}

static int teardown(void **)
{
	cloud_close();
	return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(grows_by_what_the_tasks_need),
		TEST(does_not_grow_for_what_its_machines_lack),
		TEST(global_services_get_their_room_first),
		TEST(learns_that_machines_are_smaller_than_promised),
		TEST(an_update_that_takes_turns_costs_no_machine),
		TEST(follows_the_tasks_that_the_autoscaler_withholds),
		TEST(backs_off_and_recovers),
		TEST(the_next_pool_stands_in),
		TEST(a_machine_that_never_joins_goes_also_at_the_minimum),
		TEST(a_machine_that_falls_silent_in_its_join_stays),
		TEST(a_refusal_after_a_change_of_leader_frees_no_place),
		TEST(a_twin_goes_but_not_a_later_clone),
		TEST(machines_without_record_or_node_stay_and_count),
		TEST(credentials_of_another_account_remove_nothing),
		TEST(replaces_a_dead_machine_but_not_one_that_reboots),
		TEST(silent_machines_go_one_by_one),
		TEST(a_dead_machine_with_data_stays_beside_its_replacement),
		TEST(a_disk_that_cannot_be_asked_stays_unless_the_user_says_otherwise),
		TEST(the_last_answer_of_a_dead_machine_counts_and_a_new_leader_has_none),
		TEST(a_restored_swarm_touches_no_machine),
		TEST(an_only_task_serves_until_its_successor_does),
		TEST(an_only_worker_ends_before_its_successor_starts),
		TEST(a_pod_gets_one_machine_and_leaves_it_whole),
		TEST(machines_do_not_count_on_the_same_room),
		TEST(a_load_that_comes_and_goes_keeps_its_machines),
		TEST(new_load_takes_a_draining_machine_back),
		TEST(a_job_ends_first_and_does_not_run_again),
		TEST(a_bind_keeps_its_machine),
		TEST(the_files_of_a_bind_keep_their_machine_without_a_task),
		TEST(machines_do_not_count_on_each_others_image),
		TEST(the_disk_counts_and_not_the_records),
		TEST(a_promotion_ends_a_drain),
		TEST(an_evicted_machine_is_replaced_first),
		TEST(at_random),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
